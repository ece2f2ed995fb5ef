/** Calls that begin within this many milliseconds, or without a pause, belong to one burst. */
const burstInterval = 10;

/** The limit changes by this much whenever a request ends. */
const step = 1 / 4;

/** The limit rises at most to this multiple of its initial value. */
const maxGrowth = 8;

/** A burst has a function for each of its waiting calls, which admits that call. */
type Burst = Set<() => void>;

/**
 * Slots limits the number of concurrent requests. Further requests wait. Each burst keeps its order,
 * but the bursts take turns, so that a single call does not wait for all calls of an earlier burst.
 *
 * The limit rises while requests wait, and falls back afterwards. A fixed limit would cap the rate
 * of a busy backend whose node is far away, although only a rush of new connections does harm.
 */
export class Slots {
  #limit: number;
  readonly #initialLimit: number;
  #taken = 0;
  /** The bursts that have waiting calls, in the order of their turns. */
  readonly #waiting = new Set<Burst>();
  #newest: Burst | undefined;

  constructor(limit: number) {
    // Cloudflare Workers have a limit of their own. They also drop a request together with the call
    // that has made it, which would never release its slot.
    const { navigator } = globalThis as { navigator?: { userAgent?: string } };
    this.#limit = navigator?.userAgent === "Cloudflare-Workers" ? Infinity : limit;
    this.#initialLimit = this.#limit;
  }

  /**
   * Takes a slot, which the caller must release. It returns false if none becomes free within the
   * given seconds, and rejects if the signal aborts.
   */
  async take(seconds: number, signal: AbortSignal | undefined): Promise<boolean> {
    if (this.#taken < this.#limit) {
      this.#taken++;
      return true;
    }
    const burst = this.#currentBurst();
    return new Promise((resolve, reject) => {
      const leave = (settle: () => void) => {
        burst.delete(admit);
        if (burst.size === 0) this.#waiting.delete(burst);
        clearTimeout(timer);
        signal?.removeEventListener("abort", abort);
        settle();
      };
      const admit = () => leave(() => resolve(true));
      const abort = () => leave(() => reject(signal?.reason));
      const timer = setTimeout(() => leave(() => resolve(false)), toMilliseconds(seconds));
      signal?.addEventListener("abort", abort);
      burst.add(admit);
      this.#waiting.add(burst);
    });
  }

  /** Frees a slot, and gives the free slots to the bursts whose turn it is. */
  release(): void {
    this.#taken--;
    this.#adjustLimit();
    for (const burst of this.#waiting) {
      if (this.#taken >= this.#limit) break;
      this.#taken++;
      // The burst moves to the end of the queue, where this loop reaches it again.
      this.#waiting.delete(burst);
      this.#waiting.add(burst);
      const [admit] = burst;
      admit!();
    }
    if (this.#taken === 0) this.#limit = this.#initialLimit;
  }

  #currentBurst(): Burst {
    if (!this.#newest) {
      this.#newest = new Set();
      setTimeout(() => (this.#newest = undefined), burstInterval);
    }
    return this.#newest;
  }

  #adjustLimit(): void {
    this.#limit =
      this.#waiting.size > 0
        ? Math.min(this.#limit + step, maxGrowth * this.#initialLimit)
        : Math.max(this.#limit - step, this.#initialLimit);
  }
}

/** Converts seconds to a delay that setTimeout accepts. */
export function toMilliseconds(seconds: number): number {
  return Math.min(seconds * 1000, 2 ** 31 - 1);
}
