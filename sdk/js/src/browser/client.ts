import type { Centrifuge } from "centrifuge";
import { Account, type UserID } from "./account.js";
import { toCategories, type InboxKeys } from "./categories.js";
import type { Connection } from "./connection.js";
import { GopushError } from "./error.js";
import {
  FeedFollower,
  type Feed,
  type FeedData,
  type FeedOptions,
  type ListConfig,
} from "./feed.js";
import { watchPage } from "./foreground.js";
import {
  createActions,
  InboxFollower,
  views,
  type Inbox,
  type InboxData,
  type InboxOptions,
} from "./inbox.js";
import { combineInboxes, type Inboxes } from "./inboxes.js";
import type { KeyListener } from "./key.js";
import { closedError, createLive, type Live, type Scope, type State } from "./live.js";
import { toOffset, type Message } from "./message.js";
import { loadDeviceName, type Options } from "./options.js";
import type { Phone } from "./phones.js";
import { followPresence, type PresenceData } from "./presence.js";
import { disablePush, type PushOptions } from "./push.js";
import { Replica } from "./replica.js";
import { toCursor } from "./resume.js";
import type { StreamState } from "./stream-content.js";
import { readStream, stopStream } from "./stream.js";
import { createStateLog, warn, warnOfError } from "./warnings.js";

/** The number of keys that the node counts in one request. */
const maxCountedKeys = 100;

const defaultPageSize = 50;

export interface SubscribeOptions<T = unknown, Info = unknown> {
  /**
   * The ID after which the messages begin, such as the position with which your backend has
   * rendered the page. Without it, they begin now.
   */
  after?: string | null;
  /** Is called for each message, in order. After a reconnect, the missed messages come first. */
  onMessage?: (message: Message<T, Info>) => void;
  /**
   * Is called if missed messages are no longer stored. The remaining messages follow. Without it,
   * the client logs a warning.
   */
  onGap?: () => void;
  /** Is called if messages were deleted. Without `ids`, any message may have been deleted. */
  onDelete?: (ids?: string[]) => void;
  /**
   * Is called now, and whenever the state of the subscription changes. Without it, the client logs
   * a warning if the subscription ends or stays interrupted.
   */
  onState?: (state: State) => void;
}

/**
 * @internal The offset up to which a visitor has got the messages of a key. It outlasts the
 * visitor's session, and is cleared as soon as the subscription works for a user.
 */
export interface Visit {
  offset?: number;
}

export interface FollowOptions<Data, T = unknown> {
  /** Loads the current data, at first and after a gap. If it throws, it is called again later. */
  load: (signal: AbortSignal) => Promise<Data>;
  /** Returns new data with the message applied. The loaded data may already contain the change. */
  reduce: (data: Data, message: Message<T>) => Data;
}

export interface Stream<T = unknown> extends Live<StreamState<T>> {
  /** Stops the stream for its writer and all readers. Its namespace must set `stream_stop`. */
  stop: () => Promise<void>;
}

/** A Client is the app's connection to gopush. Create it with `connect`. */
export class Client {
  readonly #options: Options;
  readonly #scope: Scope = { values: new Map() };
  readonly #account: Account;
  #device?: string;

  /** The state of the connection. */
  readonly connection: Live<State> = createLive(this.#scope, (set, signal) =>
    this.#open().watch(set, signal),
  );

  constructor(options: Options, watchForeground = watchPage) {
    if (typeof options.url !== "string" || typeof options.token === "string") {
      throw new TypeError("url must be a string, and token a function");
    }
    this.#options = options;
    this.#account = new Account(options, this.#scope, watchForeground);
  }

  /**
   * @internal Vue and Alpine wrap each object of their state in a proxy, unless it has a tag of its
   * own. The methods could not reach their private fields through a proxy.
   */
  get [Symbol.toStringTag](): string {
    return "GopushClient";
  }

