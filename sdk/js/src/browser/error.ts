const temporaryCodes = [
  "offline",
  "token_failed",
  "unavailable",
  "rate_limited",
  "load_failed",
] as const;

/** The cause of a failure. The manual's reference says what to do about each cause. */
export type ErrorCode =
  | (typeof temporaryCodes)[number]
  | "unauthorized"
  | "disconnected"
  | "forbidden"
  | "unsubscribed"
  | "not_enabled"
  | "not_found"
  | "too_large"
  | "data_lost"
  | "refused"
  | "closed"
  | "push_denied"
  | "push_failed";

/** Every failure reaches the app as a GopushError, in a state or as the reason of a rejection. */
export class GopushError extends Error {
  override name = "GopushError";
  readonly code: ErrorCode;
  /** Whether a later attempt may succeed. Live values make such attempts by themselves. */
  readonly temporary: boolean;

  constructor(code: ErrorCode, message: string, cause?: unknown) {
    super(message, { cause });
    this.code = code;
    this.temporary = (temporaryCodes as readonly string[]).includes(code);
  }
}

/** Returns the cause if it is a GopushError, and otherwise wraps it in one with the given code. */
export function wrapError(code: ErrorCode, cause: unknown): GopushError {
  if (cause instanceof GopushError) return cause;
  return new GopushError(code, cause instanceof Error ? cause.message : String(cause), cause);
}

// The codes below 100 come from the Centrifuge SDK, and the other codes come from the node.
const centrifugeCodes: Record<number, ErrorCode> = {
  5: "token_failed",
  6: "token_failed",
  8: "token_failed",
  9: "token_failed",
  101: "unauthorized",
  103: "forbidden",
  106: "too_large",
  108: "not_enabled",
  109: "token_failed",
  111: "rate_limited",
  2000: "unsubscribed",
  3500: "unauthorized",
  3503: "disconnected",
  3504: "rate_limited",
  3507: "unauthorized",
};

/** Converts an error of the Centrifuge SDK. The subject says what has failed. */
export function fromCentrifuge(cause: unknown, subject: string): GopushError {
  const { code, message, temporary } = cause as {
    code: number;
    message: string;
    temporary?: boolean;
  };
  const fallback = code < 100 ? "offline" : temporary ? "unavailable" : "refused";
  // The calls for streams fail with HTTP statuses. In other calls, such a code is a hook's own.
  const streamCode = /^gopush\.\w+_stream$/.test(subject) ? statusCodes[code] : undefined;
  return new GopushError(
    streamCode ?? centrifugeCodes[code] ?? fallback,
    `${subject}: ${message}`,
    cause,
  );
}

/** Converts the reason why a connection or a subscription has ended permanently. */
export function fromEnd(
  { code, reason }: { code: number; reason: string },
  subject: string,
): GopushError {
  // In these events, the code 1 means that a token function has returned no token, and the code 3
  // means that a command was too large.
  const known = code === 1 ? "unauthorized" : code === 3 ? "too_large" : centrifugeCodes[code];
  return new GopushError(known ?? "refused", `${subject}: ${reason}`, { code, message: reason });
}

const statusCodes: Record<number, ErrorCode> = {
  401: "unauthorized",
  403: "forbidden",
  404: "not_found",
  408: "offline",
  410: "data_lost",
  429: "rate_limited",
};

/** Converts an HTTP response that reports an error. */
export async function fromResponse(response: Response, subject: string): Promise<GopushError> {
  const { status } = response;
  const error = (await response.json().catch(() => null))?.error;
  const code = error?.code === "bad_offset" ? "data_lost" : statusCodes[status];
  const message = `${subject}: ${error?.message ?? `status ${status}`}`;
  return new GopushError(code ?? (status >= 500 ? "unavailable" : "refused"), message, error);
}
