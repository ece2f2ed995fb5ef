import { toAddress } from "./address.js";
import { listen } from "./window.js";

/** Reports whether a response may be older than its request. A revalidation transfers headers. */
export function isCached(entry: PerformanceResourceTiming & { deliveryType?: string }): boolean {
  return entry.transferSize === 0 || entry.deliveryType === "navigational-prefetch";
}

/** Visits finds out when Turbo or htmx has requested the page that it shows. */
export class Visits {
  /** During a visit, Turbo may show an old copy as a preview. */
  isPending = false;

  readonly #onShow: (requestedAt: number) => void;
  /** The addresses whose last response came from a cache. */
  readonly #cached = new Set<string>();
  readonly #observer = new PerformanceObserver((list) => this.#noteResponses(list.getEntries()));

  /** `onShow` gets a time from Date.now(), or 0 for an error page or a page of unknown age. */
  constructor(onShow: (requestedAt: number) => void) {
    this.#onShow = onShow;
    this.#observer.observe({ type: "resource" });
    this.#watchTurbo();
    this.#watchHtmx();
  }

  #watchTurbo(): void {
    let prefetchedAt = 0;
    let request:
      { at: number; prefetchedAt: number; detail: { fetchRequest?: object } } | undefined;

    listen<CustomEvent>("turbo:before-fetch-request", ({ detail }) => {
      const { headers } = detail.fetchOptions;
      if (headers["X-Sec-Purpose"] === "prefetch") prefetchedAt = Date.now();
      else if (!this.isPending || !headers["Turbo-Frame"])
        request = { at: Date.now(), prefetchedAt, detail };
    });
    listen<CustomEvent>("turbo:before-fetch-response", ({ detail }) => {
      if (!detail.fetchResponse.succeeded) request = undefined;
    });
    listen<CustomEvent>("turbo:visit", ({ detail }) => {
      this.isPending = true;
      if (detail.action === "restore") request = undefined;
    });
    listen("turbo:load", () => {
      // Turbo adds "fetchRequest" to the request's event if it uses the prefetched response.
      if (this.isPending)
        this.#show(request?.detail.fetchRequest ? request.prefetchedAt : request?.at);
      this.isPending = false;
      request = undefined;
    });
  }

  #watchHtmx(): void {
    const sentAt = new WeakMap<object, number>();
    const noteSwap = (request: object, url: string, status: number) => {
      if (url && toAddress(url) === toAddress(location.href))
        this.#show(status === 200 ? sentAt.get(request) : 0);
    };

    // These are the events of htmx 2.
    listen<CustomEvent>(
      "htmx:beforeSend",
      ({ detail: { xhr } }) => xhr && sentAt.set(xhr, Date.now()),
    );
    listen<CustomEvent>("htmx:afterSwap", ({ detail }) => {
      if (detail?.boosted) noteSwap(detail.xhr, detail.xhr.responseURL, detail.xhr.status);
    });

    // These are the events of htmx 4.
    listen<CustomEvent>("htmx:before:request", ({ detail }) => sentAt.set(detail.ctx, Date.now()));
    listen<CustomEvent>("htmx:after:swap", ({ detail: { ctx } }) => {
      if (ctx.request?.headers?.["HX-Boosted"])
        noteSwap(ctx, ctx.response?.raw?.url, ctx.response?.status);
    });
  }

  #show(requestedAt = 0): void {
    this.#noteResponses(this.#observer.takeRecords());
    this.#onShow(this.#cached.has(toAddress(location.href)) ? 0 : requestedAt);
  }

  #noteResponses(entries: PerformanceEntryList): void {
    for (const entry of entries as PerformanceResourceTiming[]) {
      if (!entry.name.startsWith(`${location.origin}/`)) continue;
      if (isCached(entry)) this.#cached.add(toAddress(entry.name));
      else this.#cached.delete(toAddress(entry.name));
    }
  }
}
