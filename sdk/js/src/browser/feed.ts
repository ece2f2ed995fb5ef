import type { Connection } from "./connection.js";
import type { GopushError } from "./error.js";
import type { KeyListener, Notice } from "./key.js";
import { addLive, covers, isBefore, maxMessages, merge, placedMessages, placeOf } from "./list.js";
import type { Entry, List } from "./list.js";
import type { Live, State } from "./live.js";
import { fromWire, toOffset, type Message, type WirePublication } from "./message.js";
import { Replica } from "./replica.js";

/** The milliseconds of silence that end a replay. The node itself pauses for up to two seconds. */
const replayPause = 3000;

export interface FeedOptions {
  /** The number of messages that are loaded at first and by each `loadMore`. The default is 50. */
  pageSize?: number;
}

export interface FeedData<T = unknown, Info = unknown> {
  /** The newest messages of the key, oldest first. */
  messages: Message<T, Info>[];
  /** Whether `loadMore` would find older messages. */
  hasMore: boolean;
  /** Whether messages have expired or were deleted before this client could receive them. */
  hasGap: boolean;
}

export interface Feed<T = unknown, Info = unknown> extends Live<State<FeedData<T, Info>>> {
  /** Adds a page of older messages to the state. */
  loadMore: () => void;
}

export interface ListConfig {
  connection: Connection;
  key: string;
  pageSize: number;
  set(state: State): void;
  signal: AbortSignal;
}

/**
 * A FeedFollower keeps the newest messages of a key up to date. An inbox extends it.
 *
 * After a reconnect, the node replays the missed messages, but not the notices of marks and
 * deletions. So the list is loaded again, in brief pages. Those have no payloads, which come from
 * the previous list and from the replay instead. One page usually covers the whole list, and a
 * second one the part of the replay that has arrived after the first request.
 */
export class FeedFollower implements KeyListener {
  protected readonly config: ListConfig;
  protected readonly replica: Replica<List>;
  #hasGap = false;
  #wantsMore = false;
  /** The messages that have arrived while the list was outdated or loading, by their IDs. */
  readonly #arrived = new Map<string, Message>();
  #onArrival?: () => void;
  /** Limits the size of pages, once the node has refused one as too large. */
  #maxRows = Infinity;

  constructor(config: ListConfig) {
    this.config = config;
    const report = (state: State, list?: List) => {
      if (list && !config.signal.aborted) this.observe?.(list);
      config.set({
        ...state,
        ...(list && { ...this.toData(list), hasMore: !!list.next, hasGap: this.#hasGap }),
      });
    };
    this.replica = new Replica<List>(
      (previous, isComplete) => this.#load(previous, isComplete),
      report,
      config.signal,
    );
  }

  loadMore(): void {
    this.#wantsMore = true;
    this.replica.refresh(false);
  }

  onState(state: State, isAfterGap: boolean): void {
    this.#hasGap ||= isAfterGap;
    this.replica.setKeyState(state, true); // The node does not repeat the notices that were missed.
  }

  onMessage(message: Message, expires?: number): void {
    const arrived = this.#arrived;
    if (this.replica.isStale || this.replica.isLoading) arrived.set(message.id, message);
    if (arrived.size > maxMessages) arrived.delete(arrived.keys().next().value!);
    this.#onArrival?.();
    if (this.add) this.add(message, expires);
    else this.replica.apply((list) => addLive(list, message));
  }

  onNotice({ deleted }: Notice): void {
    const ids = deleted?.ids;
    if (ids)
      this.replica.apply((list) => ({
        ...list,
        messages: list.messages.filter((message) => !ids.includes(placeOf(message))),
      }));
    if (deleted) this.replica.refresh(!ids);
  }

  /** Returns the members that the list adds to the state. */
  protected toData(list: List): { messages: Message[] } {
    return { messages: placedMessages(list).reverse() };
  }

  /** Adds a message that has arrived to the list. */
  protected add?(message: Message, expires?: number): void;

  /** Is called after each change of the list. */
  protected observe?(list: List): void;

  /** Loads the parts of the list that cannot be derived from new messages and notices. */
  protected update?(list: List, isFresh: boolean): Promise<List>;

  /** Returns the ID by which the node divides the messages into pages. */
  protected cursorOf(message: Message): string {
    return message.id;
  }

  /** Asks for up to `limit` messages below an ID, or for the newest ones. */
  protected async readPage(
    before: string | undefined,
    limit: number,
    isBrief: boolean,
  ): Promise<List> {
    const { connection, key } = this.config;
    const since = before ? { offset: toOffset(before) } : undefined;
    const { history } = await connection.list<{ history: { publications?: WirePublication[] } }>(
      `history of ${key}`,
      { history: { channel: key, since, limit: limit + 1, reverse: true } },
      isBrief,
    );
    const { publications = [] } = history;
    const messages = publications.slice(0, limit).map((wire) => fromWire(key, wire));
    return { messages, next: publications.length > limit ? messages.at(-1)!.id : undefined };
  }

  async #load(previous: List | undefined, isComplete: boolean): Promise<List> {
    const { pageSize, signal } = this.config;
    let list = isComplete || !previous ? await this.#reload(previous) : previous;
    if (this.update) list = await this.update(list, list !== previous);
    // A page may add nothing that is shown, for example if it has only edits of older messages.
    const count = () => this.toData(list).messages.length;
    const wanted = Math.max(pageSize, this.#wantsMore ? count() + 1 : 0);
    while (list.next && count() < wanted && !signal.aborted) list = await this.#addPage(list);
    this.#wantsMore = false;
    this.#arrived.clear();
    return list;
  }

  /** Loads a list that goes back as far as the previous one, so that the user keeps their place. */
  async #reload(previous?: List): Promise<List> {
    await Promise.resolve(); // The SDK passes on the first missed messages after the new state.
    const isBrief = previous || this.#arrived.size > 0;
    const known = isBrief ? new Map(previous?.messages.map((old) => [old.id, old])) : undefined;
    const places = previous ? placedMessages(previous).map(placeOf) : [];
    const oldest = places.at(-1);
    const limit = Math.max(maxMessages, places.length);
    let list: List = { messages: [] };
    if (!known || !oldest) return this.#addPage(list, known);

    const { pageSize } = this.config;
    do {
      const expected = this.#countHeld(known, oldest, list.next);
      const size = Math.max(pageSize, Math.min(expected, limit - list.messages.length));
      // A short list is filled up with older messages, which replace the deleted ones.
      const isShort = !list.next && size === pageSize;
      list = await this.#addPage(list, known, isShort ? undefined : oldest, size);
    } while (list.messages.length < limit && !covers(list, oldest));
    return list;
  }

  /** Counts the known and the arrived messages from the ID `oldest` on, and below `before`. */
  #countHeld(known: Map<string, Entry>, oldest: string, before?: string): number {
    const held = [...known.values(), ...this.#arrived.values()];
    const ids = new Set(held.map((message) => this.cursorOf(message)));
    return [...ids].filter((id) => !isBefore(id, oldest) && (!before || isBefore(id, before)))
      .length;
  }

  /** Adds a page, but nothing below the ID `oldest`. It does not download the known messages. */
  async #addPage(
    list: List,
    known?: Map<string, Entry>,
    oldest = "0-0",
    size = this.config.pageSize,
  ): Promise<List> {
    let missing = size;
    do {
      const page = await this.#readFittingPage(list.next, missing, !!known);
      const rows = page.messages.filter((row) => !isBefore(this.cursorOf(row), oldest));
      const next = rows.length < page.messages.length ? oldest : page.next;
      const messages = known ? await this.#addPayloads(rows, list.next, known) : rows;
      list = merge({ ...list, ...page, next, messages: list.messages }, messages);
      missing -= rows.length;
    } while (missing > 0 && !covers(list, oldest));
    return list;
  }

