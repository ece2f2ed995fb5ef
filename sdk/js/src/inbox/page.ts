// All times in this file are in milliseconds, and come from Date.now(), because performance.now()
// stands still while a device sleeps.

import { toAddress } from "./address.js";

/** For this time after an input, the user counts as present. */
const attentionTime = 60_000;

/** This item of the session storage passes the time of the last input to the next document. */
const activityItem = "gopush active at";

/** A change of the address within this time after a click counts as the result of that click. */
const navigationTime = 10_000;

/** The time between checks of the address. No event reports a router's step in all browsers. */
export const pageInterval = 250;

/** An element `<gopush-live>`. It has no method until its script has loaded. */
type Region = Element & { refresh?(options: { inTurn: boolean }): void };

const findRegions = (): Region[] => [...document.querySelectorAll("gopush-live")];

const toDate = (performanceTime: number) => Date.now() - performance.now() + performanceTime;

/** Page knows which page the window shows, how old its content is, and whether a user looks at it. */
export class Page {
  static #shared?: Page;

  #address = toAddress(location.href);
  /** When the page was requested. It is 0 for a page that may have come from a cache. */
  #openedAt = Date.now();
  #activeAt = 0;
  #clickedAt = 0;
  readonly #refreshedAt = new WeakMap<EventTarget, number>();

  /** Returns the window's only instance. It outlives the bells, which Turbo replaces at each visit. */
  static get(): Page {
    return (Page.#shared ??= new Page());
  }

  private constructor() {
    this.#noteLoad();
    this.#watchUser();
    this.#watchContent();
  }

  /** The page's URL, as `toAddress` returns it. */
  get address(): string {
    this.#checkAddress();
    return this.#address;
  }

  get isAttended(): boolean {
    return !document.hidden && Date.now() - this.#activeAt < attentionTime;
  }

  /** The page shows what has happened before this time. Any region may hold a message's subject. */
  get renderedAt(): number {
    const times = findRegions().map((region) => this.#refreshedAt.get(region) ?? 0);
    return Math.max(this.#openedAt, times.length > 0 ? Math.min(...times) : 0);
  }

  get canRefresh(): boolean {
    const regions = findRegions();
    const isWorking = (region: Region) =>
      region.refresh && !region.matches("[stale]:not([stale=editing])");
    return regions.length > 0 && regions.every(isWorking);
  }

  /** A whole crowd may have got the same notification, so each page waits for its turn. */
  refresh(): void {
    for (const region of findRegions()) region.refresh?.({ inTurn: true });
  }

  #noteLoad(): void {
    const [load] = performance.getEntriesByType("navigation") as PerformanceNavigationTiming[];
    const isThisPage = (url = "") => url.startsWith("http") && toAddress(url) === this.#address;
    if (isThisPage(load?.name)) this.#openedAt = load?.type === "back_forward" ? 0 : toDate(0);

    // A page can reload itself on an unattended desk, but a form can also lead back to its page.
    // Only the input in the previous document distinguishes these cases.
    const isReload = load?.type === "reload" || isThisPage(document.referrer);
    if (!isReload) this.#activeAt = toDate(0);
    withStorage((storage) => (this.#activeAt ||= Number(storage.getItem(activityItem))));
    listen("pagehide", () => {
      withStorage((storage) => storage.setItem(activityItem, String(this.#activeAt)));
    });
  }

  #watchUser(): void {
    // The event "scroll" is missing here, because scripts cause it too.
    for (const type of [
      "pointermove",
      "pointerdown",
      "keydown",
      "wheel",
      "click",
      "visibilitychange",
    ]) {
      listen(type, ({ isTrusted }) => {
        // A page also becomes hidden when it reloads itself.
        if (isTrusted && !document.hidden) this.#activeAt = Date.now();
      });
    }
    listen("click", () => {
      this.#checkAddress();
      this.#clickedAt = Date.now();
    });
  }

  #watchContent(): void {
    setInterval(() => this.#checkAddress(), pageInterval);

    // For the Back button, Turbo and htmx restore an old copy of the page. The browser also sends
    // this event for a link to a fragment, but then without a state.
    listen<PopStateEvent>("popstate", ({ state }) => {
      if (this.#checkAddress() && state) this.#openedAt = 0;
    });

    // Turbo can also load the same address again.
    let visitedAt = 0;
    listen<CustomEvent>("turbo:visit", ({ detail }) => {
      visitedAt = detail.action === "restore" ? 0 : Date.now();
    });
    listen("turbo:load", () => {
      this.#checkAddress();
      this.#openedAt = visitedAt || this.#openedAt;
    });

    listen<CustomEvent>("gopush-refresh", ({ target, detail }) => {
      this.#refreshedAt.set(target!, toDate(detail.requestedAt));
    });
  }

  /** Notices that a script has opened another page, and reports whether that has happened. */
  #checkAddress(): boolean {
    const address = toAddress(location.href);
    if (address === this.#address) return false;

    const now = Date.now();
    this.#address = address;
    this.#openedAt = now - this.#clickedAt < navigationTime ? this.#clickedAt : now - pageInterval;
    return true;
  }
}

function listen<E extends Event>(type: string, listener: (event: E) => void): void {
  window.addEventListener(type, listener as EventListener, { capture: true, passive: true });
}

function withStorage(use: (storage: Storage) => void): void {
  try {
    use(sessionStorage);
  } catch {
    // The storage is denied or full, so a reloaded page waits for the user's next input.
  }
}
