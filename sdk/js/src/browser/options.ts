import type { Options as CentrifugeOptions } from "centrifuge";

/** A storage that outlasts a restart of the app, such as `localStorage` or `AsyncStorage`. */
export interface AppStorage {
  getItem(name: string): string | null | undefined | Promise<string | null | undefined>;
  setItem(name: string, value: string): unknown;
}

/** The options of `connect`. */
export interface Options {
  /** The URL of a node's public listener, or of the load balancer in front of the nodes. */
  url: string;
  /**
   * Fetches a connection token from your backend, at first and whenever the token expires. Return
   * null if the user is signed out. The client then stops, or connects anonymously after
   * `setUser("")`. If the function throws, it is called again later. Without this option, the
   * client is anonymous, or the connect hook identifies it by its cookies.
   */
  token?: () => Promise<string | null | undefined>;
  /** Fetches the token for one key. Return undefined for the keys that need no such token. */
  keyToken?: (key: string) => Promise<string | null | undefined>;
  /** The claim of a token that names the user, as in `jwt.user_claim`. The default is "sub". */
  userClaim?: string;
  /**
   * @internal The user of `setUser` may come from a page in the browser's history. So the Web Push
   * subscriptions of other users end only when a token has confirmed the user.
   */
  mayNameStaleUser?: boolean;
  /**
   * Makes the node remember which messages this device has received, so that each subscription
   * starts with the messages that the device has missed. With true, the client creates the name of
   * the device and keeps it in `localStorage`.
   */
  device?: boolean | string;
  /** Keeps the secret with which a sign-out removes this phone. The default is `localStorage`. */
  storage?: AppStorage;
  /** Data for the connect hook. */
  data?: Record<string, unknown>;
  /** Set "include" if streams or Web Push must send cookies to a node of another origin. */
  credentials?: RequestCredentials;
  /** Further options of the Centrifuge SDK, such as `timeout` or `websocket`. */
  centrifuge?: Partial<Omit<CentrifugeOptions, "token" | "getToken" | "data" | "getData">>;
}

/** Returns the absolute URL of a path on the node. */
export function resolveURL({ url }: Options, path: string): string {
  const joined =
    url
      .trim()
      .replace(/^ws(?=s?:)/, "http")
      .replace(/\/$/, "") + path;
  // In React Native 0.81, URL would append a slash.
  return /^https?:\/\//.test(joined) ? joined : new URL(joined, globalThis.location?.href).href;
}

/** Returns the name of this browser, which all tabs of the origin share. */
export function loadDeviceName(): string {
  // React Native has no crypto. The name is no secret, and must be unique only for one user.
  const name = [0, 0, 0].map(() => Math.floor(Math.random() * 2 ** 32)).join("-");
  try {
    return (localStorage["gopush.device"] ??= name);
  } catch {
    return name; // The storage is missing or blocked, so the name lasts as long as the page.
  }
}
