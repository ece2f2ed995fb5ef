import { hasInOrder, inertDocument, remove } from "./dom.js";
import { lookSame } from "./identity.js";
import { findSentForm, keepRefusal, mayBeRefused } from "./refusal.js";

/** @import { SentForm } from "./sent.js" */
/** @import { Baseline } from "./baseline.js" */

/**
 * Arrival examines a region that has followed a form. Only the first rendering after it can show
 * whether the backend has refused the form, and whether a GET renders the same page.
 */
export class Arrival {
  #sent;

  /**
   * @param {SentForm} sent
   * @param {boolean} mayBePost - whether the region's URL may be one that only a POST renders
   */
  constructor(sent, mayBePost) {
    this.#sent = sent;
    this.mayBePost = mayBePost;
  }

  /**
   * Reports whether to fetch the first rendering now, before other changes of the data mix with the
   * differences. The URL of a POST is not fetched unasked, unless a GET has just rendered it.
   * @param {Element} element
   * @param {string} url
   */
  needsCheck(element, url) {
    if (this.mayBePost) return this.#sent.from === url;
    const form = findSentForm(element, this.#sent);
    return !!form && mayBeRefused(element, form);
  }

  /**
   * Protects a refused form, and reports whether a rendering is one of the same page.
   * @param {Baseline} baseline
   * @param {Element} rendering
   * @param {boolean} hasDataChanged - whether a signal has arrived since the page was rendered
   */
  accepts(baseline, rendering, hasDataChanged) {
    const hasForm = keepRefusal(baseline, rendering, this.#sent, hasDataChanged);
    if (!this.mayBePost) return true;

    const [shown, fresh] = [this.#withoutForm(baseline.root), this.#withoutForm(rendering)];
    if (lookSame(shown, fresh)) return true;

    // The data can explain other texts and further elements, but hardly a part that is missing.
    const isSameForm = hasForm || !findSentForm(baseline.root, this.#sent);
    return hasDataChanged && isSameForm && hasInOrder(listTags(fresh), listTags(shown));
  }

  /** @param {Element} region */
  #withoutForm(region) {
    const copy = inertDocument().createElement("div");
    copy.append(...region.cloneNode(true).childNodes);
    remove(findSentForm(copy, this.#sent));
    return copy;
  }
}

/** @type {(element: Element) => string[]} */
const listTags = (element) => [...element.querySelectorAll("*")].map(({ tagName }) => tagName);
