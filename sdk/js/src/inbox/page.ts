// All times in this file are in milliseconds, and come from Date.now(), because performance.now()
// stands still while a device sleeps.

import { toAddress } from "./address.js";
import { isCached, Visits } from "./visits.js";
import { listen, tryStorage } from "./window.js";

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

const withoutQuery = (address: string) => address.replace(/\?[^#]*/g, "");

/** Page knows which page the window shows, how old its content is, and whether a user looks at it. */
export class Page {
  static #shared?: Page;

  #address = toAddress(location.href);
  /** When the page was requested. It is 0 for a page that may have come from a cache. */
  #openedAt = 0;
  #activeAt = 0;
  #clickedAt = 0;
  /** The address of the link that the last click has hit. */
  #clickedLink?: string;
  #refreshedAt = new WeakMap<EventTarget, number>();
  readonly #pastAddresses = new Set<string>();
  readonly #visits = new Visits((requestedAt) => {
    this.#checkAddress();
    this.#openedAt = requestedAt;
  });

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
    if (load && load.type !== "back_forward" && !isCached(load)) this.#openedAt = toDate(0);

    // A script can load a page on an unattended desk. Only the input in the previous document
    // distinguishes that from a link or a form, but another site does not pass its input on.
    const referrer = document.referrer.startsWith("http") ? toAddress(document.referrer) : "";
    // A form, such as that of a sign-in, often redirects to its own address.
    const isReload =
      load?.type === "reload" || (referrer === this.#address && !load?.redirectCount);
    const isForeign = document.referrer && !document.referrer.startsWith(`${location.origin}/`);
    const stored = tryStorage(() => sessionStorage.getItem(activityItem));
    this.#activeAt = isReload || (stored && !isForeign) ? Number(stored ?? 0) : toDate(0);
    listen("pagehide", () => {
      tryStorage(() => sessionStorage.setItem(activityItem, String(this.#activeAt)));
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
    listen("click", (event) => {
      this.#checkAddress();
      this.#clickedAt = Date.now();
      const link = event.composedPath().find((target) => target instanceof HTMLAnchorElement);
      this.#clickedLink = link?.origin === location.origin ? toAddress(link.href) : undefined;
    });
  }

  #watchContent(): void {
    setInterval(() => this.#checkAddress(), pageInterval);

    // For the Back button, Turbo and htmx restore an old copy of the page. The browser also sends
    // this event for a link to a fragment, but then without a state.
    listen<PopStateEvent>("popstate", ({ state }) => {
      if (this.#checkAddress() && state) this.#openedAt = 0;
    });

    listen<CustomEvent>("gopush-refresh", ({ target, detail }) => {
      this.#checkAddress();
      // A stale region may have withheld the change.
      if ((target as Region).hasAttribute("stale")) return;
      this.#refreshedAt.set(target!, toDate(detail.requestedAt));
    });
  }

  /** Notices that a script has opened another page, and reports whether that has happened. */
  #checkAddress(): boolean {
    const address = toAddress(location.href);
    if (address === this.#address) return false;

    this.#openedAt = this.#estimateOpening(address);
    this.#pastAddresses.add(this.#address);
    this.#address = address;
    this.#clickedLink = undefined;
    this.#refreshedAt = new WeakMap();
    return true;
  }

  /** A dialog also changes the address, but the page behind it stays as old as it was. */
  #estimateOpening(address: string): number {
    if (this.#visits.isPending) return 0;

    const followsClick = Date.now() - this.#clickedAt < navigationTime;
    const followsLink = followsClick && this.#clickedLink === address;
    const isSamePath = withoutQuery(address) === withoutQuery(this.#address);
    if (this.#pastAddresses.has(address) && (isSamePath || !followsLink)) return 0;
    if (isSamePath && !followsLink) return this.#openedAt;
    return followsClick ? this.#clickedAt : Date.now() - pageInterval;
  }
}
