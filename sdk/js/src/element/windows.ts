/** How long a window waits for another window's next page to name its user, in milliseconds. */
const nextPageDelay = 1000;

/**
 * Windows tells the other windows and tabs of a login when the user may have changed.
 *
 * A sign-out usually leads to a page without an inbox, so a page reports that it is leaving. If the
 * next page soon reports the same user, the other windows need not ask the backend.
 */
export class Windows {
  readonly #name: string;
  readonly #onReport: (user?: string) => void;
  #channel?: BroadcastChannel;
  #timer?: ReturnType<typeof setTimeout>;

  /** `onReport` gets the user of another window's new page, or nothing if that is unknown. */
  constructor(name: string, onReport: (user?: string) => void) {
    this.#name = name;
    this.#onReport = onReport;
    this.join();
  }

  join(): void {
    try {
      this.#channel ??= new BroadcastChannel(`gopush login ${this.#name}`);
    } catch {
      return; // A browser may deny a frame this channel.
    }
    this.#channel.onmessage = ({ data: { user } }) => {
      clearTimeout(this.#timer);
      if (user) this.#onReport(user);
      else this.#timer = setTimeout(() => this.#onReport(), nextPageDelay);
    };
  }

  report(user?: string | null): void {
    this.#channel?.postMessage({ user });
  }

  leave(): void {
    this.report();
    clearTimeout(this.#timer);
    this.#channel?.close();
    this.#channel = undefined;
  }
}
