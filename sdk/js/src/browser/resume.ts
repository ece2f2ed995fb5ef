import type { Connection } from "./connection.js";
import { GopushError } from "./error.js";
import type { KeyListener, Notice } from "./key.js";
import { backoff, callSafely, interrupted, type State } from "./live.js";
import { fromWire, toOffset, type Message, type WirePublication } from "./message.js";

/** The number of messages that one request for the history asks for, unless they are too large. */
const pageSize = 100;

/** The offset after which a listener needs messages. It outlasts the listener's connection. */
export interface Cursor {
  offset: number;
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
  return { offset: toOffset(String(after)) };
}

/**
 * A Resumer gives a listener the messages of a key that follow a cursor, once and in order.
 *
 * If it is the only listener of a new subscription, the Key resumes from the cursor, and the Resumer
 * only passes the events on. Otherwise the subscription begins at another position, as when the node
 * has made it or other listeners share it. The Resumer then holds back the live events until it has
 * read the missed messages from the history.
 */
export class Resumer implements KeyListener {
  readonly #connection: Connection;
  readonly #key: string;
  readonly #cursor: Cursor;
  readonly #listener: KeyListener;
  /** Whether the subscription itself delivers all messages after the cursor. */
  #isCaughtUp = false;
  #wasLive = false;
  #hasEnded = false;
  #hasGap = false;
  /** The history has covered the messages up to this offset, so the subscription's are dropped. */
  #covered = 0;
  #heldMessages: Message[] = [];
  #heldNotices: Notice[] = [];
  /** Counts the changes of the key's state, so that a read can notice that it is outdated. */
  #generation = 0;
  #timer?: ReturnType<typeof setTimeout>;

  constructor(connection: Connection, key: string, cursor: Cursor, listener: KeyListener) {
    this.#connection = connection;
    this.#key = key;
    this.#cursor = cursor;
    this.#listener = listener;
  }

  get after(): number {
    return this.#cursor.offset;
  }

  /** Ends all reads, and all calls of the listener. */
  stop(): void {
    this.#hasEnded = true;
    this.#cancelRead();
  }

  onResume(): void {
    this.#isCaughtUp = true;
  }

  onState(state: State, hasGap: boolean): void {
    if (this.#hasEnded) return;
    this.#cancelRead();
    if (state.status === "failed") return this.#report(state);
    if (state.status !== "live") return this.#report(interrupted(this.#wasLive, state.error));
    if (this.#connection.storesNothing(this.#key)) {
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

  onMessage(message: Message): void {
    if (this.#hasEnded) return;
    if (!this.#isCaughtUp) this.#heldMessages.push(message);
    else if (toOffset(message.id) > this.#covered) this.#deliver(message);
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
        history = await this.#readPage(limit);
      } catch (cause) {
        const error = cause as GopushError;
        if (!isCurrent()) return;
        if (error.code === "too_large" && limit > 1) {
          limit = Math.ceil(limit / 4);
          continue;
        }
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

  async #readPage(limit: number): Promise<History> {
    this.#heldMessages = []; // These were stored before the request, so the history has them.
    const history = { channel: this.#key, since: this.#cursor, limit };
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
    this.#report({ status: "live" });
    this.#heldMessages.splice(0).forEach((message) => this.onMessage(message));
    this.#heldNotices.splice(0).forEach((notice) => callSafely(() => this.onNotice(notice)));
  }

  /** Reports a gap before the remaining messages, and only once for all pages of the history. */
  #reportGap(): void {
    if (!this.#hasGap) this.#report(interrupted(this.#wasLive), true);
    this.#hasGap = true;
  }

  #deliver(message: Message): void {
    this.#cursor.offset = toOffset(message.id);
    callSafely(() => this.#listener.onMessage?.(message));
  }

  #report(state: State, hasGap = false): void {
    this.#wasLive ||= state.status === "live";
    callSafely(() => this.#listener.onState(state, hasGap));
  }

  #fail(error: GopushError): void {
    this.stop();
    this.#report({ status: "failed", error });
  }

  #cancelRead(): void {
    this.#generation++;
    clearTimeout(this.#timer);
  }
}
