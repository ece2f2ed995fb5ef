// The entry for browsers. Everything that changes is a live value with a status. Its data is
// undefined until it is loaded, so a failure cannot look like an empty list. The React hooks are
// thin wrappers around live values.
//
// Inboxes, feeds, presence and followed data share the class Replica. Unlike getState of the
// Centrifuge SDK, it also works when several listeners share a subscription. The unread count comes
// from the node, because only the node knows all messages. The page adds new messages to that
// count, and asks again when it can no longer tell the result.
//
// A bell with several keys only combines their live values, so the node knows nothing of
// categories. Its list ends at the newest page boundary of its keys, because it would otherwise
// have holes. The custom element is the React component, which scripts/bundle.js bundles with
// Preact. That bundle contains other projects' code, so it is never committed.

export type { UserID } from "./account.js";
export type { Category, CategoryState, InboxKeys } from "./categories.js";
export { connect } from "./client.js";
export type { Client, FollowOptions, Stream, SubscribeOptions } from "./client.js";
export { GopushError, type ErrorCode } from "./error.js";
export type { Feed, FeedData, FeedOptions } from "./feed.js";
export type { Inbox, InboxData, InboxMessage, InboxOptions, InboxView } from "./inbox.js";
export type { Inboxes, InboxesData } from "./inboxes.js";
export type { Live, State } from "./live.js";
export type { Mark } from "./marks.js";
export type { Member, Message } from "./message.js";
export type { AppStorage, Options } from "./options.js";
export type { Phone } from "./phones.js";
export type { PresenceData } from "./presence.js";
export type { PushOptions } from "./push.js";
export type { StreamData, StreamEnd, StreamState } from "./stream-content.js";
