import type { Connection } from "./connection.js";
import type { State } from "./live.js";
import { toMessage, toOffset, type Message } from "./message.js";
import { Replica } from "./replica.js";

/** The number of messages above which a new message displaces the oldest one from the list. */
const maxMessages = 1000;

export interface FeedOptions {
  /** The number of messages that are loaded at first and by each `loadMore`. The default is 50. */
  pageSize?: number;
}

/** The answer of the RPC `gopush.ack`. */
interface ReadMarker {
  acknowledged: string;
  unread: number;
}

/** The newest messages of a key, newest first. */
export interface List {
  messages: Message[];
  hasMore: boolean;
  marker?: ReadMarker;
}

interface ListConfig {
  key: string;
  pageSize: number;
  /** Whether the list includes the user's read marker. */
  hasMarker: boolean;
  report(state: State, list: List | undefined, hasGap: boolean): void;
}

/** Keeps a list up to date until the signal aborts. The returned function loads one more page. */
export function followList(connection: Connection, config: ListConfig, signal: AbortSignal): () => void {
  const { key, hasMarker, pageSize } = config;
  let hasGap = false;
  let wantsMore = false;

  async function addPage({ messages }: List): Promise<List> {
    const oldest = messages.at(-1);
    const since = oldest && { offset: toOffset(oldest.id), epoch: "" };
    const { publications } = await connection.load(`history of ${key}`, (centrifuge) =>
      centrifuge.history(key, { since, limit: pageSize + 1, reverse: true }),
    );
    const page = publications.slice(0, pageSize).map(toMessage);
    return { messages: [...messages, ...page], hasMore: publications.length > pageSize };
  }

  async function load(previous: List | undefined, isComplete: boolean): Promise<List> {
    let list = previous;
    if (isComplete || !list) {
      // The new list goes back as far as the previous list, so that the user keeps their place.
      const oldest = previous?.messages.at(-1);
      const limit = Math.max(maxMessages, previous?.messages.length ?? 0);
      list = { messages: [], hasMore: true };
      do list = await addPage(list);
      while (oldest && list.hasMore && list.messages.length < limit && isOlder(oldest, list.messages.at(-1)!));
    }
    if (list.hasMore && (wantsMore || list.messages.length < pageSize)) list = await addPage(list);
    wantsMore = false;
    return hasMarker ? { ...list, marker: await connection.rpc<ReadMarker>("gopush.ack", { key }, "load") } : list;
  }

  const replica = new Replica(load, (state, list) => config.report(state, list, hasGap), signal);
  // Only the node knows which messages count as unread, so each change asks for the count again.
  const recount = () => hasMarker && replica.refresh(false);
  connection.listen(key, {
    onState(state, isAfterGap) {
      hasGap ||= isAfterGap;
      replica.setKeyState(state, true); // The node does not repeat the notices that were missed.
    },
    onMessage(message) {
      replica.apply((list) => insert(list, message));
      recount();
    },
    onNotice({ deleted, read }) {
      const ids = deleted?.ids;
      if (ids) replica.apply((list) => ({ ...list, messages: list.messages.filter(({ id }) => !ids.includes(id)) }));
      if (deleted) replica.refresh(!ids);
      else if (read) recount();
    },
  }, signal);

  return () => {
    wantsMore = true;
    replica.refresh(false);
  };
}

function isOlder(a: Message, b: Message): boolean {
  return toOffset(a.id) < toOffset(b.id);
}

/** Adds a message, unless the list has it or it belongs to a page that is not loaded. */
function insert(list: List, message: Message): List {
  const messages = [...list.messages];
  const index = messages.findIndex((other) => !isOlder(message, other));
  if (index < 0 ? list.hasMore && messages.length > 0 : messages[index]?.id === message.id) return list;
  messages.splice(index < 0 ? messages.length : index, 0, message);
  const isFull = messages.length > maxMessages;
  if (isFull) messages.pop();
  return { ...list, messages, hasMore: list.hasMore || isFull };
}