  /** Is like `readPage`, but shortens a long page until it fits into `max_pending_bytes`. */
  async #readFittingPage(before: string | undefined, wanted: number, isBrief: boolean) {
    const { pageSize } = this.config;
    for (;;) {
      const limit = Math.min(wanted, this.#maxRows);
      try {
        return await this.readPage(before, limit, isBrief);
      } catch (error) {
        // The node counts the payloads even for a brief page, because it has to read them.
        if ((error as GopushError).code !== "too_large" || limit <= pageSize) throw error;
        this.#maxRows = Math.max(pageSize, Math.ceil(limit / 2));
      }
    }
  }

  /** Completes the rows of a brief page that begins below the ID `before`. */
  async #addPayloads(
    rows: Entry[],
    before: string | undefined,
    known: Map<string, Entry>,
  ): Promise<Entry[]> {
    const find = (row: Entry) =>
      row.data === undefined ? (known.get(row.id) ?? this.#arrived.get(row.id)) : row;
    await this.#awaitReplay(Math.max(...rows.map((row) => (find(row) ? 0 : toOffset(row.id)))));

    const messages: Entry[] = [];
    for (const [i, row] of rows.entries()) {
      while (!find(row)) {
        const unknown = rows.slice(i).findIndex(find);
        const limit = Math.min(unknown < 0 ? rows.length - i : unknown, this.config.pageSize);
        const page = await this.readPage(before, limit, false);
        page.messages.forEach((message) => known.set(message.id, message));
        // If the row has been removed meanwhile, a notice or a newer version says so.
        if (covers(page, this.cursorOf(row))) break;
        before = page.next;
      }
      const whole = find(row);
      if (whole)
        messages.push({ ...row, data: whole.data, sender: whole.sender, tags: whole.tags });
      before = this.cursorOf(row);
    }
    return messages;
  }

  /** Waits until the subscription has reached an offset, or no longer advances. */
  async #awaitReplay(target: number): Promise<void> {
    const { connection, key } = this.config;
    for (let offset = connection.offsetOf(key); offset < target;) {
      let timer: ReturnType<typeof setTimeout> | undefined;
      await new Promise<void>((resolve) => {
        this.#onArrival = resolve;
        // On a slow link, the next message may be on its way during the silence.
        timer = setTimeout(() => void connection.roundTrip().then(resolve), replayPause);
      });
      clearTimeout(timer);
      if (connection.offsetOf(key) === offset) return;
      offset = connection.offsetOf(key);
    }
  }
}
