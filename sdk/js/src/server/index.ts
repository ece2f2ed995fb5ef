// The entry for backends. It needs only web APIs, so that it also runs on edge runtimes.
// It sends a single push as a batch of one, so that both have the same rules for retries.

export { type ErrorCode, GopushError } from "./errors.js";
export { Gopush } from "./gopush.js";
export type { AuditOptions, GopushOptions, PageOptions } from "./gopush.js";
export type {
  InboxOptions,
  InboxPage,
  StoredMessage,
  StreamOptions,
  StreamPage,
} from "./gopush.js";
export type { TokenOptions } from "./jwt.js";
export { BatchError } from "./push.js";
export type { BatchMessage, BatchResult, PushOptions, Pushed } from "./push.js";
export type { ScheduleOptions, Scheduled, ScheduledMessage } from "./push.js";
export type { Schemas } from "./schemas.js";
export type { CallOptions } from "./transport.js";
export { type GopushEvent, WebhookError, type WebhookRequest, verifyWebhook } from "./webhook.js";
export type { StreamEnd, StreamWriter } from "./writer.js";
