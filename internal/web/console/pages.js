// Lists that the node sends in pages. Each has a footer whose button adds the next page.

import {empty, h, refill} from "./dom.js";
import {count, many, without} from "./words.js";

const maxLimit = 1000; // the largest page that the console asks for

/**
 * @typedef {object} Page
 * @property {any[]} items
 * @property {any} [next] the argument of fetchPage for the next page; falsy on the last page
 * @property {string[]} [missing] the nodes that did not respond
 * @property {boolean} [isWhole] the page replaces the earlier ones
 * @property {boolean} [isCut] there are more items, but the API has no way to get them
 */

/**
 * Returns the page of a route that has a limit but no cursor. Its next page is the largest limit.
 * @param {any[]} items
 * @param {boolean} hasMore
 * @param {number} limit
 * @param {string[]} [missing]
 * @returns {Page}
 */
export const upToLimit = (items, hasMore, limit, missing) =>
  ({items, missing, isWhole: true, next: hasMore && limit < maxLimit && maxLimit, isCut: hasMore && limit >= maxLimit});

/** A list that grows page by page, and shows each item once. */
export class PagedList {
  foot = h("div", {class: "pager"});
  #shown; // all pages so far, as one Page whose items are a Map
  #request = null; // identifies the request in progress
  #typing;

  /**
   * @param {object} options
   * @param {HTMLElement} options.rows the parent of the rows
   * @param {(item: any) => any} options.row
   * @param {(next?: any) => Promise<Page>} options.fetchPage
   * @param {[string, string]} options.nouns what one item is called, and what several are
   * @param {(item: any, index: number) => any} [options.idOf] not needed for upToLimit
   * @param {() => HTMLElement} [options.none] what a table without items says
   * @param {number} [options.atFirst] how many rows are visible until the user asks for more
   * @param {number} [options.atLeast] how many new items one click should add, unless the node is slow
   */
  constructor(options) {
    Object.assign(this, {idOf: (_, index) => index, atFirst: Infinity, atLeast: 1}, options);
  }

  /** Shows a first page that the caller has fetched, and returns the footer. */
  begin(page) {
    this.#shown = this.#join(null, page);
    this.draw();
    return this.foot;
  }

  /** Fetches and shows the first page. */
  load() { return this.#extend(null); }

  /** Is like load, but waits until the user has stopped typing, and shows a failure in the table. */
  loadSoon() {
    clearTimeout(this.#typing);
    this.#request = {}; // The pages of the old filter are of no use any more.
    this.#typing = setTimeout(() => this.load().catch(error => {
      refill(this.rows, this.#wideRow(empty("Not known", error.message)));
      this.foot.hidden = true;
    }), 250);
  }

  draw() {
    const {items, next, missing, isCut} = this.#shown, [one, several] = this.nouns;
    const visible = [...items.values()].slice(0, this.#hidesRows() ? this.atFirst : Infinity);
    const hasMore = next || visible.length < items.size;
    refill(this.rows, visible.length || !this.none ? visible.map(item => this.row(item)) : this.#wideRow(this.none()));
    refill(this.foot, h("span", {}, isCut && !hasMore ? `Only ${count(visible.length)} ${several} can be listed` : `${many(visible.length, one, several)}${hasMore ? " so far" : ""}`),
      missing.length ? h("span", {class: "warn"}, `· ${without(missing)}`) : null,
      hasMore ? h("span", {class: "end"}, h("button", {type: "button", onclick: () => this.#more()}, `More ${several}`)) : null);
    this.foot.hidden = !hasMore && !missing.length && items.size < 10;
  }

  #hidesRows() { return this.#shown.items.size >= this.atFirst * 1.5; }

  #wideRow(content) { return h("tr", {}, h("td", {colspan: this.rows.parentNode.tHead.rows[0].cells.length}, content)); }

  async #more() {
    if (this.#request) return;
    const hadHiddenRows = this.#hidesRows();
    this.atFirst = Infinity;
    if (hadHiddenRows) this.draw();
    else await this.#extend(this.#shown);
  }

  #join(earlier, page) {
    const items = new Map(page.isWhole ? [] : earlier?.items);
    page.items.forEach((item, index) => items.set(this.idOf(item, index), item));
    return {...page, items, missing: [...new Set([...earlier?.missing ?? [], ...page.missing ?? []])]};
  }

  // A page may be empty, or repeat earlier items, so this can take several requests.
  async #extend(earlier) {
    const request = this.#request = {}, began = Date.now();
    let all = earlier;
    const hasEnough = () => all.items.size - (earlier?.items.size ?? 0) >= (Date.now() - began < 2000 ? this.atLeast : 1);
    try {
      do {
        all = this.#join(all, await this.fetchPage(all?.next));
        if (request !== this.#request) return;
      } while (all.next && !hasEnough());
    } catch (error) {
      if (request === this.#request) throw error;
      return;
    } finally {
      if (request === this.#request) this.#request = null;
    }
    this.#shown = all;
    this.draw();
  }
}
