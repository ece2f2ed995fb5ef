import { idOf, matches } from "./dom.js";
import { looksLikeRecord, mayBeDifferentRecords } from "./identity.js";
import { groupElements } from "./match.js";

/** Moves finds the elements that keep their ID while they move to another parent. */
export class Moves {
  #base;
  #next;
  /** @type {Map<string, Element[]>[] | undefined} both renderings by ID, made at the first use */
  #indexes;
  /** @type {Map<Element, Element | undefined>} */
  #found = new Map();

  /**
   * @param {Element} base
   * @param {Element} next
   */
  constructor(base, next) {
    this.#base = base;
    this.#next = next;
  }

  /**
   * Returns the base that has the ID of a node, if it may move to where the rendering has that ID.
   * @param {Node} node
   */
  baseOf(node) {
    const [old, next] = [0, 1].map((side) => this.#findUnique(side, node));
    if (!old || !next) return undefined;

    // The answer must not change when the morph has moved the base.
    if (!this.#found.has(next)) this.#found.set(next, this.#mayMove(old, next) ? old : undefined);
    return this.#found.get(next);
  }

  /**
   * @param {number} side - 0 for the baseline, and 1 for the new rendering
   * @param {Node} node
   */
  #findUnique(side, node) {
    if (!idOf(node)) return undefined;
    this.#indexes ??= [this.#base, this.#next].map((root) =>
      groupElements(root.querySelectorAll("[id]"), idOf),
    );
    const key = `${/** @type {Element} */ (node).localName} ${idOf(node)}`;
    const [found, twin] = this.#indexes[side]?.get(key) ?? [];
    return twin ? undefined : found;
  }

  /**
   * @param {Element} old
   * @param {Element} next
   */
  #mayMove(old, next) {
    const [from, to] = [findOwner(old, this.#base), findOwner(next, this.#next)];
    // An ID such as "tab-1" can occur in each record, and must not leave a removed one.
    if (looksLikeRecord(old)) return !from || !idOf(from) || !!this.#findUnique(1, from);

    // Any other element stays in its record, and the numbered field of a formset in its position.
    const isSameOwner = from && to ? idOf(from) && idOf(from) === idOf(to) : from === to;
    if (!isSameOwner || (/\d/.test(idOf(old)) && !matches(old, "form"))) return false;
    return !mayBeDifferentRecords(old.closest("form") ?? old, next.closest("form") ?? next);
  }
}

/**
 * Returns the closest record around an element.
 * @param {Element} element
 * @param {Element} root
 */
function findOwner(element, root) {
  let owner = element.parentElement;
  while (owner && owner !== root && !looksLikeRecord(owner)) owner = owner.parentElement;
  return owner === root ? null : owner;
}
