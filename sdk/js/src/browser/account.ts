import { Connection } from "./connection.js";
import { GopushError } from "./error.js";
import type { WatchForeground } from "./foreground.js";
import { closedError, type Scope } from "./live.js";
import type { Options } from "./options.js";
import { Phones } from "./phones.js";
import { enablePush, endPush, type PushOptions } from "./push.js";
import { createSession, readUser, type Session } from "./session.js";
import { Tabs } from "./tabs.js";

/** The ID of a user, null if nobody is signed in, or undefined while the app does not know. */
export type UserID = string | number | null | undefined;

const signedOutError = () => new GopushError("unauthorized", "the user is signed out");

/** An Account knows a client's user, and replaces the session whenever that user changes. */
export class Account {
  readonly phones: Phones;
  readonly #options: Options;
  readonly #scope: Scope;
  readonly #watchForeground: WatchForeground;
  readonly #tabs: Tabs;
  #session?: Session;
  #connection?: Connection;
  /** The last user that the app has named, and all users that it has ever named. */
  #user?: string;
  readonly #users = new Set<string>();
  /** The user in the tokens of the connection. */
  #tokenUser?: string;
  /** The reason why the client must not connect until the app names a user. */
  #noUser?: GopushError;
  /** Resolves when the Web Push subscriptions of earlier users have ended. */
  #pushEnded: Promise<unknown> = Promise.resolve();

  constructor(options: Options, scope: Scope, watchForeground: WatchForeground) {
    this.#options = options;
    this.#scope = scope;
    this.#watchForeground = watchForeground;
    this.#tabs = new Tabs(options);
    this.phones = new Phones(options);
  }

  /** The user that the app has named, or else the user in the connection's token. */
  get user(): string | undefined {
    return this.#user ?? (this.#tokenUser || undefined);
  }

  /** Whether the client is known to be anonymous. With the connect hook, only the app knows. */
  get isVisitor(): boolean {
    return (this.#user ?? this.#tokenUser) === "";
  }

  /** Returns the session, and creates it at its first use. It throws if there may be none. */
  openSession(): Session {
    if (this.#scope.error) throw this.#scope.error;
    if (!this.#session) {
      const session: Session = (this.#session = createSession(this.#options, (user, key) =>
        this.#checkToken(session, user, key),
      ));
      session.isForVisitor = this.#user === "";
      this.#tabs.listen((user) => (!user || user === this.user) && this.restart(signedOutError()));
    }
    return this.#session;
  }

  /** Returns the connection of the session, and creates it at its first use. */
  openConnection(device?: string): Connection {
    const session = this.openSession();
    return (this.#connection ??= new Connection(session, {
      // The node keeps no positions for an anonymous client, and would refuse its subscriptions.
      device: session.isForVisitor ? undefined : device,
      watchForeground: this.#watchForeground,
      getToken: session.token && (() => this.#fetchToken(session)),
      onOtherUser: () => this.restart(),
    }));
  }

  setUser(id: UserID): void {
    if (id === undefined)
      return this.restart(
        (this.#noUser = new GopushError("token_failed", "the user is not known yet")),
      );
    const user = id === null ? undefined : String(id);
    const previous = this.#user;
    const isStopped = this.#scope.error || this.#connection?.state.status === "failed";
    const isSame = user !== undefined && user === (previous ?? this.#tokenUser) && !isStopped;
    this.#user = user;
    this.#noUser = user === undefined ? signedOutError() : undefined;
    if (user) this.#users.add(user);
    if (!user || !this.#options.mayNameStaleUser) this.#signOutOthers(user, previous);
    if (!isSame) this.restart();
  }

  /** Ends what remains of earlier users in the other tabs and in Web Push. */
  #signOutOthers(user?: string, previous?: string): void {
    const hasLeft = previous && previous !== user;
    // A tab that has only been told of the sign-out does not repeat it.
    if (hasLeft && this.#scope.error?.code !== "unauthorized") this.#tabs.announce(previous);
    // The owner of a subscription may also have left before this page was loaded.
    if (user || hasLeft)
      void this.#endPush((owner) => (user ? !!owner && owner !== user : owner === previous));
  }

  signOut(): Promise<void> {
    this.#tabs.announce();
    const ended = this.#endPush(() => true);
    this.restart(signedOutError());
    return ended;
  }

  async enablePush(key: string | undefined, options: PushOptions): Promise<void> {
    const session = this.openPushSession();
    const register = (subscription: PushSubscription) =>
      this.phones.register(session, subscription, this.user);
    return enablePush(session, key, {
      ...options,
      ready: this.#pushEnded,
      findOwner: () => this.user ?? "",
      register,
    });
  }

  /** Is like `openSession`, but also works after `close`, because Web Push needs no connection. */
  openPushSession(): Session {
    return this.#scope.error?.code === "closed" ? this.#options : this.openSession();
  }

  /** Ends the session, and clears all live values. With an error, no new session begins. */
  restart(error = this.#noUser): void {
    const end = error && !error.temporary ? error : closedError();
    if (this.#session) this.#session.end = end;
    const { values } = this.#scope;
    this.#scope.error = error;
    // All values are cleared before any listener runs, because a listener may read other values.
    values.forEach((clear) => clear());
    this.#connection?.close(end);
    this.#tabs.stop();
    this.#session = this.#connection = this.#tokenUser = undefined;
    [...values.keys()].forEach((restart) => values.has(restart) && restart());
  }

  /** Fetches a token for the connection, and ends the session unless the user is still the same. */
  async #fetchToken(session: Session): Promise<string> {
    await Promise.resolve(); // The app's function may use the client, so the connection must exist.
    const token = await session.token!();
    if (session.end) throw session.end;
    // The SDK stops if the token is null, but connects anonymously if it is an empty string.
    if (!token && session.isForVisitor) return "";
    const user = token ? readUser(session, token) : undefined;
    if (token && !this.#tokenUser && session.mayNameStaleUser)
      this.#signOutOthers(user || this.#user);
    // The phone may still be registered for a user whose login expired before the app started.
    if (user && !this.#tokenUser)
      this.phones.end((owner) => !!owner && owner !== user).catch(() => {});
    const previous = (this.#tokenUser ??= user);
    if (user === previous) return (token || null) as string;
    if (token && previous) void this.#endPush((owner) => owner === previous);
    this.restart();
    throw session.end;
  }

  /** Throws if a token for the given user must not be sent. A connection token has no key. */
  async #checkToken(session: Session, user: string, key?: string): Promise<void> {
    const isOtherUser = this.#tokenUser && user !== this.#tokenUser;
    // The node may read the user of a key's token from another claim, so such a token is refused
    // only if it names a previous user.
    if (this.#user !== undefined && user !== this.#user && (!key || this.#users.has(user))) {
      if (isOtherUser && !key) this.restart();
      throw new GopushError(
        "token_failed",
        `the token names the user "${user}" instead of "${this.#user}"`,
      );
    }
    // The login may have changed, although the connection token is not due yet.
    if (isOtherUser && key) await this.#fetchToken(session);
  }

  #endPush(isSelected: (owner: string) => boolean): Promise<void> {
    const ended = Promise.all([
      this.#pushEnded.then(() => endPush(isSelected)),
      this.phones.end(isSelected),
    ]).then(() => {});
    this.#pushEnded = ended.catch(() => {});
    return ended;
  }
}
