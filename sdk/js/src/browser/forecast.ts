import { covers, isBefore, placeOf, type Entry } from "./list.js";
import { isRead, type Counts, type InboxList } from "./marks.js";

/** The number of messages at which the node stops counting. */
const maxCount = 10000;

/** Returns 2 for an unseen message, 1 for another unread one, and otherwise 0. */
function weigh(message: Entry, counts: Counts): number {
  if (message.isArchived || isRead(message, counts)) return 0;
  const place = placeOf(message);
  return isBefore(counts.acknowledged, place) && isBefore(counts.seen!, place) ? 2 : 1;
}

/**
 * Returns the counts after the arrival of a message, which is not in the list yet. `hasAllUnread`
 * says whether the loaded pages include all their unread messages.
 */
export function countLive(list: InboxList, message: Entry, hasAllUnread: boolean): Counts {
  const counts = { ...list.counts! };
  if (!counts.forecast || !isBefore(counts.forecast.newest, message.id)) return counts;
  const forecast = (counts.forecast = { ...counts.forecast });
  const { name, firstId, expires } = message;
  if (!expires) return counts; // The message is not stored, or only the node can count it.
  forecast.newest = message.id;
  forecast.expires = Math.min(forecast.expires ?? expires, expires);
  if (counts.more_unread || counts.unread >= maxCount) {
    forecast.isUncertain = true;
    return counts;
  }
  const add = (weight: number, step: number) => {
    if (weight > 0) counts.unread = Math.max(0, counts.unread + step);
    if (weight > 1) counts.unseen = Math.max(0, counts.unseen! + step);
  };
  if (!firstId) add(weigh(message, counts), 1);

  const old = list.messages.find(
    (other) =>
      (firstId ? placeOf(other) === firstId : name && other.name === name) &&
      covers(list, placeOf(other)),
  );
  if (!old && (name || firstId)) {
    // The key may have lost an old version that this page has not loaded.
    forecast.trims = "";
    if (!firstId && forecast.named && !(hasAllUnread && covers(list, forecast.named)))
      forecast.isUncertain = true;
  }
  if (name) forecast.named ??= message.id;

  // The list keeps messages that have expired or were trimmed, but the counts do not.
  if (old && isBefore(forecast.floor, old.id) && (old.expires ?? Infinity) > forecast.now) {
    if (!firstId) add(weigh(old, counts), -1);
    if (forecast.trims_end && !isBefore(forecast.trims_end, old.id)) {
      forecast.trims = "";
      forecast.isUncertain ||= !forecast.room; // The old version may have been trimmed already.
    }
  } else if (forecast.room) {
    forecast.room--;
  } else if (forecast.room === 0) {
    // Without better knowledge, the removed message is assumed to be like the other unread ones.
    const guess = firstId ? 0 : counts.unseen === counts.unread ? 2 : 1;
    add(Number(forecast.trims?.[0] ?? guess), -1);
    forecast.isUncertain ||= !forecast.trims;
    forecast.trims = forecast.trims?.slice(1);
  }
  return counts;
}

/**
 * A CountTimer asks for new counts when a forecast no longer holds. It waits for a random time,
 * because all pages of a key reach that point together.
 */
export class CountTimer {
  readonly #refresh: () => void;
  readonly #jitter = 0.1 + 0.9 * Math.random();
  #timer?: ReturnType<typeof setTimeout>;
  /** When the timer fires, by this device's clock. */
  #due = Infinity;
  /** The node's time in the latest forecast, and this device's time when that forecast arrived. */
  #nodeTime?: number;
  #ownTime = 0;

  constructor(refresh: () => void) {
    this.#refresh = refresh;
  }

  /** Must be called after each change of the list. */
  follow({ counts, messages, next }: InboxList): void {
    const { now, expires, isUncertain } = counts!.forecast ?? {};
    if (now !== this.#nodeTime) {
      this.stop();
      this.#nodeTime = now;
      this.#ownTime = Date.now();
    }
    if (isUncertain) this.#schedule(Date.now(), !next);
    if (!expires) return;
    this.#schedule(this.#ownTime + expires - now!, false);
    const loaded = messages.filter((message) => message.expires! > now! && weigh(message, counts!));
    const first = loaded.reduce((time, message) => Math.min(time, message.expires!), Infinity);
    this.#schedule(this.#ownTime + first - now!, true);
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#due = Infinity;
  }

  /** The counts follow a loaded message within 2 seconds, and any other message within 50. */
  #schedule(time: number, isLoaded: boolean): void {
    const due = time + this.#jitter * (isLoaded ? 2000 : 50000);
    if (due >= this.#due) return;
    this.stop();
    this.#due = due;
    this.#timer = setTimeout(this.#refresh, Math.min(Math.max(due - Date.now(), 0), 2 ** 30));
  }
}
