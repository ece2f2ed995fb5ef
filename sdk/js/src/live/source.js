import { navigationTiming } from "./activity.js";
import { decodeHTML, parseDocument, withoutFragment } from "./dom.js";
import { haveAssetsChanged } from "./libraries.js";
import { readRetryAfter, Schedule } from "./schedule.js";

/** @import { Activity } from "./activity.js" */
/** @import { Region } from "./region.js" */
/** @import { Outcome } from "./schedule.js" */

const maxResponseTime = 30_000;

/** Source fetches one URL for all regions that it renders. */
export class Source {
  /** @type {Set<Region>} */
  regions = new Set();

  #src;
  #activity;
  #errors = 0;
  #title = document.title;

  /**
   * @param {string} src - is empty for the page's own URL, which can change
   * @param {Activity} activity
   */
  constructor(src, activity) {
    this.#src = src;
    this.#activity = activity;

    const timing = navigationTiming();
    const isLoadedPage = !src && timing?.name === location.href;
    const usualDuration = isLoadedPage ? timing.responseEnd - timing.requestStart : 0;
    this.schedule = new Schedule(
      () => this.#refresh(),
      () => this.regions.size > 0 && !document.hidden && !activity.requests.isClosed,
      usualDuration > 0 ? usualDuration : Infinity,
    );
  }

  get canRefresh() {
    return this.#src !== "" || !this.#activity.isResponseToPost;
  }

  get #url() {
    return this.#src || withoutFragment(location.href);
  }

  /** @returns {Promise<Outcome>} */
  async #refresh() {
    // A region that arrives later may be newer than the response.
    const regions = [...this.regions];
    if (!this.canRefresh) {
      return stopAll(
        regions,
        'A POST has rendered this page. Redirect after it, or set the attribute "src".',
      );
    }

    const url = this.#url;
    const requestedAt = performance.now();
    const controller = new AbortController();
    const { signal } = controller;
    const timeout = setTimeout(() => controller.abort(), maxResponseTime);
    let isDisturbing = false;
    const giveWay = () => {
      isDisturbing = true;
      controller.abort();
    };
    this.#activity.requests.addEventListener("close", giveWay, { signal });
    const isAbandoned = () => isDisturbing || url !== this.#url;

    try {
      // The cache keeps the page as it was loaded. Following a redirect would have side effects,
      // and one to another site's sign-in would look like a failure of the network.
      const headers = { "Gopush-Refresh": "1", Accept: "text/html, application/xhtml+xml" };
      const response = await fetch(url, { headers, signal, cache: "no-store", redirect: "manual" });
      const html = decodeHTML(response, await response.arrayBuffer());
      const duration = performance.now() - requestedAt;

      await Promise.all(regions.map((region) => region.prepared));
      await this.#activity.pointer.opened();
      if (isAbandoned()) return {};
      if (!response.ok) return handleStatus(regions, url, response, ++this.#errors);

      this.#errors = 0;
      this.#apply(regions, parseDocument(html), requestedAt);
      return { duration };
    } catch (error) {
      if (isAbandoned()) return {};
      const cause = signal.aborted ? "the backend does not respond" : error;
      return failAll(regions, `The refresh from ${url} has failed: ${cause}`, 0);
    } finally {
      clearTimeout(timeout);
      controller.abort();
    }
  }

  /**
   * @param {Region[]} regions
   * @param {Document} rendering
   * @param {number} requestedAt
   */
  #apply(regions, rendering, requestedAt) {
    if (!this.#src && haveAssetsChanged(rendering)) {
      return void stopAll(regions, "The assets with data-turbo-track have changed.");
    }

    for (const region of regions) region.apply(rendering, this.#url, requestedAt);

    const isUsed = regions.some((region) => this.regions.has(region));
    if (isUsed && !this.#src && rendering.title && rendering.title !== this.#title) {
      this.#title = rendering.title;
      document.title = rendering.title;
    }
  }
}

/**
 * @param {Region[]} regions
 * @param {string} url
 * @param {Response} response
 * @param {number} errors - how many responses in a row were errors
 */
function handleStatus(regions, url, response, errors) {
  if (response.type === "opaqueredirect") {
    return stopAll(regions, `${url} responds with a redirect. The user may have signed out.`);
  }
  const { status } = response;
  const cause = `${url} responds with the status ${status}.`;
  // While a deploy replaces the app, proxies such as Traefik respond with a plain 404.
  const isPlain = response.headers.get("Content-Type")?.startsWith("text/plain");
  const mayBeDeploy = status === 404 && isPlain && errors < 8;
  const isTemporary = mayBeDeploy || status >= 500 || status === 408 || status === 429;
  return isTemporary ? failAll(regions, cause, readRetryAfter(response)) : stopAll(regions, cause);
}

/** @type {(regions: Region[], cause: string) => Outcome} */
function stopAll(regions, cause) {
  for (const region of regions) region.stop(cause);
  return { duration: 0 };
}

/** @type {(regions: Region[], cause: string, retryAfter: number) => Outcome} */
function failAll(regions, cause, retryAfter) {
  for (const region of regions) region.onBackendFailure(cause);
  return { retryAfter };
}
