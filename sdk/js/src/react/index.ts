"use client";

import {
  Component,
  createContext,
  createElement,
  useCallback,
  useContext,
  useEffect,
  useMemo,
  useRef,
  useSyncExternalStore,
} from "react";
import type { ReactElement, ReactNode } from "react";
import type {
  Client,
  Feed,
  FeedOptions,
  FollowOptions,
  Inbox,
  Inboxes,
  InboxKeys,
  InboxOptions,
  Live,
  Message,
  PresenceData,
  State,
  Stream,
  SubscribeOptions,
  UserID,
} from "../browser/index.js";

/** A key, or nothing while the app does not know the key yet. The status is then "loading". */
export type OptionalKey = string | null | undefined;

/** The state of a live value, together with its methods. */
export type Result<L extends Live<unknown>> = L["state"] & Omit<L, keyof Live<unknown>>;

export type SubscriptionResult<T = unknown, Info = unknown> = State & {
  /** The last message that has arrived. A render can skip messages, but `onMessage` gets all. */
  last?: Message<T, Info>;
  publish: (data: T) => Promise<void>;
};

export interface ProviderProps {
  client: Client;
  /**
   * The ID of the user as in the tokens, null if nobody is signed in, or undefined while the app
   * does not know. Without this prop, the client connects as whichever user its token names.
   */
  user?: UserID;
  children?: ReactNode;
}

/** The provider replaces this object when the user changes, so the hooks replace their values. */
interface Binding {
  client: Client;
  user: UserID;
  /** Whether the client knows the user. */
  isApplied: boolean;
}

const Context = createContext<Binding | null>(null);
const loading = { status: "loading" } as const;
const getLoading = () => loading;
const doNothing = async () => {};

/** Stands in for any live value while there is no key. */
const idle = {
  state: loading,
  watch: () => doNothing,
  loadMore: doNothing,
  markRead: doNothing,
  markSeen: doNothing,
  mark: doNothing,
  mute: doNothing,
  setCategory: doNothing,
  stop: doNothing,
};

/**
 * Tells the client its user. As the provider's first child, it does so before any effect of the app
 * can send something. It is a class because React 18 warns about `useLayoutEffect` on a server.
 */
class SetUser extends Component<{ binding: Binding }> {
  override componentDidMount() {
    this.componentDidUpdate();
  }

  override componentDidUpdate() {
    const { binding } = this.props;
    if (binding.isApplied) return; // A mere render must not undo `signOut`.
    binding.isApplied = true;
    binding.client.setUser(binding.user);
  }

  override render() {
    return null;
  }
}

/** Gives the client to the hooks in its children, which then share one connection. */
export function GopushProvider(props: ProviderProps): ReactElement {
  const { client, user, children } = props;
  const hasUser = "user" in props;
  const binding = useMemo(() => ({ client, user, isApplied: !hasUser }), [client, user, hasUser]);
  return createElement(
    Context.Provider,
    { value: binding },
    createElement(SetUser, { binding }),
    children,
  );
}

/** Returns the client of the nearest GopushProvider. */
export function useGopush(): Client {
  const binding = useContext(Context);
  if (!binding)
    throw new Error("gopush: wrap the component in <GopushProvider client={connect(options)}>");
  return binding.client;
}

/** Returns the state of the connection. */
export function useConnection(): State {
  const { connection } = useGopush();
  // Until the provider has told the client a new user, the state is that of the previous user.
  const binding = useContext(Context)!;
  const watch = useCallback((onChange: () => void) => connection.watch(onChange), [binding]);
  return useSyncExternalStore(
    watch,
    () => (binding.isApplied ? connection.state : loading),
    getLoading,
  );
}

/** @internal Returns the user that the provider or the token names, and the connection's state. */
export function useUser(): { user?: string; connection: State } {
  const connection = useConnection();
  const { client, user, isApplied } = useContext(Context)!;
  return { user: user?.toString() ?? (isApplied ? client.user : undefined), connection };
}

