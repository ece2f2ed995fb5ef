/**
 * Calls the listener whenever the app returns to the foreground, until the returned function is
 * called. `wasSuspended` means that the system has probably ended the app's connections.
 */
export type WatchForeground = (listener: (wasSuspended: boolean) => void) => () => void;

export const watchPage: WatchForeground = (listener) => {
  const page = globalThis.document as Document | undefined;
  const onChange = () => page?.hidden || listener(false);
  page?.addEventListener?.("visibilitychange", onChange);
  return () => page?.removeEventListener?.("visibilitychange", onChange);
};

/**
 * NetworkEvents passes the events "offline" and "online" of a source to the Centrifuge SDK, and can
 * add such events. The SDK has no other way to replace its socket and keep its waiting commands.
 */
export class NetworkEvents {
  readonly #source: Partial<EventTarget>;
  readonly #listeners = new Map<string, () => void>();

  constructor(source: Partial<EventTarget>) {
    this.#source = source;
  }

  addEventListener(type: string, listener: () => void): void {
    this.#listeners.set(type, listener);
    this.#source.addEventListener?.(type, listener);
  }

  removeEventListener(type: string, listener: () => void): void {
    this.#listeners.delete(type);
    this.#source.removeEventListener?.(type, listener);
  }

  /** After "offline", the SDK drops its socket. After "online", it connects without a delay. */
  emit(...types: Array<"offline" | "online">): void {
    types.forEach((type) => this.#listeners.get(type)?.());
  }
}
