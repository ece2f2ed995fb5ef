"use client";

import { createContext, createElement, useCallback, useContext, useEffect, useMemo, useRef, useState, useSyncExternalStore } from "react";
import type { ReactElement, ReactNode } from "react";
import type { Client, Feed, FeedOptions, FollowOptions, Inbox, Live, Message, PresenceData, State, Stream, SubscribeOptions } from "../browser/index.js";

/** A key, or nothing while the app does not know the key yet. The status is then "loading". */
export type OptionalKey = string | null | undefined;

/** The state of a live value, together with its methods. */
export type Result<L extends Live<unknown>> = L["state"] & Omit<L, keyof Live<unknown>>;

export type SubscriptionResult<T = unknown, Info = unknown> = State & {
  /** The last message that has arrived. A render can skip messages, but `onMessage` gets all. */
  last?: Message<T, Info>;
  publish: (data: T) => Promise<void>;
};

const Context = createContext<Client | null>(null);
const loading = { status: "loading" } as const;
const getLoading = () => loading;
const doNothing = async () => {};

/** Stands in for any live value while there is no key. */
const idle = { state: loading, watch: () => doNothing, loadMore: doNothing, markRead: doNothing, stop: doNothing };

/** Gives the client to the hooks in its children, which then share one connection. */
export function GopushProvider({ client, children }: { client: Client; children?: ReactNode }): ReactElement {
  return createElement(Context.Provider, { value: client }, children);
}

/** Returns the client of the nearest GopushProvider. */
export function useGopush(): Client {
  const client = useContext(Context);
  if (!client) throw new Error("gopush: wrap the component in <GopushProvider client={connect(options)}>");
  return client;
}

/** Returns the state of the connection. */
export function useConnection(): State {
  return useLiveState(useGopush().connection);
}

/** Returns the messages of a key, newest first, and the user's unread count. */
export function useInbox<T = unknown, Info = unknown>(key: OptionalKey, { pageSize }: FeedOptions = {}): Result<Inbox<T, Info>> {
  const client = useGopush();
  const inbox = useMemo<Inbox<T, Info>>(() => (key ? client.inbox(key, { pageSize }) : idle), [client, key, pageSize]);
  return { ...useLiveState(inbox), loadMore: inbox.loadMore, markRead: inbox.markRead };
}

/** Returns the newest messages of a key, oldest first. */
export function useFeed<T = unknown, Info = unknown>(key: OptionalKey, { pageSize }: FeedOptions = {}): Result<Feed<T, Info>> {
  const client = useGopush();
  const feed = useMemo<Feed<T, Info>>(() => (key ? client.feed(key, { pageSize }) : idle), [client, key, pageSize]);
  return { ...useLiveState(feed), loadMore: feed.loadMore };
}

/** Returns the members of a key. */
export function usePresence<Info = unknown>(key: OptionalKey): State<PresenceData<Info>> {
  const client = useGopush();
  return useLiveState(useMemo<Live<State<PresenceData<Info>>>>(() => (key ? client.presence(key) : idle), [client, key]));
}

/** Returns the content of a stream. */
export function useStream<T = unknown>(key: OptionalKey): Result<Stream<T>> {
  const client = useGopush();
  const stream = useMemo<Stream<T>>(() => (key ? client.stream(key) : idle), [client, key]);
  return { ...useLiveState(stream), stop: stream.stop };
}

/** Loads data, and keeps it up to date with the messages of a key. A new key loads new data. */
export function useFollow<Data, T = unknown>(key: OptionalKey, options: FollowOptions<Data, T>): State<{ data: Data }> {
  const client = useGopush();
  const latest = useLatest(options);
  const live = useMemo<Live<State<{ data: Data }>>>(() => {
    if (!key) return idle;
    return client.follow<Data, T>(key, {
      load: (signal) => latest.current.load(signal),
      reduce: (data, message) => latest.current.reduce(data, message),
    });
  }, [client, key, latest]);
  return useLiveState(live);
}

/** Subscribes to a key while the component is mounted. The callbacks may change at each render. */
export function useSubscription<T = unknown, Info = unknown>(
  key: OptionalKey,
  options: Omit<SubscribeOptions<T, Info>, "onState"> = {},
): SubscriptionResult<T, Info> {
  const client = useGopush();
  const latest = useLatest(options);
  const [seen, setSeen] = useState<{ key: string; state: State; last?: Message<T, Info> }>();
  useEffect(() => {
    if (!key) return;
    let state: State = loading;
    let last: Message<T, Info> | undefined;
    return client.subscribe<T, Info>(key, {
      onState(next) {
        state = next;
        // After `reconnect` or `close`, the last message may be that of another user.
        if (state.status === "loading" || state.error?.code === "closed") last = undefined;
        setSeen({ key, state, last });
      },
      onMessage(message) {
        last = message;
        setSeen({ key, state, last });
        latest.current.onMessage?.(message);
      },
      onGap: () => latest.current.onGap?.(),
      onDelete: (ids) => latest.current.onDelete?.(ids),
    });
  }, [client, key, latest]);
  const publish = useCallback((data: T) => client.publish(key ?? "", data), [client, key]);
  return seen && seen.key === key ? { ...seen.state, last: seen.last, publish } : { ...loading, publish };
}

/** Watches a live value. On a server, and during hydration, the status is "loading". */
function useLiveState<S>(live: Live<S>): S {
  return useSyncExternalStore(live.watch, () => live.state, getLoading as () => S);
}

/** Returns a reference to the value of the latest render. */
function useLatest<T>(value: T): { current: T } {
  const reference = useRef(value);
  useEffect(() => {
    reference.current = value;
  });
  return reference;
}
