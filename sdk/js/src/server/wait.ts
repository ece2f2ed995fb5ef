/** Waits for a promise, but rejects with the signal's reason as soon as the signal aborts. */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal?.reason);
    if (signal?.aborted) abort();
    signal?.addEventListener("abort", abort);
    promise.then(resolve, reject).finally(() => signal?.removeEventListener("abort", abort));
  });
}

/** Waits for the given milliseconds. It rejects if the signal aborts. */
export async function sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  try {
    await abortable(new Promise((resolve) => (timer = setTimeout(resolve, milliseconds))), signal);
  } finally {
    clearTimeout(timer);
  }
}

/** Backoff spaces the attempts of one call, and says when to give up. */
export class Backoff {
  readonly #deadline: number;
  readonly signal: AbortSignal | undefined;
  #longest = 100;

  constructor(seconds: number, signal: AbortSignal | undefined) {
    this.#deadline = performance.now() + seconds * 1000;
    this.signal = signal;
  }

  /**
   * Waits until the next attempt is due, and at least retryAfter seconds. It returns false at once
   * if that would be after the deadline.
   */
  async wait(retryAfter = 0): Promise<boolean> {
    // The random part keeps many backends from returning at the same moment.
    const delay = retryAfter * 1000 + this.#longest * (0.5 + Math.random() / 2);
    if (performance.now() + delay > this.#deadline) return false;
    this.#longest = Math.min(2 * this.#longest, 2000);
    await sleep(delay, this.signal);
    return true;
  }
}
