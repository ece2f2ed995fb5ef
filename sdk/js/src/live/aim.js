// A person clicks where a control was a moment ago. If a refresh has put the control of another
// record there, such as the next row's Delete button, the click must not reach it.

import { idOf, isElement, matches } from "./dom.js";
import { textField } from "./fields.js";
import { describeRecord, looksLikeRecord, targetsOf, textsOf } from "./identity.js";

const controls = "a[href], button, input, select, label, summary, [role=button], [onclick]";
/** Nobody can notice a change and aim again within this time. */
const reactionTime = 500;
/** A pointer that moves further than this many pixels has left its place, or has jumped. */
const restRadius = 16;
/** The second tap of a double tap lands within this many pixels. */
const tapRadius = 32;

/**
 * What is under the pointer. The field "action" says on which record the control acts.
 * @typedef {{ control: Element | null, tag: string, action: string, row: Element | null, rowName: string }} Target
 */

/** @typedef {{ aimed: Target, x: number, y: number }} Guard */

/** Aim ignores a click that a change of the page has led to another record. */
export class Aim {
  /** @type {{ x: number, y: number } | undefined} */
  #pointer;
  /** A finger counts as resting where it has tapped, for as long as a second tap may follow. */
  #pointerUntil = Infinity;
  /** @type {Guard & { until: number } | undefined} */
  #guard;
  /** @type {Guard | undefined} */
  #beforeChange;
  #isIgnoring = false;

  constructor() {
    addEventListener("pointermove", (event) => this.#onMove(event), true);
    addEventListener("pointerout", ({ relatedTarget, pointerType }) => {
      if (!relatedTarget && pointerType === "mouse") this.#pointer = undefined;
    });
    addEventListener("pointercancel", () => (this.#pointer = undefined), true); // The user scrolls.
    addEventListener("pointerdown", (event) => this.#onPress(event), true);
    for (const type of ["mousedown", "pointerup", "mouseup", "click"]) {
      addEventListener(type, (event) => this.#onRestOfClick(event), true);
    }
  }

  /** Must be called before the page changes. It returns the function to call after the change. */
  beginChange() {
    const pointer = this.#pointer;
    this.#beforeChange = undefined;
    if (!pointer || performance.now() > this.#pointerUntil) return () => {};

    const before = document.elementFromPoint(pointer.x, pointer.y);
    const isGuarded = this.#guard && performance.now() < this.#guard.until;
    const shown = before && describeTarget(before);
    const aimed = isGuarded ? this.#guard?.aimed : shown;
    const wasAiming = isGuarded || shown?.row || shown?.control;
    if (!aimed || !shown || !wasAiming) return () => {};

    this.#beforeChange = { aimed, ...pointer };
    return () => {
      const after = document.elementFromPoint(pointer.x, pointer.y);
      if (!after || isSameRecord(shown, describeTarget(after))) return;
      this.#guard = { aimed, ...pointer, until: performance.now() + reactionTime };
    };
  }

  /**
   * Returns what the user has aimed at before the last change, in a form that outlasts a reload.
   * @returns {Guard | undefined}
   */
  save() {
    const last = this.#beforeChange;
    return last && { ...last, aimed: { ...last.aimed, control: null, row: null } };
  }

  /** @param {Guard} guard - which the page has saved before its reload */
  restore(guard) {
    this.#guard = { ...guard, until: performance.now() + reactionTime };
  }

  /** @param {PointerEvent} event */
  #onMove({ pointerType, clientX: x, clientY: y }) {
    if (pointerType !== "mouse") return;

    // No mouse reports a move to its own place, but a test does that before each click.
    const isAimedAgain = x === this.#pointer?.x && y === this.#pointer.y;
    const hasLeft = this.#guard && Math.hypot(x - this.#guard.x, y - this.#guard.y) > restRadius;
    if (isAimedAgain || hasLeft) this.#guard = undefined;
    this.#pointer = { x, y };
    this.#pointerUntil = Infinity;
  }

  /** @param {PointerEvent} event */
  #onPress(event) {
    const guard = this.#guard;
    this.#guard = undefined;
    this.#isIgnoring = false;

    const { target, pointerType, button, clientX: x, clientY: y } = event;
    const isTap = pointerType !== "mouse";
    if (isTap) {
      this.#pointer = { x, y };
      this.#pointerUntil = performance.now() + reactionTime;
    }
    if (!guard || button !== 0 || performance.now() > guard.until || !isElement(target)) return;
    if (isTap && Math.hypot(x - guard.x, y - guard.y) > tapRadius) return;

    const isControl = target.closest(controls) || getComputedStyle(target).cursor === "pointer";
    const hit = describeTarget(target);
    const isOfRecord = hit.row || hit.action;
    if (!isControl || matches(target, textField) || !isOfRecord || isSameRecord(guard.aimed, hit))
      return;

    this.#isIgnoring = true;
    event.stopPropagation(); // The window's listeners still learn that the user is active.
  }

  /** @param {Event} event */
  #onRestOfClick(event) {
    const isKey = event.type === "click" && event instanceof UIEvent && event.detail === 0;
    if (!this.#isIgnoring || isKey || !event.isTrusted) return;

    if (event.type === "click") this.#isIgnoring = false;
    event.preventDefault();
    event.stopImmediatePropagation();
  }
}

/**
 * @param {Element} element
 * @returns {Target}
 */
function describeTarget(element) {
  const control = element.closest(controls);
  const actor = matches(control, "a") ? control : (control?.closest("form") ?? control);
  const action = [...(actor ? targetsOf(actor, false) : []), control?.getAttribute("onclick")].join(
    "",
  );

  /** @type {Element | null} */
  let row = element;
  while (row && !looksLikeRecord(row) && !hasRowAsSibling(row)) row = row.parentElement;
  const rowName = row && (idOf(row) || describeRecord(row) || textsOf(row).next().value?.text);
  const tag = control?.localName ?? "";
  return { control, tag, action: action.replace(/^#/, ""), row, rowName: rowName || "" };
}

/**
 * Reports whether an element has a neighbour of its kind with controls, as the cards of a list do.
 * @param {Element} element
 */
function hasRowAsSibling(element) {
  if (!matches(element, "div, section, p, form") || !element.querySelector(controls)) return false;
  return [element.previousElementSibling, element.nextElementSibling].some(
    (other) =>
      other?.localName === element.localName &&
      other.classList[0] === element.classList[0] &&
      other.querySelector(controls),
  );
}

/**
 * A morph can give a control another record, and can replace the control of the same record.
 * @param {Target} a - the earlier target
 * @param {Target} b
 */
function isSameRecord(a, b) {
  const haveActions = a.action !== "" && b.action !== "";
  if (haveActions && a.action !== b.action && a.tag === b.tag) return false;
  if ((a.row && a.row === b.row) || (a.control && a.control === b.control)) return true;

  const isReplaced = !a.row?.isConnected;
  return (
    isReplaced &&
    (a.rowName === b.rowName || (haveActions && a.action === b.action && !idOf(b.row ?? document)))
  );
}
