// This app was written for version 0.4.0 of the package, and uses everything that version exports.
// The tests check its types against the latest release and the current version. It is never run.
// Do not adapt it to a change in the package: a type error here means that users' apps break.

import { connect, GopushError } from "gopush";
import type {
  Client, ErrorCode, Feed, FeedData, FeedOptions, FollowOptions, Inbox, InboxData, InboxMessage, Live, Member, Message,
  Options, PresenceData, PushOptions, State, Stream, StreamData, StreamEnd, StreamState, SubscribeOptions,
} from "gopush";
import {
  GopushProvider, useConnection, useFeed, useFollow, useGopush, useInbox, usePresence, useStream, useSubscription,
} from "gopush/react";
import type { OptionalKey, Result, SubscriptionResult } from "gopush/react";
import * as server from "gopush/server";

interface Note { text: string }
interface Profile { name: string }

const options: Options = {
  url: "https://push.example.com",
  token: async () => (await fetch("/token")).text(),
  keyToken: async (key: string) => (key.startsWith("secret:") ? "token" : undefined),
  device: true,
  data: { app: "shop" },
  credentials: "include",
  centrifuge: { timeout: 5000 },
};
const client: Client = connect(options);

const follow: FollowOptions<Note[], Note> = {
  load: async (signal: AbortSignal) => (await fetch("/notes", { signal })).json(),
  reduce: (notes, { data }) => [...notes, data],
};

/** Names every status, so that a new status is a type error. */
function describe(state: State): string {
  switch (state.status) {
    case "live":
      return "connected";
    case "loading":
    case "reconnecting":
      return state.error?.message ?? "waiting";
    case "failed":
      return state.error.code;
  }
}

export const errorCodes: ErrorCode[] = [
  "offline", "token_failed", "unavailable", "rate_limited", "load_failed", "unauthorized", "disconnected", "forbidden",
  "unsubscribed", "not_enabled", "not_found", "too_large", "data_lost", "refused", "closed", "push_denied", "push_failed",
];

export const endings: Record<StreamEnd, string> = { complete: "Done", stopped: "Stopped", abandoned: "Failed" };

export async function useWithoutReact(log: (...values: (string | number | boolean | undefined)[]) => void) {
  const subscription: SubscribeOptions<Note, Profile> = {
    onMessage({ id, key, data, time, sender, tags }: Message<Note, Profile>) {
      log(id, key, data.text, time.getTime(), sender?.user, sender?.client, sender?.info?.name, tags?.kind);
    },
    onGap: () => log("gap"),
    onDelete: (ids?: string[]) => log(ids?.length),
    onState: (state) => log(describe(state)),
  };
  const unsubscribe: () => void = client.subscribe("room:1", subscription);
  unsubscribe();

  const paging: FeedOptions = { pageSize: 20 };
  const feed: Feed<Note, Profile> = client.feed("room:1", paging);
  feed.watch((state: State<FeedData<Note, Profile>>) => log(state.messages?.[0]?.data.text, state.hasMore, state.hasGap))();
  feed.loadMore();

  const inbox: Inbox<Note> = client.inbox("inbox:#42", paging);
  if (inbox.state.status === "live") {
    const { messages, unread }: InboxData<Note> = inbox.state;
    const newest: InboxMessage<Note> | undefined = messages[0];
    log(unread, newest?.isRead);
    await inbox.markRead(newest?.id);
  }

  const room: Live<State<PresenceData<Profile>>> = client.presence("room:1");
  const members: Member<Profile>[] | undefined = room.state.members ?? room.state.users;
  log(members?.length, client.follow("notes", follow).state.data?.length);

  const answer: Stream<Note> = client.stream("answer:1");
  const state: StreamState<Note> = answer.state;
  if (state.status === "ended") {
    const { chunks, text }: StreamData<Note> = state;
    log(endings[state.end], chunks[0]?.text, text);
  }
  await answer.stop();

  const push: PushOptions = { serviceWorker: "/worker.js" };
  try {
    await client.publish<Note>("room:1", { text: "Hello" });
    log((await client.rpc<Profile>("profile", { user: "42" })).name, (await client.unreadCounts(["a", "b"])).a);
    await client.enablePush("inbox:#42", push);
    await client.disablePush("inbox:#42");
  } catch (error) {
    if (error instanceof GopushError) log(error.code, error.temporary);
  }
  log(client.device, describe(client.connection.state), client.centrifuge.state);
  client.reconnect();
  client.close();
}

