import { toOffset, type Message } from "./message.js";

/** The number of messages above which a new message displaces the oldest one from the list. */
export const maxMessages = 1000;

/** A message, with the user's marks if the node has reported them. */
export interface Entry extends Message {
  isRead?: boolean;
  isArchived?: boolean;
  /** The expiry in Unix milliseconds, or 0 for an unstored message. Apps do not see it. */
  expires?: number;
}

/** The newest messages of a key. Of each edited or replaced message, it has only one version. */
export interface List {
  /** The messages in the order of their places, newest first. */
  messages: Entry[];
  /** The ID below which the next page begins. It is undefined if there is no further page. */
  next?: string;
}

/** Returns the ID by which a message is sorted and marked. An edit does not change it. */
export function placeOf(message: Message): string {
  return message.firstId ?? message.id;
}

export function isBefore(a: string, b: string): boolean {
  return toOffset(a) < toOffset(b);
}

/** Reports whether the ID is within the pages that are loaded. */
export function covers({ next }: List, id: string): boolean {
  return !next || !isBefore(id, next);
}

/**
 * Returns the messages whose place is within the loaded pages. The history has an edit under its
 * new ID, so the list keeps the edit until the page with its place is loaded.
 */
export function placedMessages(list: List): Entry[] {
  let end = list.messages.length;
  while (end > 0 && !covers(list, placeOf(list.messages[end - 1]!))) end--;
  return list.messages.slice(0, end);
}

/** Adds the messages that belong to the loaded pages, and removes their older versions. */
export function merge<L extends List>(list: L, added: Entry[]): L {
  const messages = [...list.messages];
  for (const message of added) {
    if (covers(list, message.id)) insert(messages, message);
  }
  return { ...list, messages };
}

function insert(messages: Entry[], message: Entry): void {
  const place = placeOf(message);
  const index = messages.findIndex(
    (other) => placeOf(other) === place || (message.name && other.name === message.name),
  );
  const version = messages[index];
  if (version && placeOf(version) === place) {
    // A live edit has no marks, and keeps those of the previous version.
    if (!isBefore(message.id, version.id)) messages[index] = { ...version, ...message };
    return;
  }
  const isOlder = (other: Entry) => isBefore(placeOf(other), place);
  if (version && !isOlder(version)) return;
  if (version) messages.splice(index, 1);
  const last = messages.at(-1);
  messages.splice(
    last && isOlder(last) ? messages.findIndex(isOlder) : messages.length,
    0,
    message,
  );
}

/** Adds a message that has just arrived. In a full list, it displaces the oldest message. */
export function addLive<L extends List>(list: L, message: Message): L {
  const merged = merge(list, [message]);
  const placed = placedMessages(merged);
  if (placed.length <= maxMessages || merged.messages.length === list.messages.length)
    return merged;
  const next = placeOf(placed.at(-2)!);
  const waiting = merged.messages.slice(placed.length - 1).filter(({ id }) => !isBefore(id, next));
  return { ...merged, next, messages: [...placed.slice(0, -1), ...waiting] };
}
