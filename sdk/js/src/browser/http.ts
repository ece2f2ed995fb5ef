import { fromResponse, GopushError, wrapError } from "./error.js";
import type { Session } from "./session.js";

/**
 * Fetches a new token for a key, and returns a function like `fetch` that sends the token. That
 * function throws a GopushError unless the status reports success.
 */
export async function authorize(options: Session, key: string): Promise<typeof fetch> {
  let token: string | null | undefined;
  try {
    token = (await options.keyToken?.(key)) || (await options.token?.());
  } catch (error) {
    throw wrapError("token_failed", error);
  }
  if (!token && options.token) throw new GopushError("unauthorized", `${key}: no token`);
  return async (url, init) => {
    if (options.end) throw options.end;
    const headers = { ...init?.headers, ...(token && { Authorization: `Bearer ${token}` }) };
    const response = await fetch(url, { ...init, headers, credentials: options.credentials }).catch((error) => {
      throw wrapError("offline", error);
    });
    if (!response.ok) throw await fromResponse(response, key);
    return response;
  };
}
