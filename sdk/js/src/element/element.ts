import { toCategories } from "../browser/categories.js";
import type { Client, InboxKeys } from "../browser/index.js";
import type { InboxTexts, InboxTranslation } from "../inbox/texts.js";
import { warnOnce } from "../inbox/warn.js";
import { Login } from "./login.js";
import type { RenderItem } from "./types.js";
import { clearView, showView } from "./view.js";

/** scripts/bundle.js defines this as the script's own URL, in the bundle that a node serves. */
declare const servedAt: string | undefined;

const servingNode = servedAt && new URL(".", servedAt).href.replace(/\/$/, "");

/** The milliseconds for which a removed element keeps its client, because it may only be moving. */
const teardownDelay = 100;

// A server can import this module, but has no DOM.
const Base: typeof HTMLElement = globalThis.HTMLElement ?? Object;

/**
 * Maps properties to the attributes that they stand for. Angular binds only properties, and does
 * not change the name in `[token-url]`.
 */
const reflected = {
  url: "url",
  user: "user",
  tokenUrl: "token-url",
  "token-url": "token-url",
  badge: "badge",
  locale: "locale",
  theme: "theme",
};

/** Is like `reflected`, for the attributes that are either on or off. */
const switches = { inline: "inline", autoRead: "auto-read", "auto-read": "auto-read" };

type Switch = boolean | string | null | undefined;

const attributes = { ...reflected, ...switches };
const properties = [...Object.keys(attributes), "client", "keys", "texts", "renderItem"];

/**
 * htmx can morph an ancestor or replace the rest of the page, and the element gets no callback.
 * These are the events of htmx 2 and of htmx 4, whose "after:swap" has the button as its target.
 *
 * A rule without such names would have to watch the address or the DOM. It would then fetch a token
 * at each step of a single-page app, which neither replaces its page nor changes its user that way.
 */
const swapEvents = [
  "htmx:afterSwap",
  "htmx:pushedIntoHistory",
  "htmx:after:settle",
  "htmx:after:history:push",
];

/** These events count only if the path has changed, because a search field may cause many. */
const replaceEvents = ["htmx:replacedInHistory", "htmx:after:history:replace"];

/** The custom element `<gopush-inbox>`. */
export class GopushInboxElement extends Base {
  static readonly observedAttributes = [...Object.values(attributes), "keys", "texts"];

  declare url?: string | null;
  declare user?: string | number | null;
  declare tokenUrl?: string | null;
  declare badge?: "unseen" | "unread" | null;
  declare locale?: string | null;
  declare theme?: "light" | "dark" | "system" | null;

  static {
    for (const [property, attribute] of Object.entries(reflected)) {
      Object.defineProperty(this.prototype, property, {
        configurable: true,
        get(this: HTMLElement) {
          return this.getAttribute(attribute);
        },
        set(this: HTMLElement, value: unknown) {
          if ((value ?? false) === false) this.removeAttribute(attribute);
          else this.setAttribute(attribute, String(value));
        },
      });
    }
  }

  #appClient?: Client;
  #login?: Login;
  #texts?: InboxTranslation | string | null;
  #renderItem?: RenderItem;
  /** Once the page has named a user, a missing attribute means that nobody is signed in. */
  #namesUser = false;
  /** How often the element has been inserted into the page. */
  #insertions = 0;
  #isRenderDue = false;
  #teardown?: ReturnType<typeof setTimeout>;
  readonly #onLoginChange = () => this.#scheduleRender();
  /** The path of the page when the user was last checked. */
  #path?: string;
  readonly #onSwap = ({ target, type }: Event) => {
    if (!(target as Node).contains(this)) return;
    if (replaceEvents.includes(type) && location.pathname === this.#path) return;
    this.#path = location.pathname;
    void this.#login?.noteSwap();
  };

  constructor() {
    super();
    // A value that was set before this class was defined would hide its accessor.
    for (const name of properties) {
      if (!Object.hasOwn(this, name)) continue;
      const value = Reflect.get(this, name);
      Reflect.deleteProperty(this, name);
      Reflect.set(this, name, value);
    }
    // An attribute that the constructor sets causes no callback.
    this.#namesUser = this.hasAttribute("user");
  }

  /** The client. If you set it, the element ignores `url` and `token-url`, and never closes it. */
  get client(): Client | undefined {
    if (this.isConnected) this.#updateLogin();
    return this.#appClient ?? this.#login?.client;
  }

  set client(client: Client | undefined) {
    this.#appClient = client;
    this.#scheduleRender();
  }

  /** The attribute `keys`. It can also be set to an array. */
  get keys(): string | null {
    return this.getAttribute("keys");
  }

  set keys(keys: InboxKeys | string | null | undefined) {
    if (!keys) this.removeAttribute("keys");
    else this.setAttribute("keys", typeof keys === "string" ? keys : JSON.stringify(keys));
  }

  get inline(): boolean {
    return this.#isOn("inline");
  }

  set inline(value: Switch) {
    this.#setSwitch("inline", value);
  }

