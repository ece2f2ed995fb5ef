import { endlessBellMute, followsBell, type Category, type CategoryState } from "./categories.js";
import { GopushError } from "./error.js";
import type { Inbox, InboxData } from "./inbox.js";
import { placeOf } from "./list.js";
import { createLive, interrupted, type Live, type Scope, type State } from "./live.js";
import type { Mark } from "./marks.js";
import { toOffset, type Message } from "./message.js";

export interface InboxesData<T = unknown, Info = unknown> extends InboxData<T, Info> {
  /** The state of each key, in the order of the keys. */
  categories: CategoryState[];
}

interface InboxesActions {
  /** Adds at least a page of older messages to the state. */
  loadMore: () => void;
  /** Marks each key as read, up to its own newest message. */
  markRead: () => Promise<void>;
  /** Marks each key as seen, up to its own newest message. */
  markSeen: () => Promise<void>;
  /** Marks single messages. It needs their keys, because an ID is unique only within a key. */
  mark: (messages: readonly Pick<Message, "key" | "id">[], mark: Mark) => Promise<void>;
  /** Mutes the bell until a time, or for ever with true. False unmutes. No switch changes. */
  mute: (until: Date | boolean) => Promise<void>;
  /** Switches the user's wake-ups for a category on or off. */
  setCategory: (key: string, isOn: boolean) => Promise<void>;
}

/** The inboxes of several keys as one list. */
export interface Inboxes<T = unknown, Info = unknown>
  extends Live<State<InboxesData<T, Info>>>, InboxesActions {}

interface Part {
  category: Category;
  inbox: Inbox;
}

type LoadedPart = Part & InboxData;

const offsetOf = (message: Message) => toOffset(placeOf(message));

/** Combines inboxes. It makes no requests besides theirs. */
export function combineInboxes(scope: Scope, parts: Part[], pageSize: number): Inboxes {
  const live = createLive<State>(scope, (set, signal) => {
    for (const { inbox } of parts) {
      const stop = inbox.watch(() => set(combineStates(parts)));
      if (signal.aborted) return stop();
      signal.addEventListener("abort", stop);
    }
  }) as Live<State<InboxesData>>;
  return Object.assign(live, createActions(parts, live, pageSize));
}

/** Returns the parts that have data. A key that has failed, as after a ban, shows nothing. */
function findLoaded(parts: Part[]): LoadedPart[] {
  return parts
    .filter(({ inbox }) => inbox.state.messages && inbox.state.status !== "failed")
    .map((part) => ({ ...part, ...(part.inbox.state as InboxData) }));
}

/** Returns the offset down to which all keys are loaded. Below it, the list would have holes. */
function findBoundary(loaded: LoadedPart[]): number {
  return Math.max(0, ...loaded.map(({ next }) => (next ? toOffset(next) : 0)));
}

/** Returns the time until which all keys that follow the bell are muted. */
function findBellMute(loaded: LoadedPart[]): Date | undefined {
  const ends = loaded
    .filter(({ category, mutedUntil }) => followsBell(category, mutedUntil))
    .map(({ mutedUntil }) => mutedUntil?.getTime() ?? 0);
  return ends.length > 0 && !ends.includes(0) ? new Date(Math.min(...ends)) : undefined;
}

function combineStates(parts: Part[]): State {
  const states = parts.map(({ inbox }) => inbox.state);
  const working = states.filter(({ status }) => status !== "failed");
  if (working.length === 0) return interrupted(false, states[0]!.error);

  const error = working.find((state) => state.error)?.error;
  const loaded = findLoaded(parts);
  const awaitsFirstAnswer = working.some((state) => !state.messages && !state.error);
  if (awaitsFirstAnswer || loaded.length === 0) return interrupted(false, error);

  const isLive = working.every(({ status }) => status === "live");
  const state: State = isLive ? { status: "live" } : interrupted(true, error);
  return { ...state, ...combineData(parts, loaded) };
}

function combineData(parts: Part[], loaded: LoadedPart[]): InboxesData {
  const boundary = findBoundary(loaded);
  const mutedUntil = findBellMute(loaded);

  function describe({ category, inbox }: Part): CategoryState {
    const { error } = inbox.state;
    const data = loaded.find((part) => part.inbox === inbox);
    if (!data) return { ...category, error };
    const isMutedWithBell = !!mutedUntil && followsBell(category, data.mutedUntil);
    const isOn = !data.mutedUntil || isMutedWithBell;
    const { unread, unseen, messages } = data;
    return { ...category, error, isOn, unread, unseen, newestId: messages[0]?.id };
  }

  return {
    messages: loaded
      .flatMap(({ messages }) => messages)
      .filter((message) => offsetOf(message) >= boundary)
      .sort((a, b) => offsetOf(b) - offsetOf(a)),
    unread: loaded.reduce((sum, { unread }) => sum + unread, 0),
    unseen: loaded.reduce((sum, { unseen }) => sum + unseen, 0),
    hasMore: boundary > 0,
    hasGap: loaded.some(({ hasGap }) => hasGap),
    mutedUntil,
    listedAt: loaded[0]?.listedAt,
    categories: parts.map(describe),
  };
}

function createActions(
  parts: Part[],
  live: Live<State<InboxesData>>,
  pageSize: number,
): InboxesActions {
  async function forEachLoaded(act: (part: LoadedPart) => unknown) {
    await Promise.all(findLoaded(parts).map(act));
  }

  function find(key: string): Part {
    const part = parts.find(({ category }) => category.key === key);
    if (!part) throw new TypeError(`the bell does not have the key ${key}`);
    return part;
  }

  return {
    loadMore() {
      const loaded = findLoaded(parts);
      const boundary = findBoundary(loaded);
      for (const { inbox, hasMore, messages } of loaded) {
        const hidden = messages.filter((message) => offsetOf(message) < boundary);
        if (hasMore && hidden.length < pageSize) inbox.loadMore();
      }
    },
    markRead: () => forEachLoaded(({ inbox, unread }) => unread && inbox.markRead()),
    markSeen: () => forEachLoaded(({ inbox }) => inbox.markSeen()),
    async mark(messages, mark) {
      if (!Array.isArray(messages) || !messages.every((message) => message?.id))
        throw new TypeError("mark takes an array of messages, each with its key and id");
      const groups = new Map<Part, string[]>();
      for (const { key, id } of messages) {
        const part = find(key);
        groups.set(part, [...(groups.get(part) ?? []), id]);
      }
      await Promise.all([...groups].map(([{ inbox }, ids]) => inbox.mark(ids, mark)));
    },
    async mute(until) {
      // Only the loaded state says which categories are switched off.
      if (!live.state.messages)
        throw live.state.error ?? new GopushError("offline", "the bell has not loaded yet");
      await forEachLoaded(({ category, inbox, mutedUntil }) => {
        if (!followsBell(category, mutedUntil)) return;
        const isEndless = until === true || Number(until) > endlessBellMute;
        return inbox.mute(isEndless && category.label ? new Date(endlessBellMute) : until);
      });
    },
    async setCategory(key, isOn) {
      const { category, inbox } = find(key);
      if (!isOn && !(category.label && category.mutable))
        throw new TypeError(`${key} has no switch, because it has no label or is not mutable`);
      if (!isOn) return inbox.mute(true);
      // A category that is switched on joins the mute of the bell.
      const end = category.mutable && live.state.mutedUntil;
      return inbox.mute(end ? new Date(Math.min(end.getTime(), endlessBellMute)) : false);
    },
  };
}
