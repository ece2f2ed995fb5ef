import { Centrifuge } from "centrifuge";
import { fromCentrifuge, fromEnd, GopushError } from "./error.js";
import { Key, type KeyListener, type Notice } from "./key.js";
import { closedError, interrupted, loading, type State } from "./live.js";
import { resolveURL, type Options } from "./options.js";

/** A Connection shares one Centrifuge client, and one subscription per key, among its listeners. */
export class Connection {
  state: State = loading;
  readonly centrifuge: Centrifuge;
  readonly options: Options;
  /** The keys to which the node has subscribed the client, such as the user's personal key. */
  readonly serverKeys = new Set<string>();
  readonly #keys = new Map<string, Key>();
  readonly #watchers = new Set<(state: State) => void>();

  constructor(options: Options, device?: string) {
    const { token } = options;
    const url = resolveURL(options, "/connection/websocket").replace("http", "ws");
    this.options = options;
    this.centrifuge = new Centrifuge(url, {
      ...options.centrifuge,
      data: { device, ...options.data, deletions: true },
      // The SDK stops for null. For an empty string, it would connect anonymously.
      getToken: token ? async () => ((await token()) || null) as string : null,
    });
    this.#followState(url);
    this.#followServerKeys();
    this.centrifuge.on("message", ({ data }) => this.notify(data ?? {})).connect();
  }

  /** Calls the watcher with the state, now and after each change, until the signal aborts. */
  watch(watcher: (state: State) => void, signal: AbortSignal): void {
    this.#watchers.add(watcher);
    signal.addEventListener("abort", () => this.#watchers.delete(watcher));
    watcher(this.state);
  }

  /** Passes the events of a key to the listener until the signal aborts. */
  listen(name: string, listener: KeyListener, signal: AbortSignal): void {
    const key = this.#keys.get(name) ?? new Key(this, name);
    this.#keys.set(name, key);
    signal.addEventListener("abort", () => {
      key.listeners.delete(listener);
      // The delay keeps the subscription if another listener takes over, as in React's StrictMode.
      setTimeout(() => {
        if (key.listeners.size > 0 || this.#keys.get(name) !== key) return;
        this.#keys.delete(name);
        key.unsubscribe();
      });
    });
    key.add(listener);
  }

  /** Passes a notice to the listeners of its key. */
  notify(notice: Notice): void {
    this.#keys.get((notice.read ?? notice.deleted)?.key ?? "")?.emit((listener) => listener.onNotice?.(notice));
  }

  /** Runs a command, and converts its error. The subject names the command in the error. */
  async call<T>(subject: string, command: (centrifuge: Centrifuge) => Promise<T>): Promise<T> {
    try {
      if (this.state.status === "failed") throw this.state.error;
      return await command(this.centrifuge);
    } catch (error) {
      throw this.state.status === "failed" ? this.state.error : fromCentrifuge(error, subject);
    }
  }

  async rpc<T>(method: string, data: unknown): Promise<T> {
    return (await this.call(method, (centrifuge) => centrifuge.rpc(method, data))).data;
  }

  /** Disconnects. The commands that are in progress fail with the code "closed". */
  close(): void {
    this.centrifuge.disconnect();
    this.state = interrupted(false, closedError());
  }

  #followState(url: string): void {
    let wasConnected = false;
    const set = (state: State) => {
      this.state = state;
      this.#watchers.forEach((watcher) => watcher(state));
      this.#keys.forEach((key) => key.followConnection());
    };
    this.centrifuge
      .on("connected", () => {
        wasConnected = true;
        set({ status: "live" });
      })
      .on("connecting", ({ reason }) => {
        if (wasConnected) set(interrupted(true, new GopushError("offline", `${url}: ${reason}`)));
      })
      .on("error", ({ error }) => {
        if (this.centrifuge.state === "connecting") set(interrupted(wasConnected, fromCentrifuge(error, url)));
      })
      .on("disconnected", (end) => set({ status: "failed", error: fromEnd(end, url) }));
  }

  #followServerKeys(): void {
    const keys = this.#keys;
    this.centrifuge
      .on("subscribed", (event) => {
        this.serverKeys.add(event.channel);
        keys.get(event.channel)?.unsubscribe();
        keys.get(event.channel)?.handleSubscribed(event);
      })
      .on("subscribing", ({ channel }) => this.serverKeys.delete(channel))
      .on("unsubscribed", ({ channel }) => {
        // After a reconnect, a key that the new token omits gets an ordinary subscription instead.
        if (this.serverKeys.delete(channel)) keys.get(channel)?.handleEnd({ code: 2000, reason: "unsubscribed" });
      })
      .on("publication", (event) => keys.get(event.channel)?.handlePublication(event))
      .on("join", ({ channel, info }) => keys.get(channel)?.handleMember(info, true))
      .on("leave", ({ channel, info }) => keys.get(channel)?.handleMember(info, false));
  }
}
