import type { Connection } from "./connection.js";
import type { KeyListener, Notice } from "./key.js";
import { addLive, covers, maxMessages, merge, placedMessages, placeOf, type List } from "./list.js";
import type { Live, State } from "./live.js";
import { toMessage, toOffset, type Message } from "./message.js";
import { Replica } from "./replica.js";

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

/** A FeedFollower keeps the newest messages of a key up to date. An inbox extends it. */
export class FeedFollower implements KeyListener {
  protected readonly config: ListConfig;
  protected readonly replica: Replica<List>;
  #hasGap = false;
  #wantsMore = false;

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

  onMessage(message: Message): void {
    this.replica.apply((list) => addLive(list, message));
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

  /** Is called after each change of the list. */
  protected observe?(list: List): void;

  /** Loads the parts of the list that cannot be derived from new messages and notices. */
  protected update?(list: List, isFresh: boolean): Promise<List>;

  protected async addPage(list: List): Promise<List> {
    const { connection, key, pageSize } = this.config;
    const since = list.next ? { offset: toOffset(list.next), epoch: "" } : undefined;
    const { publications } = await connection.load(`history of ${key}`, (centrifuge) =>
      centrifuge.history(key, { since, limit: pageSize + 1, reverse: true }),
    );
    const page = publications.slice(0, pageSize).map(toMessage);
    return merge(
      { ...list, next: publications.length > pageSize ? page.at(-1)!.id : undefined },
      page,
    );
  }

  async #load(previous: List | undefined, isComplete: boolean): Promise<List> {
    const { pageSize, signal } = this.config;
    let list =
      isComplete || !previous
        ? await this.#reload(previous ? placedMessages(previous) : [])
        : previous;
    if (this.update) list = await this.update(list, list !== previous);
    // A page may add nothing that is shown, for example if it has only edits of older messages.
    const count = () => this.toData(list).messages.length;
    const wanted = Math.max(pageSize, this.#wantsMore ? count() + 1 : 0);
    while (list.next && count() < wanted && !signal.aborted) list = await this.addPage(list);
    this.#wantsMore = false;
    return list;
  }

  /** Loads a list that goes back as far as the previous one, so that the user keeps their place. */
  async #reload(previous: Message[]): Promise<List> {
    const oldest = previous.at(-1);
    const limit = Math.max(maxMessages, previous.length);
    let list: List = { messages: [] };
    do list = await this.addPage(list);
    while (oldest && list.messages.length < limit && !covers(list, placeOf(oldest)));
    return list;
  }
}
