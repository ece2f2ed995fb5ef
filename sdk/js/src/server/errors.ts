/** The codes that backends most often act on. The HTTP API has more, and may add others. */
export type ErrorCode =
  | "unreachable"
  | "unknown"
  | "unavailable"
  | "busy"
  | "bad_response"
  | "api_key_missing"
  | "api_key_wrong"
  | "api_key_rights"
  | "bad_key"
  | "too_large"
  | "skipped"
  | "stream_stopped"
  | "stream_abandoned"
  | "stream_closed"
  | "stream_not_found"
  | (string & {});

/**
 * GopushError reports a request that has failed. The code "unknown" means that the request may or
 * may not have been applied.
 */
export class GopushError extends Error {
  override name = "GopushError";
  readonly code: ErrorCode;
  /** The HTTP status. It is undefined without a response, and for a single message of a batch. */
  readonly status: number | undefined;
  /** The seconds that the node has asked to wait before the next attempt. */
  readonly retryAfter: number | undefined;

  constructor(
    code: ErrorCode,
    message: string,
    details: { status?: number; retryAfter?: number; cause?: unknown } = {},
  ) {
    super(message, "cause" in details ? { cause: details.cause } : undefined);
    this.code = code;
    this.status = details.status;
    this.retryAfter = details.retryAfter;
  }
}

const temporaryCodes = ["unreachable", "unknown", "unavailable", "busy", "no_node"];

/** Reports whether another attempt of the same request may succeed. */
export function isTemporary(error: GopushError): boolean {
  return temporaryCodes.includes(error.code);
}

/**
 * Returns the error to report after two attempts of one request. If the earlier attempt may have
 * been applied, a temporary failure of the later one does not prove that nothing was done.
 */
export function combine(earlier: GopushError | undefined, later: GopushError): GopushError {
  const provesNothing = isTemporary(later) || later.code === "skipped";
  return earlier?.code === "unknown" && provesNothing ? earlier : later;
}
