/** The codes of the requests that this entry sends. A node of a later version may send others. */
export type ErrorCode =
  | "unreachable"
  | "bad_response"
  | "unknown"
  | "unavailable"
  | "busy"
  | "no_node"
  | "internal"
  | "old_nodes"
  | "api_key_missing"
  | "api_key_wrong"
  | "api_key_rights"
  | "host"
  | "origin"
  | "forwarded"
  | "not_found"
  | "method"
  | "bad_parameter"
  | "bad_body"
  | "bad_header"
  | "bad_request"
  | "bad_key"
  | "bad_user"
  | "bad_id"
  | "bad_token"
  | "bad_idempotency_key"
  | "bad_wake_after"
  | "bad_schedule"
  | "bad_app"
  | "bad_phone_token"
  | "bad_endpoint"
  | "no_message"
  | "no_webpush"
  | "too_many_marks"
  | "too_large"
  | "skipped"
  | "auth_none"
  | "no_presence"
  | "too_many_revocations"
  | "is_stream"
  | "not_a_stream"
  | "content_type"
  | "producer_gap"
  | "too_many_producers"
  | "stream_exists"
  | "stream_not_found"
  | "stream_deleted"
  | "stream_full"
  | "stream_closed"
  | "stream_stopped"
  | "stream_abandoned";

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

const temporaryCodes: ErrorCode[] = ["unreachable", "unknown", "unavailable", "busy", "no_node"];

/** Reports whether another attempt of the same request may succeed. */
export function isTemporary(error: GopushError): boolean {
  return temporaryCodes.includes(error.code);
}

/**
 * Returns the error to report after two attempts of one request. If the earlier attempt may have
 * been applied, only a refusal of the request's content proves that nothing was done.
 */
export function combine(earlier: GopushError | undefined, later: GopushError): GopushError {
  const provesNothing = isTemporary(later) || /^(skipped|bad_response|api_key_)/.test(later.code);
  return earlier?.code === "unknown" && provesNothing ? earlier : later;
}
