import { resolveURL, type Options } from "./options.js";

/** Tabs passes sign-outs between the clients of a browser that use the same node. */
export class Tabs {
  readonly #options: Options;
  readonly #id = Math.random();
  #channel?: BroadcastChannel;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Tells the other clients that a user has signed out. Without a user, it concerns them all. */
  announce(user?: string): void {
    const channel = this.#open();
    channel?.postMessage({ from: this.#id, user });
    channel?.close();
  }

  /** Passes the announcements of the other clients to `onSignOut`, until `stop` is called. */
  listen(onSignOut: (user?: string) => void): void {
    this.#channel = this.#open();
    this.#channel?.addEventListener(
      "message",
      ({ data }) => data.from !== this.#id && onSignOut(data.user),
    );
    // The channel must not keep Node.js running.
    (this.#channel as { unref?(): void } | undefined)?.unref?.();
  }

  stop(): void {
    this.#channel?.close();
  }

  #open(): BroadcastChannel | undefined {
    try {
      return new BroadcastChannel(`gopush ${resolveURL(this.#options, "")}`);
    } catch {
      return undefined; // React Native has no tabs, and a browser may deny a frame this channel.
    }
  }
}
