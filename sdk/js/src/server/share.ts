// Concurrent calls of push share requests, by the same rules as in the other SDKs:
//
//  1. A lone call leaves as soon as the running code has ended. While requests are in progress,
//     calls gather in a group, which leaves when they end, when it is full, or after 2 ms.
//  2. Only the first attempt shares. Each call keeps its result, retries and signal.
//  3. A refused or skipped message is sent again alone, so that its error is that of a lone push.
//     Large messages, edits and scheduled pushes go alone, and unstored ones have their own group.
//  4. A shared request has no caller's context. With the app's own fetch, sharing is opt-in.
//  5. Any other request first sends the gathered groups, so that it does not overtake them.

import { GopushError, isTemporary } from "./errors.js";
import { type Item, type Outcome, attempt, sendItems } from "./push.js";
import { type Context, captureContext, emptyContext, isNextBuild, isWorker } from "./runtime.js";
import { type Transport, type TransportOptions, defaultTimeout } from "./transport.js";
import { abortable } from "./wait.js";

/** A node would treat a larger group as bulk work, whose notifications wait for all others. */
const maxGroup = 63;
/** The milliseconds for which a group waits for the requests in progress. */
const maxGathering = 2;
/**
 * A larger message gains little from sharing. A full group also stays below 1 MiB, which is nginx's
 * default limit for a request body.
 */
const maxCharacters = 5 << 10;

// A node answers a request when its slowest key is done, and the keys of a failed node wait for
// seconds. So while a request is older than slowAfter milliseconds, calls go alone. With
// maxRecentWhileSlow younger requests, they share again, because the cause may be overload.
const slowAfter = 250;
const maxRecentWhileSlow = 32;

/** The context of shared requests. Even this module may be loaded within a caller's context. */
const sharedContext = emptyContext();

interface Member {
  item: Item;
  signal: AbortSignal | undefined;
  resolve(outcome: Outcome | undefined): void;
  reject(reason: unknown): void;
}

interface Group {
  members: Member[];
  /** The context of the first member. */
  context: Context;
  /** Ends the request when all members have left. */
  request: AbortController;
}

/** Reports whether a client with these options lets its pushes share requests. */
export function isSharing({ share, fetch, timeout = defaultTimeout }: TransportOptions): boolean {
  // A shorter attempt could time out because of a neighbour, and be delivered twice.
  if (timeout < defaultTimeout) return false;
  // During a build, the fetch of Next.js holds back requests, but only in the context of a page.
  if (isNextBuild) return false;
  // Without access to contexts, a shared request would run in that of one caller.
  if (!sharedContext) return false;
  return share ?? !fetch;
}

/** Sharer makes the first attempts of the pushes of one client. */
export class Sharer {
  readonly #transport: Transport;
  /** The groups that have not left yet, by Item.isIdempotent. */
  #gathered = new Map<boolean, Group>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  // The requests in progress, in the order of their start.
  readonly #recent = new Set<{ start: number }>();
  readonly #slow = new Set<{ start: number }>();

  constructor(transport: Transport) {
    this.#transport = transport;
    transport.beforeRequest = this.#flush;
  }

  /** Sends an item at most once. The result is undefined if the caller must send it by itself. */
  send(item: Item, signal: AbortSignal | undefined): Promise<Outcome | undefined> | undefined {
    // An edit without the permission fails the whole request, and a node counts scheduled pushes
    // together.
    if (item.isEditOrScheduled || item.json.length > maxCharacters) return undefined;
    signal?.throwIfAborted();

    this.#noticeSlowRequests();
    const group = this.#groupFor(item);
    const outcome = new Promise<Outcome | undefined>((resolve, reject) => {
      group.members.push({ item, signal, resolve, reject });
    });
    const isNodeStuck = this.#slow.size > 0 && this.#recent.size < maxRecentWhileSlow;
    if (group.members.length === maxGroup || isNodeStuck) this.#flush();

    if (!signal) return outcome;
    return abortable(outcome, signal).finally(() => {
      if (!group.members.some(isWaiting)) group.request.abort();
    });
  }

  /** Sends the gathered groups. */
  readonly #flush = (): void => {
    if (this.#gathered.size === 0) return;
    const groups = this.#gathered;
    this.#gathered = new Map();
    clearTimeout(this.#timer);
    for (const group of groups.values()) {
      const sent = group.members.length === 1 ? this.#sendAlone(group) : this.#sendShared(group);
      if (!isWorker) void this.#countWhile(sent);
    }
  };

  #groupFor({ key, isIdempotent }: Item): Group {
    const wouldOvertake = this.#gathered
      .get(!isIdempotent)
      ?.members.some((m) => m.item.key === key);
    if (wouldOvertake) this.#flush();

    if (this.#gathered.size === 0) {
      // In a Worker, requests are not counted, so only the calls of one tick share a request.
      if (this.#recent.size === 0) void Promise.resolve().then(this.#flush);
      else this.#timer = setTimeout(this.#flush, maxGathering);
    }
    let group = this.#gathered.get(isIdempotent);
    if (!group) {
      group = { members: [], context: captureContext()!, request: new AbortController() };
      this.#gathered.set(isIdempotent, group);
    }
    return group;
  }

  /** Sends the only item of a group in its caller's context, as if sharing were off. */
  #sendAlone({ members, context }: Group): Promise<void> {
    const { item, signal, resolve, reject } = members[0]!;
    const outcome = context.runInAsyncScope(() => attempt(this.#transport, [item], signal));
    return outcome.then(([first]) => resolve(first), reject);
  }

  async #sendShared({ members, request }: Group): Promise<void> {
    if (!members.some(isWaiting)) return;
    // A call that is aborted while the request waits for its turn is not sent.
    let sent = members;
    const getItems = () => (sent = members.filter(isWaiting)).map(({ item }) => item);
    try {
      const send = () => sendItems(this.#transport, getItems, request.signal);
      const outcomes = await sharedContext!.runInAsyncScope(send);
      sent.forEach(({ resolve }, i) => resolve(unlessRefused(outcomes[i]!)));
    } catch (error) {
      for (const { resolve } of sent) resolve(outcomeOfFailedRequest(error));
    }
  }

  /** Counts a request until it ends. */
  async #countWhile(sent: Promise<void>): Promise<void> {
    const request = { start: performance.now() };
    this.#recent.add(request);
    await sent;
    this.#recent.delete(request);
    this.#slow.delete(request);
    if (this.#recent.size === 0) this.#flush();
  }

  #noticeSlowRequests(): void {
    for (const request of this.#recent) {
      if (performance.now() - request.start < slowAfter) break;
      this.#recent.delete(request);
      this.#slow.add(request);
    }
  }
}

function isWaiting({ signal }: Member): boolean {
  return !signal?.aborted;
}

/** Returns the outcome of a message, or undefined if the node has refused or skipped it. */
function unlessRefused(outcome: Outcome): Outcome | undefined {
  if (!(outcome instanceof GopushError)) return outcome;
  return isTemporary(outcome) || outcome.code === "internal" ? outcome : undefined;
}

/** Returns a member's own copy of the error, or undefined if the request was refused. */
function outcomeOfFailedRequest(error: unknown): Outcome | undefined {
  // Any other error is an abort, or comes from a framework that has held back the request.
  if (!(error instanceof GopushError)) return undefined;
  const { code, message, status = 0 } = error;
  const isRefused = status >= 400 && status < 500 && !isTemporary(error);
  return isRefused ? undefined : new GopushError(code, message, error);
}
