import { navigationTiming } from "./activity.js";
import { isWebKit, parseDocument, withoutFragment } from "./dom.js";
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

  get #url() {
    return this.#src || withoutFragment(location.href);
  }

  /** @returns {Promise<Outcome>} */
  async #refresh() {
    // A region that arrives later may be newer than the response.
    const regions = [...this.regions];
    if (!this.#src && this.#activity.isResponseToPost) {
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

      await Promise.all(regions.map((region) => region.prepare()));
      await this.#activity.pointer.opened();
      if (isAbandoned()) return {};
      if (!response.ok) return handleStatus(regions, url, response);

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
 */
function handleStatus(regions, url, response) {
  if (response.type === "opaqueredirect") {
    return stopAll(regions, `${url} responds with a redirect. The user may have signed out.`);
  }
  const { status } = response;
  const cause = `${url} responds with the status ${status}.`;
  const isTemporary = status >= 500 || status === 408 || status === 429;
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

/**
 * Unlike Response.text, this respects encodings other than UTF-8.
 * @param {Response} response
 * @param {ArrayBuffer} body
 */
function decodeHTML(response, body) {
  const charset = /charset="?([\w-]+)/i.exec(response.headers.get("Content-Type") ?? "")?.[1];
  return new TextDecoder(charset ?? document.characterSet).decode(body);
}

/** Returns the HTML of this document as the backend sent it, if the browser's cache has it. */
export async function readOriginalDocument() {
  const timing = navigationTiming();
  // WebKit and service workers may ask the backend instead, which would count as a page view.
  if (!timing || timing.workerStart > 0 || isWebKit()) return undefined;
  try {
    const response = await fetch(timing.name, { cache: "only-if-cached", mode: "same-origin" });
    const body = await response.arrayBuffer();
    const isSameResponse = response.ok && body.byteLength === timing.decodedBodySize;
    return isSameResponse ? parseDocument(decodeHTML(response, body)) : undefined;
  } catch {
    return undefined;
  }
}
