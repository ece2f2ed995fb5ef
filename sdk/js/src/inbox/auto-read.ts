import { useEffect, useMemo, useState } from "react";
import type { CategoryState, Inboxes, InboxKeys, InboxMessage } from "../browser/index.js";
import { useInboxes, type Result } from "../react/index.js";
import { isRoute, toAddress } from "./address.js";
import { readContent } from "./content.js";
import { isKeptUnread } from "./kept.js";
import { Page, pageInterval } from "./page.js";

/** The milliseconds for which the badge leaves out a message while the page refreshes. */
const refreshTime = 5000;

/** The number of a key's unread messages that are checked. The node lists them in one response. */
const maxUnread = 100;

type Inbox = Result<Inboxes>;

/** What a reader remembers about a message. Its times come from Date.now(). */
interface Note {
  message: InboxMessage;
  /** The page that the message is about. */
  address?: string;
  arrivedAt: number;
  /** When the page was asked to refresh for this message. */
  askedAt?: number;
  /** A message is marked only once, so that the user can mark it as unread again. */
  wasRead?: boolean;
  hasFailed?: boolean;
}

/**
 * Marks as read the messages about the page that the user is looking at. It returns the inbox's
 * categories, whose counts already leave those messages out. Without keys, it changes nothing.
 */
export function useAutoRead(inbox: Inbox, keys: InboxKeys | undefined): CategoryState[] {
  const { status, messages = [], categories = [], unread = 0, hasMore } = inbox;
  const hasOlder = hasMore && unread > messages.filter(({ isRead }) => !isRead).length;
  const older = useInboxes(hasOlder ? keys : undefined, { view: "unread", pageSize: maxUnread });

  const reader = useMemo(() => keys && new Reader(), [JSON.stringify(keys)]);
  reader?.update(inbox, older.messages ?? []);
  const quiet = reader?.findQuiet() ?? [];

  useEffect(() => {
    if (status === "live") reader?.forgetFailures();
  }, [reader, status]);

  const [, render] = useState({});
  useEffect(() => {
    if (!reader) return;
    const check = () => {
      reader.act(inbox.mark);
      if (reader.findQuiet().length !== quiet.length) render({});
    };
    check();
    const timer = setInterval(check, pageInterval);
    return () => clearInterval(timer);
  });

  return categories.map((category) => subtract(category, messages, quiet));
}

/** A Reader decides which messages the page shows, and which it will show after a refresh. */
class Reader {
  #notes = new Map<string, Note>();
  #isLive = false;

  update({ status, messages, listedAt }: Inbox, older: InboxMessage[]): void {
    this.#isLive = status === "live";
    if (!messages) return;

    const previous = this.#notes;
    this.#notes = new Map();
    for (const message of [...older, ...messages]) {
      const name = `${message.key} ${message.id}`;
      const note: Note = previous.get(name) ?? {
        message,
        address: findSubject(message),
        arrivedAt: findArrival(message, listedAt),
      };
      note.message = message;
      note.wasRead ||= message.isRead;
      this.#notes.set(name, note);
    }
  }

  /** Returns the messages that are about to be marked, which the badge must not count. */
  findQuiet(): InboxMessage[] {
    const { shown, awaited } = this.#findDue();
    const isInTime = ({ askedAt }: Note) => !askedAt || Date.now() - askedAt < refreshTime;
    return [...shown, ...awaited.filter(isInTime)].map(({ message }) => message);
  }

  /** Marks the messages that the page shows, and asks for a refresh for the others. */
  act(mark: Inbox["mark"]): void {
    const page = Page.get(); // The first call begins to watch the user.
    const { shown, awaited } = this.#findDue();

    if (shown.length > 0) {
      for (const note of shown) note.wasRead = true;
      const places = shown.map(({ message: { key, id, firstId } }) => ({ key, id: firstId ?? id }));
      mark(places, "read").catch(() => shown.forEach((note) => (note.hasFailed = true)));
    }

    // The backend's signal may have come before its notification, and then no other refresh follows.
    const unasked = awaited.filter(({ askedAt }) => !askedAt);
    for (const note of unasked) note.askedAt = Date.now();
    if (unasked.length > 0) page.refresh();
  }

  /** Allows another attempt for the marks that have failed. */
  forgetFailures(): void {
    for (const note of this.#notes.values()) {
      if (note.hasFailed) note.wasRead = note.hasFailed = false;
    }
  }

  #findDue(): { shown: Note[]; awaited: Note[] } {
    // On a server, which has no page, an inbox is never live.
    if (!this.#isLive || !Page.get().isAttended) return { shown: [], awaited: [] };

    const { address, renderedAt, canRefresh } = Page.get();
    const due = [...this.#notes.values()].filter(
      (note) => !note.wasRead && note.address === address && !isKeptUnread(note.message.id),
    );
    return {
      shown: due.filter(({ arrivedAt }) => arrivedAt <= renderedAt),
      awaited: due.filter(({ arrivedAt }) => arrivedAt > renderedAt && canRefresh),
    };
  }
}

/** Returns the address of the page that a message is about. */
function findSubject({ data, sender }: InboxMessage): string | undefined {
  const { url } = readContent(data, !!sender);
  if (!url) return undefined;
  // A link such as "#" would match every page.
  const link = (data as { url: string }).url;
  return link.startsWith("#") && !isRoute(link) ? undefined : toAddress(url);
}

/** Returns when a message that the bell has just found has arrived, by this device's clock. */
function findArrival({ id }: InboxMessage, listedAt: Inbox["listedAt"]): number {
  const pushedAt = parseInt(id);
  const wasListed = listedAt && pushedAt < listedAt.node;
  return wasListed ? listedAt.device - (listedAt.node - pushedAt) : Date.now();
}

/** Returns a category whose counts leave out the quiet messages. */
function subtract(
  category: CategoryState,
  messages: InboxMessage[],
  quiet: InboxMessage[],
): CategoryState {
  const unreadMessages = messages.filter(({ key, isRead }) => key === category.key && !isRead);
  // Both counts stand for the newest of the unread messages.
  const reduce = (count = 0) =>
    count - unreadMessages.slice(0, count).filter((message) => quiet.includes(message)).length;
  return { ...category, unread: reduce(category.unread), unseen: reduce(category.unseen) };
}
