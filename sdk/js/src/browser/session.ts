import { GopushError } from "./error.js";
import type { Options } from "./options.js";

/**
 * A Session lasts until the client closes, starts anew or gets another user. It has the client's
 * options, but its token functions fail once it has ended. So a request that has begun for one user
 * never continues with the token of the next user.
 */
export interface Session extends Options {
  /** The reason why the session has ended, if it has. */
  end?: GopushError;
  /** Whether the app has named the user "", who needs no token. */
  isForVisitor?: boolean;
}

/** Creates a session that passes the user of each token to `check`, which may refuse it. */
export function createSession(
  options: Options,
  check: (user: string, key?: string) => Promise<void>,
): Session {
  const session: Session = {
    ...options,
    token: options.token && (() => fetchToken(() => options.token!())),
    keyToken: options.keyToken && ((key) => fetchToken(() => options.keyToken!(key), key)),
  };
  // A request on a dead link may never end. The limit grows, so a slow backend succeeds at last.
  const firstLimit = 2 * (options.centrifuge?.timeout ?? 5000);
  let nextLimit = firstLimit;

  async function fetchToken(request: NonNullable<Options["token"]>, key?: string) {
    if (session.end) throw session.end;
    const limit = nextLimit;
    let timer: ReturnType<typeof setTimeout>;
    const token = await Promise.race([
      request(),
      new Promise<never>((_, reject) => {
        timer = setTimeout(() => {
          nextLimit = limit + firstLimit;
          reject(
            new GopushError(
              "token_failed",
              `the token function has not returned within ${limit} ms`,
            ),
          );
        }, limit);
        // A closed client must not keep Node.js running.
        (timer as { unref?(): void }).unref?.();
      }),
    ]).finally(() => clearTimeout(timer));
    const user = token && readUser(options, token);
    if (user && !session.end) await check(user, key);
    if (session.end) throw session.end;
    return token;
  }

  return session;
}

/** Returns the user that a token names, or an empty string. Only the node verifies tokens. */
export function readUser({ userClaim = "sub" }: Options, token: string): string {
  try {
    const bytes = atob(token.split(".")[1]!.replace(/-/g, "+").replace(/_/g, "/"));
    // React Native has no TextDecoder.
    const json = decodeURIComponent(escape(bytes));
    // Integers are put in quotes, because JSON.parse would round an ID of 64 bits.
    const quoted = json.replace(/"(?:\\.|[^"\\])*"|-?\d[\d.e+-]*/gi, (text) =>
      /^-?\d+$/.test(text) ? `"${text}"` : text,
    );
    return String(JSON.parse(quoted)[userClaim] ?? "");
  } catch {
    return "";
  }
}
