import { GopushError } from "./error.js";
import type { KeyListener, Notice } from "./key.js";
import { backoff, callSafely, interrupted, type State } from "./live.js";
import type { Change, Counts, Outcome } from "./marks.js";
import { fromWire, toOffset, type Message, type WirePublication } from "./message.js";
import type { Receipts } from "./receipts.js";

/** The number of messages that one request for the history asks for, unless they are too large. */
const pageSize = 100;

/** The offset after which a listener needs messages. It outlasts the listener's connection. */
export interface Cursor {
  offset: number;
  /** Whether the listener gets a gap, instead of failing, if it may not read earlier messages. */
  isOptional?: boolean;
}

/** The part of a connection that its resumers use. */
interface ResumerConnection {
  readonly receipts: ReadonlyMap<string, Receipts>;
  list<T>(subject: string, command: object, isBrief: boolean): Promise<T>;
  offsetOf(key: string): number;
  rewind(key: string): void;
  storesNothing(key: string): boolean;
}

interface History {
  publications?: WirePublication[];
  /** The position of the key, which no stored message exceeds. */
  offset: number;
  /** Whether a message is missing before one of the publications. */
  gap?: boolean;
}

/** Returns the cursor for the option `after`, if the option is set. */
export function toCursor(after: string | null | undefined): Cursor | undefined {
  if (after === undefined || after === null) return undefined;
  if (!/^\d{1,15}(-\d{1,4})?$/.test(after)) {
    const text = JSON.stringify(after);
    throw new TypeError(`after must be a message ID such as "1797964219429-7236", not ${text}`);
  }
  if (/^[1-9]\d{9}$/.test(after)) {
    throw new TypeError(`after is ${after}, which looks like seconds; give milliseconds or an ID`);
  }
  return { offset: toOffset(String(after)) };
}

/**
 * A Resumer gives a listener the messages of a key that follow a cursor, once and in order.
 *
 * If it is the only listener of a new subscription, the Key resumes from the cursor, and the Resumer
 * only passes the events on. Otherwise the subscription begins at another position, as when the node
 * has made it or other listeners share it. The Resumer then holds back the live events until it has
 * read the missed messages from the history.
 *
 * Without a cursor, the Resumer begins at the position of the device; see Receipts.
 */
export class Resumer implements KeyListener {
  readonly #connection: ResumerConnection;
  readonly #key: string;
  readonly #cursor: Cursor;
  readonly #listener: KeyListener;
  readonly #isForDevice: boolean;
  /** Whether the subscription itself delivers all messages after the cursor. */
  #isCaughtUp = false;
  #wasLive = false;
  #hasEnded = false;
  #hasGap = false;
  /** The history has covered the messages up to this offset, so the subscription's are dropped. */
  #covered = 0;
  #heldMessages: [message: Message, expires?: number][] = [];
  #heldNotices: Notice[] = [];
  /** Counts the changes of the key's state, so that a read can notice that it is outdated. */
  #generation = 0;
  #timer?: ReturnType<typeof setTimeout>;

  constructor(connection: ResumerConnection, key: string, listener: KeyListener, cursor?: Cursor) {
    this.#connection = connection;
    this.#key = key;
    this.#cursor = cursor ?? { offset: 0 };
    this.#isForDevice = !cursor;
    this.#listener = listener;
  }

  get after(): number | undefined {
    return this.#isForDevice ? undefined : this.#cursor.offset;
  }

  get isHolding(): boolean {
    return !this.#isCaughtUp || this.#hasEnded;
  }

  /** Ends all reads, and all calls of the listener. */
  stop(): void {
    this.#hasEnded = true;
    this.#cancelRead();
  }

  onResume(): void {
    this.#isCaughtUp = true;
    this.#heldMessages = [];
  }