function Page({ room }: { room: OptionalKey }) {
  const inbox: Result<Inbox<Note>> = useInbox<Note>("inbox:#42", { pageSize: 10 });
  const feed = useFeed<Note, Profile>(room);
  const { users } = usePresence<Profile>(room);
  const answer = useStream<Note>("answer:1");
  const notes = useFollow(room, follow);
  const chat: SubscriptionResult<Note> = useSubscription<Note>(room, { onMessage: ({ data }) => data.text });
  const gopush: Client = useGopush();
  return (
    <main title={describe(useConnection())}>
      <button onClick={() => inbox.markRead()}>{inbox.unread}</button>
      <button onClick={feed.loadMore}>{feed.messages?.map(({ sender }) => sender?.info?.name)}</button>
      <button onClick={answer.stop}>{answer.status === "ended" ? endings[answer.end] : answer.text}</button>
      <button onClick={() => chat.publish({ text: "Hello" })}>{chat.last?.data.text}</button>
      <button onClick={() => gopush.close()}>{users?.length} {notes.data?.length}</button>
    </main>
  );
}

export const app = <GopushProvider client={client}><Page room="room:1" /></GopushProvider>;

const backendOptions: server.GopushOptions = {
  url: ["http://127.0.0.1:6970"], apiKey: "key", jwtSecret: "secret", retryFor: 10, timeout: 5, fetch,
};
const backend = new server.Gopush(backendOptions);

export async function pushAndRead(call: server.CallOptions): Promise<string | undefined> {
  const push: server.PushOptions = { expire: 60, wakeAfter: 30, tags: { kind: "order" }, idempotencyKey: "order-1" };
  const pushed: server.Pushed = await backend.push<Note>("inbox:#42", { text: "Shipped" }, { ...push, ...call });
  const batch: server.BatchMessage[] = [{ key: pushed.key, data: 1, ...push }];
  try {
    await backend.pushBatch(batch, call);
  } catch (error) {
    if (error instanceof server.BatchError) return error.results.find((result: server.BatchResult) => "error" in result)?.key;
    if (error instanceof server.GopushError) return [error.code satisfies server.ErrorCode, error.status, error.retryAfter].join();
  }
  const page: server.PageOptions = { limit: 10, after: pushed.id };
  const { messages, next } = await backend.messages<Note>("inbox:#42", { ...page, reverse: true });
  const newest: server.StoredMessage<Note> | undefined = messages[0];
  return newest?.data.text ?? next;
}

export async function manageUser(user: string, key: string, audit: server.AuditOptions): Promise<unknown[]> {
  const claims: server.TokenOptions = { expiresIn: 600, info: { name: "Ada" }, channels: [key], claims: { role: "admin" } };
  const { token } = await backend.registerToken(key, { user, lifetime: 60 });
  const counts: server.Schemas["UnreadCount"][] = await backend.unread(user, [key]);
  return [
    (await backend.signToken(user, claims)).length,
    counts[0]?.unread,
    await backend.keyInfo(key),
    await backend.presence(key, { limit: 10 }),
    await backend.user(user),
    await backend.usersOnline([user]),
    await backend.receipts(key, { user }),
    await backend.markRead(key, user, "1797964219429-7236"),
    await backend.removeReceipts(key, user, audit),
    await backend.deleteMessages(key, ["1797964219429-7236"], audit),
    await backend.deleteAllMessages(key, audit),
    await backend.revokeToken(key, token, audit),
    await backend.revokeAllTokens(key, audit),
    await backend.disconnectUser(user, { code: 4501, text: "moved", ...audit }),
    await backend.revokeUser(user, audit),
    await backend.eraseUser(user, audit),
  ];
}

export async function writeAnswer(words: AsyncIterable<string>): Promise<server.StreamEnd> {
  const limits: server.StreamOptions = { writerTimeout: 30, ttl: 3600 };
  const notes: server.StreamWriter<Note> = await backend.createStream<Note>("answer:1", limits);
  if (!notes.signal.aborted) await notes.write({ text: "Hello" });
  await notes.flush();
  await backend.appendToStream("answer:1", { text: "again" });
  if ((await notes.close()) === "stopped") await backend.deleteStream("answer:1");
  await backend.stopStream("answer:1");
  return (await backend.createStream("answer:2", { ...limits, type: "text" })).writeAll(words);
}

export async function handleWebhook(request: Request): Promise<string> {
  try {
    const events: server.GopushEvent[] = await server.verifyWebhook(request satisfies server.WebhookRequest, ["old", "new"]);
    return events.map(({ type }) => type).join();
  } catch (error) {
    return error instanceof server.WebhookError ? error.code : "failed";
  }
}
