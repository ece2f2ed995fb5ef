// Lists that the node sends in pages. Each has a footer whose button adds the next page.

import {empty, h, reveal, table} from "./dom.js";
import {asOf} from "./follow.js";
import {count, many, now, without} from "./words.js";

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

/** A list that grows page by page, and shows each item once. It holds no elements: its screen draws it. */
export class PagedList {
  #shown; // all pages so far, as one Page whose items are a Map
  #error; // why the first page could not be read
  #isHeld = false; // the list no longer follows changes, because the user reads it
  #isPaused = false; // the list leaves out new items while the user is scrolling through it
  #isOpen = false; // the user has asked for more than atFirst rows
  #request = null; // identifies the request in progress
  #typing;
  #source; // the data from which take has last got a page
  readAt; // when the first page was read

  /**
   * @param {object} options
   * @param {() => void} options.redraw draws the screen again
   * @param {(item: any) => any} options.row
   * @param {(next?: any) => Promise<Page>} options.fetchPage
   * @param {[string, string]} options.nouns what one item is called, and what several are
   * @param {(item: any, index: number) => any} [options.idOf] not needed for upToLimit
   * @param {() => HTMLElement} [options.none] what a table without items says
   * @param {() => boolean} [options.isScrolled] reports whether the user has scrolled into the list
   * @param {number} [options.atFirst] how many rows are visible until the user asks for more
   * @param {number} [options.atLeast] how many new items one click should add, unless the node is slow
   */
  constructor(options) {
    Object.assign(this, {idOf: (_, index) => index, atFirst: Infinity, atLeast: 1}, options);
  }

  /** Takes the first page from the screen's data "source", if that is new. Unless the user has requested it, it must not move rows that the user reads. */
  take(page, source, isRequested) {
    if (source === this.#source) return;
    this.#source = source;
    const fresh = this.#join(null, page), focused = document.activeElement?.closest("[data-id]")?.dataset.id;
    const pushesOutFocus = fresh.next && this.#shown?.items.has(focused) && !fresh.items.has(focused);
    const hasNewItems = this.#shown && [...fresh.items.keys()].some(id => !this.#shown.items.has(id));
    this.#isHeld = !isRequested && Boolean(this.#isHeld || pushesOutFocus);
    this.#isPaused = !isRequested && Boolean(hasNewItems && this.isScrolled?.());
    if (isRequested) this.#request = null;
    if (this.#isHeld || this.#isPaused || this.#request) return;
    this.#shown = fresh;
    this.readAt = now();
  }

  /** Fetches and shows the first page. */
  load() { return this.#extend(null); }

  /** Is like load, but waits until the user has stopped typing, and shows a failure in the table. */
  loadSoon() {
    clearTimeout(this.#typing);
    this.#request = {}; // The pages of the old filter are of no use any more.
    this.#typing = setTimeout(() => this.load().catch(error => {
      this.#error = error;
      this.redraw();
    }), 250);
  }

  rows() {
    return this.#visible().flatMap(([id, item]) => {
      const rows = [this.row(item)].flat().filter(Boolean);
      for (const row of rows) row.dataset.id ??= id;
      return rows;
    });
  }

  /** Returns the list as a table, whose columns are those of the function table. */
  table(columns) {
    const notice = this.#error ? empty("Not known", this.#error.message) : !this.#shown.items.size && this.none?.();
    return table(columns, notice ? h("tr", {}, h("td", {colspan: columns.length}, notice)) : this.rows())[0];
  }

  /** Returns the footer. It has the time of a list that no longer follows changes, unless the screen says that itself. */
  foot({saysTime = true} = {}) {
    const {items, next, missing, isCut} = this.#shown, [one, several] = this.nouns, visible = this.#visible().length;
    const hasMore = next || visible < items.size;
    const hasTime = saysTime && (this.#isHeld || this.#isPaused), isNeeded = hasMore || missing.length || items.size >= 10 || hasTime;
    return h("div", {class: "pager", hidden: Boolean(this.#error) || !isNeeded},
      h("span", {}, isCut && !hasMore ? `Only ${count(visible)} ${several} can be listed` : `${many(visible, one, several)}${hasMore ? " so far" : ""}`),
      missing.length ? h("span", {class: "warn"}, `· ${without(missing)}`) : null,
      hasTime ? [h("span", {class: "warn"}, "· Paused"), asOf(this.readAt, () => this.load())] : null,
      hasMore ? h("span", {class: "end"}, h("button", {type: "button", onclick: e => reveal(e.currentTarget, () => this.#more())}, `More ${several}`)) : null);
  }

  #visible() { return [...this.#shown.items].slice(0, this.#hidesRows() ? this.atFirst : Infinity); }

  #hidesRows() { return !this.#isOpen && this.#shown.items.size >= this.atFirst * 1.5; }

  async #more() {
    if (this.#request) return;
    const hadHiddenRows = this.#hidesRows();
    this.#isOpen = true;
    if (hadHiddenRows) this.redraw();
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
    this.#error = null;
    this.#isHeld = Boolean(earlier);
    this.#isPaused = false;
    if (!earlier) this.readAt = now();
    this.redraw();
  }
}

/**
 * Returns a function for a screen that follows changes. It returns the PagedList with the given
 * name, which keeps its state from one drawing to the next.
 * @param {{data: object, isRequested?: boolean}} live the result of follow
 * @param {() => void} redraw
 * @returns {(name: string, page: Page, options: object) => PagedList} page is the newest first page
 */
export function keptLists(live, redraw) {
  const lists = new Map();
  return (name, page, options) => {
    if (!lists.has(name)) lists.set(name, new PagedList({redraw}));
    const list = Object.assign(lists.get(name), options);
    list.take(page, live.data, live.isRequested);
    return list;
  };
}