  onState(state: State, hasGap: boolean): void {
    if (this.#hasEnded) return;
    this.#cancelRead();
    if (state.status === "failed") return this.#report(state);
    if (state.status !== "live") return this.#report(interrupted(this.#wasLive, state.error));
    if (!this.#isForDevice && this.#connection.storesNothing(this.#key)) {
      const message = `${this.#key}: after needs a namespace that stores messages`;
      return this.#fail(new GopushError("not_enabled", message));
    }

    const position = this.#connection.offsetOf(this.#key);
    // A subscription that may not resume reports a gap after each reconnect. The history decides.
    if (hasGap && position === Infinity) this.#isCaughtUp = false;
    if (!this.#isCaughtUp) {
      this.#report(interrupted(this.#wasLive));
      return void this.#catchUp(0);
    }
    if (hasGap) this.#cursor.offset = position;
    this.#report(state, hasGap);
  }

  onMessage(message: Message, expires?: number): void {
    if (this.#hasEnded) return;
    if (!this.#isCaughtUp) this.#heldMessages.push([message, expires]);
    else if (toOffset(message.id) > this.#covered) this.#deliver(message, expires);
  }

  onChange(change: Change, outcome: Outcome, counts?: Counts): void {
    if (!this.#hasEnded) this.#listener.onChange?.(change, outcome, counts);
  }

  onNotice(notice: Notice): void {
    if (this.#hasEnded) return;
    if (this.#isCaughtUp) this.#listener.onNotice?.(notice);
    else if (notice.deleted) this.#heldNotices.push(notice);
  }

  async #catchUp(failures: number): Promise<void> {
    const generation = this.#generation;
    const isCurrent = () => generation === this.#generation && !this.#hasEnded;
    await Promise.resolve(); // The listener may be removed at once, as in React's StrictMode.
    for (let limit = pageSize; isCurrent();) {
      let history: History;
      try {
        if (this.#isForDevice && !this.#cursor.offset) await this.#loadCursor();
        if (!isCurrent()) return;
        history = await this.#readPage(limit);
      } catch (cause) {
        const error = cause as GopushError;
        if (!isCurrent()) return;
        if (error.code === "too_large" && limit > 1) {
          limit = Math.ceil(limit / 4);
          continue;
        }
        // A namespace may let a device resume, but hide the history.
        if (!error.temporary && this.#isForDevice) return this.#connection.rewind(this.#key);
        if (!error.temporary) return this.#fail(error);
        this.#timer = setTimeout(() => this.#catchUp(failures + 1), backoff(failures));
        return this.#report(interrupted(this.#wasLive, error));
      }
      if (!isCurrent()) return;

      const messages = (history.publications ?? []).map((wire) => fromWire(this.#key, wire));
      const reached = messages.length > 0 ? toOffset(messages.at(-1)!.id) : this.#cursor.offset;
      const isLast = messages.length < limit || reached >= history.offset;
      if (history.gap || (isLast && reached < history.offset)) this.#reportGap();
      for (const message of messages) if (isCurrent()) this.#deliver(message);
      if (isLast && isCurrent()) return this.#goLive(history.offset);
    }
  }

  async #loadCursor(): Promise<void> {
    const position = await this.#connection.receipts.get(this.#key)?.loadPosition();
    this.#cursor.offset ||= position ?? 0;
  }

  async #readPage(limit: number): Promise<History> {
    this.#heldMessages = []; // These were stored before the request, so the history has them.
    const history = { channel: this.#key, since: { offset: this.#cursor.offset }, limit };
    // With this flag, a namespace with `recovery = "cache"` returns only the newest message.
    const command = { history, gopush_resume: true };
    const subject = `history of ${this.#key}`;
    return (await this.#connection.list<{ history: History }>(subject, command, false)).history;
  }

  #goLive(position: number): void {
    this.#isCaughtUp = true;
    this.#hasGap = false;
    this.#covered = position;
    this.#cursor.offset = Math.max(this.#cursor.offset, position);
    this.#connection.receipts.get(this.#key)?.noteCaughtUp(position);
    this.#report({ status: "live" });
    this.#heldMessages.splice(0).forEach((held) => this.onMessage(...held));
    this.#heldNotices.splice(0).forEach((notice) => callSafely(() => this.onNotice(notice)));
  }

  /** Reports a gap before the remaining messages, and only once for all pages of the history. */
  #reportGap(): void {
    if (!this.#hasGap) this.#report(interrupted(this.#wasLive), true);
    this.#hasGap = true;
  }

  #deliver(message: Message, expires?: number): void {
    this.#cursor.offset = toOffset(message.id);
    if (expires !== 0) this.#connection.receipts.get(this.#key)?.noteDelivered(this.#cursor.offset);
    callSafely(() => this.#listener.onMessage?.(message, expires));
  }

  #report(state: State, hasGap = false): void {
    this.#wasLive ||= state.status === "live";
    callSafely(() => this.#listener.onState(state, hasGap));
  }

  #fail(error: GopushError): void {
    if (this.#cursor.isOptional) {
      this.#reportGap();
      return this.#goLive(0);
    }
    this.stop();
    this.#report({ status: "failed", error });
  }

  #cancelRead(): void {
    this.#generation++;
    clearTimeout(this.#timer);
  }
}