/** Returns the messages of a key, newest first, with the user's marks and counts. */
export function useInbox<T = unknown, Info = unknown>(
  key: OptionalKey,
  { pageSize, view }: InboxOptions = {},
): Result<Inbox<T, Info>> {
  const [state, { loadMore, markRead, markSeen, mark, mute }] = useLive(
    key,
    (client, key) => client.inbox<T, Info>(key, { pageSize, view }),
    `${pageSize} ${view}`,
  );
  return { ...state, loadMore, markRead, markSeen, mark, mute };
}

/** Returns the inboxes of up to ten keys as one list. The array may be a new one at each render. */
export function useInboxes<T = unknown, Info = unknown>(
  keys: InboxKeys | null | undefined,
  { pageSize, view }: InboxOptions = {},
): Result<Inboxes<T, Info>> {
  const [state, { loadMore, markRead, markSeen, mark, mute, setCategory }] = useLive(
    keys && JSON.stringify(keys),
    (client) => client.inboxes<T, Info>(keys!, { pageSize, view }),
    `${pageSize} ${view}`,
  );
  return { ...state, loadMore, markRead, markSeen, mark, mute, setCategory };
}

/** Returns the newest messages of a key, oldest first. */
export function useFeed<T = unknown, Info = unknown>(
  key: OptionalKey,
  { pageSize }: FeedOptions = {},
): Result<Feed<T, Info>> {
  const [state, { loadMore }] = useLive(
    key,
    (client, key) => client.feed<T, Info>(key, { pageSize }),
    pageSize,
  );
  return { ...state, loadMore };
}

/** Returns the members of a key. */
export function usePresence<Info = unknown>(key: OptionalKey): State<PresenceData<Info>> {
  return useLive(key, (client, key) => client.presence<Info>(key))[0];
}

/** Returns the content of a stream. */
export function useStream<T = unknown>(key: OptionalKey): Result<Stream<T>> {
  const [state, { stop }] = useLive(key, (client, key) => client.stream<T>(key));
  return { ...state, stop };
}

/** Loads data, and keeps it up to date with the messages of a key. A new key loads new data. */
export function useFollow<Data, T = unknown>(
  key: OptionalKey,
  options: FollowOptions<Data, T>,
): State<{ data: Data }> {
  const latest = useLatest(options);
  return useLive(key, (client, key) =>
    client.follow<Data, T>(key, {
      load: (signal) => latest.current.load(signal),
      reduce: (data, message) => latest.current.reduce(data, message),
    }),
  )[0];
}

/**
 * Subscribes to a key while the component is mounted. The callbacks may change at each render. When
 * `after` changes, the messages begin again after that ID.
 */
export function useSubscription<T = unknown, Info = unknown>(
  key: OptionalKey,
  options: Omit<SubscribeOptions<T, Info>, "onState"> = {},
): SubscriptionResult<T, Info> {
  const client = useGopush();
  const latest = useLatest(options);
  const { after } = options;
  // A sign-in replaces the live value, but the new one continues where the visitor's has stopped.
  const visit = useMemo(() => ({}), [client, key]);
  const [state] = useLive(
    key,
    (client, key) =>
      client.lastMessage<T, Info>(
        key,
        {
          after,
          onMessage: (message) => latest.current.onMessage?.(message),
          // The client logs a gap if the latest render has passed no callback.
          get onGap() {
            return latest.current.onGap;
          },
          onDelete: (ids) => latest.current.onDelete?.(ids),
        },
        visit,
      ),
    after,
  );
  const publish = useCallback((data: T) => client.publish(key ?? "", data), [client, key]);
  return { ...state, publish };
}

/**
 * Watches the live value that `create` returns, and creates a new one when the client, the user, the
 * key or the option changes. On a server, and during hydration, the status is "loading".
 */
function useLive<L extends Live<unknown>>(
  key: OptionalKey,
  create: (client: Client, key: string) => L,
  option?: unknown,
): [L["state"], L] {
  const client = useGopush();
  const binding = useContext(Context);
  const live = useMemo(
    () => (key ? create(client, key) : (idle as unknown as L)),
    [binding, key, option],
  );
  return [useSyncExternalStore(live.watch, () => live.state, getLoading), live];
}

/** Returns a reference to the value of the latest render. */
function useLatest<T>(value: T): { current: T } {
  const reference = useRef(value);
  useEffect(() => {
    reference.current = value;
  });
  return reference;
}
