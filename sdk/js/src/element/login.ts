import { connect, type Client } from "../browser/index.js";
import { readUser } from "../browser/session.js";
import { fetchToken } from "./token.js";

const logins = new Map<string, Login>();

/** A Login is the client that all elements with the same node and the same token URL share. */
export class Login {
  readonly client: Client;
  readonly #name: string;
  readonly #tokenURL: string | null;
  readonly #elements = new Set<object>();
  readonly #listeners = new AbortController();
  #requests = 0;

  /** Returns the login for an element, which must call `leave` when it no longer needs it. */
  static join(element: object, url: string, tokenURL: string | null): Login {
    const name = JSON.stringify([url, tokenURL]);
    const login = logins.get(name) ?? new Login(name, url, tokenURL);
    logins.set(name, login);
    login.#elements.add(element);
    return login;
  }

  private constructor(name: string, url: string, tokenURL: string | null) {
    this.#name = name;
    this.#tokenURL = tokenURL;
    this.client = connect(
      tokenURL ? { url, token: () => this.#fetchToken() } : { url, credentials: "include" },
    );

    // The browser may keep the page for its Back button, and show it again after a sign-out.
    const { signal } = this.#listeners;
    window.addEventListener("pagehide", (event) => event.persisted && this.client.close(), {
      signal,
    });
    window.addEventListener("pageshow", (event) => event.persisted && this.client.reconnect(), {
      signal,
    });
    document.addEventListener("visibilitychange", () => document.hidden || this.verify(), {
      signal,
    });
  }

  /** Closes the client if this element was the last one. */
  leave(element: object): void {
    this.#elements.delete(element);
    if (this.#elements.size > 0) return;
    logins.delete(this.#name);
    this.#listeners.abort();
    this.client.close();
  }

  /** Asks the backend who is signed in, because that can change without a page load. */
  async verify(): Promise<void> {
    if (this.#requests === 0) return; // The client uses no tokens, or is about to fetch its first.
    const token = await this.#fetchToken().catch(() => null);
    if (!token || this.#elements.size === 0) return;
    const { user, connection } = this.client;
    const tokenUser = readUser({ url: "" }, token);
    const isOtherUser = user && tokenUser && user !== tokenUser;
    if (isOtherUser || connection.state.status === "failed") this.client.reconnect();
  }

  async #fetchToken(): Promise<string | null> {
    const request = ++this.#requests;
    const token = await fetchToken(this.#tokenURL!).catch((error) => {
      console.warn("gopush: <gopush-inbox> has no token:", error);
      throw error;
    });
    // A late refusal must not sign out a user who has signed in since.
    const isLatest = request === this.#requests && this.#elements.size > 0;
    if (!token && isLatest) this.client.signOut().catch(reportError);
    return token;
  }
}