  get autoRead(): boolean {
    return this.#isOn("auto-read");
  }

  set autoRead(value: Switch) {
    this.#setSwitch("auto-read", value);
  }

  set "auto-read"(value: Switch) {
    this.autoRead = value;
  }

  /** The translation as it was set. It takes precedence over the attribute `texts`. */
  get texts(): Partial<InboxTexts> | undefined {
    return this.#texts as Partial<InboxTexts>; // A wider type would break apps that read it.
  }

  set texts(texts: InboxTranslation | string | null | undefined) {
    this.#texts = texts;
    this.#scheduleRender();
  }

  get renderItem(): RenderItem | undefined {
    return this.#renderItem;
  }

  set renderItem(renderItem: RenderItem | undefined) {
    this.#renderItem = renderItem;
    this.#scheduleRender();
  }

  connectedCallback(): void {
    clearTimeout(this.#teardown);
    this.#insertions++;
    this.#path = location.pathname;
    for (const type of [...swapEvents, ...replaceEvents])
      document.addEventListener(type, this.#onSwap);
    this.#updateLogin();
    void this.#login?.notePageChange();
    this.#scheduleRender();
  }

  disconnectedCallback(): void {
    for (const type of [...swapEvents, ...replaceEvents])
      document.removeEventListener(type, this.#onSwap);
    this.#teardown = setTimeout(() => {
      clearView(this);
      this.#setLogin(undefined);
    }, teardownDelay);
  }

  attributeChangedCallback(name: string, previous: string | null, value: string | null): void {
    if (name === "user") this.#namesUser = true;
    if (name === "user" && value && value !== previous) void this.#login?.notePageChange();
    this.#scheduleRender();
  }

  #isOn(attribute: string): boolean {
    return this.#read(attribute) !== null;
  }

  /** Returns the value of an attribute, or null if it is missing or false. */
  #read(attribute: string): string | null {
    const value = this.getAttribute(attribute);
    return isFalse(value) ? null : value;
  }

  #setSwitch(attribute: string, value: Switch): void {
    // React passes "" for the attribute without a value, but Preact passes it to take back `true`.
    const isOn = value === "" ? this.getAttribute(attribute) !== "true" : value;
    if (isOn) this.setAttribute(attribute, String(value));
    else this.removeAttribute(attribute);
  }

  #updateLogin(): void {
    const tokenURL = this.#read("token-url");
    // An element with neither attribute waits for the app's client.
    const url = this.#read("url") || (tokenURL && servingNode);
    this.#setLogin(
      url && !this.#appClient ? Login.join(this.#onLoginChange, url, tokenURL) : undefined,
    );
  }

  #setLogin(login: Login | undefined): void {
    if (login !== this.#login) this.#login?.leave(this.#onLoginChange);
    this.#login = login;
  }

  /** Renders once after all changes, so that a new user never meets the previous user's keys. */
  #scheduleRender(): void {
    if (this.#isRenderDue) return;
    this.#isRenderDue = true;
    queueMicrotask(() => {
      this.#isRenderDue = false;
      try {
        if (this.isConnected) this.#render();
      } catch (error) {
        clearView(this);
        console.error(`gopush: <gopush-inbox>: ${error}`);
      }
    });
  }

  #render(): void {
    const { client } = this;
    if (!client && this.#isOn("token-url")) throw new TypeError("the attribute url is missing");
    if (!client) return clearView(this); // The app may still set the property.

    const user = this.#read("user") || null;
    showView(this, this.#namesUser ? { client, user } : { client }, {
      keys: parseKeys(this.#read("keys")?.trim()),
      inline: this.inline,
      autoRead: this.autoRead,
      badge: this.#readChoice("badge", ["unseen", "unread"]),
      hidesBadge: isFalse(this.getAttribute("badge")),
      theme: this.#readChoice("theme", ["light", "dark", "system"]),
      locale: this.#read("locale") || undefined,
      texts: this.#texts ?? this.#read("texts") ?? undefined,
      renderItem: this.#renderItem,
      placement: this.#insertions,
      hidesData: this.#login?.isInDoubt,
    });
  }

  #readChoice<const Choice extends string>(name: string, choices: Choice[]): Choice | undefined {
    const value = this.#read(name) as Choice | null;
    if (!value || choices.includes(value)) return value || undefined;
    warnOnce(`the attribute ${name} is ignored, because it is not one of ${choices.join(", ")}`);
    return undefined;
  }
}

/**
 * Reports whether a value is the text that templates write for false, such as "false" or Python's
 * "False".
 */
function isFalse(value: string | null): boolean {
  return value?.toLowerCase() === "false";
}

/** Parses a JSON array, or keys with spaces between them. */
function parseKeys(text: string | undefined): InboxKeys | undefined {
  if (!text) return undefined;
  try {
    return toCategories(/^[[{]/.test(text) ? JSON.parse(text) : text.split(/\s+/));
  } catch (cause) {
    throw new TypeError(`the attribute keys is invalid: ${(cause as Error).message}`, { cause });
  }
}
