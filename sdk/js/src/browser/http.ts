import { fromResponse, GopushError, wrapError } from "./error.js";
import { readUser, type Session } from "./session.js";

/**
 * Fetches a new token for a key, or a connection token, and returns a function like `fetch` that
 * sends it. That function throws a GopushError unless the status reports success. Its member `user`
 * is the user that the token names, or an empty string.
 */
export async function authorize(
  options: Session,
  key?: string,
): Promise<typeof fetch & { user: string }> {
  const subject = key ?? "registration";
  let token: string | null | undefined;
  try {
    token = (key && (await options.keyToken?.(key))) || (await options.token?.());
  } catch (error) {
    throw wrapError("token_failed", error);
  }
  if (!token && options.token && !options.isForVisitor)
    throw new GopushError("unauthorized", `${subject}: no token`);
  const request: typeof fetch = async (url, init) => {
    if (options.end) throw options.end;
    const headers = { ...init?.headers, ...(token && { Authorization: `Bearer ${token}` }) };
    const response = await fetch(url, { ...init, headers, credentials: options.credentials }).catch(
      (error) => {
        throw wrapError("offline", error);
      },
    );
    if (!response.ok) throw await fromResponse(response, subject);
    return response;
  };
  return Object.assign(request, { user: readUser(options, token ?? "") });
}