  /** The name of this device, if the option `device` is set. */
  get device(): string | undefined {
    const { device } = this.#options;
    return device === true ? (this.#device ??= loadDeviceName()) : device || undefined;
  }

  /** @internal The user that the app or the connection's token has named. */
  get user(): string | undefined {
    return this.#account.user;
  }

  /** The client of the Centrifuge SDK, for what this package lacks. `reconnect` replaces it. */
  get centrifuge(): Centrifuge {
    return this.#open().centrifuge;
  }

  /** Passes the new messages of a key to `onMessage`, until the returned function is called. */
  subscribe<T = unknown, Info = unknown>(
    key: string,
    options: SubscribeOptions<T, Info>,
  ): () => void {
    const { error } = this.#scope;
    if (error?.code === "closed" && !options.onState) warnOfError(key, error);
    return this.#subscription(key, options, false).watch((state) => options.onState?.(state));
  }

  /** @internal Returns a subscription as a live value, whose state has the last message. */
  lastMessage<T, Info>(
    key: string,
    options: SubscribeOptions<T, Info>,
    visit?: Visit,
  ): Live<State & { last?: Message<T, Info> }> {
    return this.#subscription(key, options, true, visit);
  }

  /** Loads data from your backend, and keeps it up to date with the messages of a key. */
  follow<Data, T = unknown>(
    key: string,
    { load, reduce }: FollowOptions<Data, T>,
  ): Live<State<{ data: Data }>> {
    return this.#live((set, signal) => {
      const replica = new Replica<{ data: Data }>(
        async () => ({ data: await load(signal) }),
        (state, value) => set({ ...state, ...value }),
        signal,
      );
      this.#open().listen(
        key,
        {
          onState: (state, hasGap) => replica.setKeyState(state, hasGap),
          onMessage: (message) =>
            replica.apply(({ data }) => ({ data: reduce(data, message as Message<T>) })),
        },
        signal,
      );
    });
  }

  /** Returns the newest messages of a key as a live list, as a chat room needs it. */
  feed<T = unknown, Info = unknown>(key: string, options?: FeedOptions): Feed<T, Info> {
    return this.#list<FeedData<T, Info>>(key, options, (config) => new FeedFollower(config));
  }

  /** Returns the newest messages of a key, with the user's marks and counts, as a live value. */
  inbox<T = unknown, Info = unknown>(key: string, options?: InboxOptions): Inbox<T, Info> {
    const view = options?.view;
    if (view && !views[view]) throw new TypeError('view must be "inbox", "unread" or "archived"');
    const inbox = this.#list<InboxData<T, Info>>(
      key,
      options,
      (config) => new InboxFollower(config, view),
    );
    return Object.assign(
      inbox,
      createActions(key, inbox, () => this.#open()),
    );
  }

  /** Returns the inboxes of up to ten keys as one live list, with a switch for each category. */
  inboxes<T = unknown, Info = unknown>(keys: InboxKeys, options?: InboxOptions): Inboxes<T, Info> {
    const { view = "inbox", pageSize = defaultPageSize } = options ?? {};
    const parts = toCategories(keys).map((category) => ({
      category,
      inbox: this.inbox(category.key, { view, pageSize }),
    }));
    return combineInboxes(this.#scope, parts, pageSize) as Inboxes<T, Info>;
  }

  /** Returns the members of a key as a live list. Its namespace must set `presence`. */
  presence<Info = unknown>(key: string): Live<State<PresenceData<Info>>> {
    return this.#live((set, signal) => followPresence(this.#open(), key, set, signal));
  }

  /** Returns the content of a stream as a live value. */
  stream<T = unknown>(key: string): Stream<T> {
    const live = createLive<StreamState>(this.#scope, (set, signal) =>
      readStream(this.#account.openSession(), key, set, signal, () => this.#open()),
    );
    return Object.assign(live as Live<StreamState<T>>, {
      stop: async () => stopStream(this.#account.openSession(), key, () => this.#open()),
    });
  }

  /** Publishes a message as this client. The key's namespace must allow that. */
  async publish<T = unknown>(key: string, data: T): Promise<void> {
    await this.#open().publish(key, data);
  }

  /** Calls your backend's RPC hook, and returns its answer. */
  async rpc<Result = unknown>(method: string, data: unknown = {}): Promise<Result> {
    return this.#open().rpc(method, data);
  }

  /** Returns the user's unread count for each key. The node counts up to 1,000 messages per key. */
  async unreadCounts<K extends string>(keys: readonly K[]): Promise<Record<K, number>> {
    type Count = { key: string; unread: number; error?: { code: string; message: string } };
    const entries = [];
    for (let i = 0; i < keys.length; i += maxCountedKeys) {
      const { counts } = await this.rpc<{ counts: Count[] }>("gopush.unread", {
        keys: keys.slice(i, i + maxCountedKeys),
      });
      for (const { key, unread, error } of counts) {
        if (error) throw new GopushError("forbidden", `${key}: ${error.message}`, error);
        entries.push([key, unread]);
      }
    }
    return Object.fromEntries(entries);
  }

  /**
   * Asks for the user's permission, and turns on Web Push for a key, or without one for all keys of
   * the user. Call it during a click.
   */
  enablePush(key?: string, options: PushOptions = {}): Promise<void> {
    return this.#account.enablePush(key, options);
  }

  /** Undoes the call of `enablePush` that had the same key, or none, in this browser. */
  async disablePush(key?: string, options: PushOptions = {}): Promise<void> {
    return key === undefined
      ? this.unregisterPhone()
      : disablePush(this.#account.openPushSession(), key, options);
  }

  /** Makes the node notify this phone for the user, until a sign-out. Call it at every start. */
  async registerPhone({ app, token }: Phone): Promise<void> {
    return this.#account.phones.register(
      this.#account.openPushSession(),
      { app, token },
      this.user,
    );
  }

  /** Ends the notifications of this phone. The removal is repeated until the node confirms it. */
  unregisterPhone(): Promise<void> {
    return this.#account.phones.end(() => true);
  }

  /**
   * Names the user who is signed in. After a change, all live values forget their data, and nothing
   * more is sent as the previous user. The user "" is a visitor, who needs no token, and whose
   * subscriptions continue without a gap after a sign-in. In React, `GopushProvider` calls this
   * method.
   */
  setUser(user: UserID): void {
    this.#account.setUser(user);
  }

  /**
   * Disconnects all tabs at once. Their live values forget their data, and fail with "unauthorized"
   * until `setUser` or `reconnect` is called. The promise resolves when this browser's Web Push
   * subscriptions have ended too, and the removal of this phone is saved. The method needs neither
   * the network nor a token.
   */
  signOut(): Promise<void> {
    return this.#account.signOut();
  }

  /** Starts again with a new token. All live values forget their data and load it again. */
  reconnect(): void {
    this.#account.restart();
  }

  /** Disconnects. All live values forget their data and fail with the code "closed". */
  close(): void {
    this.#account.restart(closedError());
  }

  #open(): Connection {
    return this.#account.openConnection(this.device);
  }

  /** Creates a live value. `start` must add the fields of `Data` to the states that it reports. */
  #live<Data>(
    start: (set: (state: State) => void, signal: AbortSignal) => void,
  ): Live<State<Data>> {
    return createLive(this.#scope, start) as Live<State<Data>>;
  }

  #subscription<T, Info>(
    key: string,
    options: SubscribeOptions<T, Info>,
    keepsLast: boolean,
    visit: Visit = {},
  ): Live<State> {
    const after = toCursor(options.after);
    const wantsAllStored = after?.offset === 0;
    let wasLive = false;
    return createLive<State & { last?: Message }>(this.#scope, (set, signal) => {
      const connection = this.#open();
      // A device continues at its user's saved position. It must not send the visitor's position,
      // because the node would count the messages before that as acknowledged.
      const offset = this.device ? undefined : visit.offset;
      const cursor = after ?? (offset ? { offset, isOptional: true } : undefined);
      const noteOffset = (reached: number) => {
        const mayContinue = this.#account.isVisitor && !connection.storesNothing(key);
        if (!mayContinue) visit.offset = undefined;
        else if (reached < Infinity) visit.offset = Math.max(visit.offset ?? 0, reached);
      };

      // After `reconnect`, the subscription starts anew, unless it can continue at its cursor.
      let hasLostPosition = wasLive && !cursor;
      let state: State;
      let last: Message | undefined;
      const report = () => set(last ? { ...state, last } : state);
      const logState = createStateLog(key);
      const listener: KeyListener = {
        onState(next, hasGap) {
          state = next;
          const isLive = state.status === "live";
          if (isLive) noteOffset(connection.offsetOf(key));
          report();
          if (!options.onState && !connection.isSignedOut) logState(state);

          // An app expects no old messages after its own restart, of a key that stores nothing, or
          // before the oldest stored one if it has asked for all.
          const mayHaveMissed = hasGap || (isLive && hasLostPosition);
          const isExpected = connection.storesNothing(key) || (wantsAllStored && !wasLive);
          if (hasGap && !isExpected && !options.onGap)
            warn(key, "messages may have been missed; pass onGap to handle that");
          hasLostPosition &&= !isLive;
          wasLive ||= isLive;
          if (mayHaveMissed) options.onGap?.();
        },
        onMessage(message) {
          noteOffset(toOffset(message.id));
          if (keepsLast) last = message;
          report();
          options.onMessage?.(message as Message<T, Info>);
        },
        onNotice({ deleted }) {
          if (!deleted) return;
          if (last && (deleted.ids?.includes(last.id) ?? true)) last = undefined;
          report();
          options.onDelete?.(deleted.ids);
        },
      };
      connection.listen(key, listener, signal, cursor);
    });
  }

  #list<Data>(
    key: string,
    options: FeedOptions | undefined,
    follow: (config: ListConfig) => FeedFollower,
  ) {
    const { pageSize = defaultPageSize } = options ?? {};
    if (!(pageSize >= 1)) throw new TypeError("pageSize must be at least 1");
    let follower: FeedFollower | undefined;
    const live = this.#live<Data>((set, signal) => {
      const connection = this.#open();
      connection.listen(
        key,
        (follower = follow({ connection, key, pageSize, set, signal })),
        signal,
      );
    });
    return Object.assign(live, { loadMore: () => follower?.loadMore() });
  }
}

/**
 * Returns a client. It connects when it is first used, so a module that also runs on a server can
 * create it.
 */
export function connect(options: Options): Client {
  return new Client(options);
}
