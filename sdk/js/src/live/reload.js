// A region asks for the page to be loaded again instead of showing elements that may not work.

import {
  findAll,
  idOf,
  ignoredByApp,
  navigationTiming,
  readNote,
  withoutFragment,
  writeNote,
} from "./dom.js";
import { authorOf, findFields, hasUnsentChanges } from "./drafts.js";
import { isTranslated } from "./translation.js";

/** @import { Aim, Guard } from "./aim.js" */

const reloadKey = "gopush-live:reload";
const reloadPeriod = 60_000;
const maxReloadsInPeriod = 2;
/** A reload counts as a page view, so it must not keep the session of an absent user alive. */
const maxAbsence = 600_000;

/** A reload removes a flash message, so the user gets this time to read it. */
const readingTime = 10_000;
/** If a part grows by more pixels while it scrolls, a script has loaded further rows into it. */
const maxGrowth = 200;

/**
 * What a page passes on to its reload. Times are those of Date.now, except for signalAt.
 * @typedef {object} ReloadNote
 * @property {string} url
 * @property {Guard | undefined} guard
 * @property {number[]} reloads - the times of the last reloads
 * @property {number} presentAt - the user's last sign of life
 * @property {number} signalAt - the time in the ID of the last signal
 * @property {[selector: string, left: number, top: number][]} scrolled
 */

/** Reloader decides whether a page may be loaded again, and does that. */
export class Reloader {
  /** The user has clicked or typed in the page, or has scrolled to rows that a reload would drop. */
  isTouched = false;

  /** @type {number[]} */
  #reloads = [];
  #presentAt = Date.now();
  #signalAt = 0;
  #handledSignalAt = 0;
  /** @type {WeakMap<Element, number>} the height of each part when it first scrolled */
  #heights = new WeakMap();
  /** A browser restores fields when the user returns to a page, or reloads it. */
  #mayHaveRestored = navigationTiming()?.type !== "navigate";

  #aim;

  /** @param {Aim} aim */
  constructor(aim) {
    this.#aim = aim;
    /** @type {ReloadNote | undefined} */
    const note = readNote(reloadKey);
    const isReloaded = navigationTiming()?.type === "reload";
    if (note) writeNote(reloadKey, undefined);
    if (note && isReloaded && note.url === withoutFragment(location.href)) this.#resume(note);

    for (const type of ["click", "keydown", "input", "dragend"]) {
      addEventListener(type, (event) => (this.isTouched ||= isUse(event)), true);
    }
    addEventListener("scroll", ({ target }) => this.#noteScrolling(target), true);
    const notePresence = () => (this.#presentAt = Date.now());
    for (const type of ["pointermove", "pointerdown", "keydown", "wheel", "visibilitychange"]) {
      addEventListener(type, notePresence, { capture: true, passive: true });
    }
  }

  /** @param {EventTarget | null} target */
  #noteScrolling(target) {
    const part = target instanceof Element ? target : document.documentElement;
    const height = this.#heights.get(part) ?? part.scrollHeight;
    this.#heights.set(part, height);
    this.isTouched ||= part.scrollHeight > height + maxGrowth;
  }

  /** @param {ReloadNote} note */
  #resume({ guard, reloads, presentAt, signalAt, scrolled }) {
    this.#mayHaveRestored = false;
    this.#reloads = reloads;
    if (guard) this.#aim.restore(guard);
    this.#presentAt = presentAt;
    this.#handledSignalAt = signalAt;

    // Browsers restore only the window's position, and not that of a part that scrolls.
    const restore = () => {
      for (const [selector, left, top] of scrolled) {
        const element = document.querySelector(selector);
        const isAtStart = element?.scrollTop === 0 && element.scrollLeft === 0;
        if (isAtStart) element.scrollTo({ left, top, behavior: "instant" });
      }
    };
    restore();
    addEventListener("load", restore);
  }

  /**
   * Reports whether a signal has arrived before the last reload, so that the page shows its change.
   * @param {number} sentAt
   */
  hasHandled(sentAt) {
    return sentAt <= this.#handledSignalAt;
  }

  /** @param {number} sentAt */
  noteSignal(sentAt) {
    this.#signalAt = Math.max(this.#signalAt, sentAt);
  }

  /** Returns why a reload would disturb the user, or "" if it would not. */
  findObstacle() {
    if (this.isTouched || hasUnsentChanges(document.body)) return "the user has used the page";
    if (this.#mayHaveRestored && findFields(document.body).some(authorOf))
      return "the browser may have restored a draft";
    if (Date.now() - this.#presentAt > maxAbsence) return "the user seems to be absent";
    if (getSelection()?.toString()) return "a text is selected";
    if (isTranslated()) return "the browser has translated the page";
    // The user's clicks inside a frame send this document no events.
    if (document.activeElement instanceof HTMLIFrameElement) return "a frame has the focus";

    const dialogs = findAll(document.body, "dialog[open], [aria-modal=true], :is(:popover-open)");
    if (dialogs.some((dialog) => dialog.getClientRects().length > 0)) return "a dialog is open";

    const media = [...document.querySelectorAll("audio"), ...document.querySelectorAll("video")];
    const isPlaying = media.some((one) => (!one.paused || one.currentTime > 0) && !one.ended);
    return isPlaying ? "media is playing" : "";
  }

  /** The time until the page may be loaded again. */
  get delay() {
    const oldest = this.#reloads.at(-maxReloadsInPeriod) ?? -Infinity;
    const messages = findAll(document.body, `gopush-live ${ignoredByApp}`);
    const hasMessage = this.#reloads.length === 0 && messages.some((one) => one.textContent.trim());
    const untilRead = hasMessage ? readingTime - performance.now() : 0;
    return Math.max(oldest + reloadPeriod - Date.now(), untilRead, 0);
  }

  /** Loads the page again, and reports whether it does. Without a note, reloads would not end. */
  reload() {
    const scrolled = findAll(document.documentElement, "*").filter(
      (element) => element.scrollTop || element.scrollLeft,
    );
    /** @type {ReloadNote} */
    const note = {
      url: withoutFragment(location.href),
      guard: this.#aim.save(),
      reloads: [...this.#reloads, Date.now()].slice(-maxReloadsInPeriod),
      presentAt: this.#presentAt,
      signalAt: Math.max(this.#signalAt, this.#handledSignalAt),
      scrolled: scrolled.map((one) => [buildSelector(one), one.scrollLeft, one.scrollTop]),
    };
    if (!writeNote(reloadKey, note)) return false;

    // Firefox would restore the values that refreshes have written, even into other rows.
    for (const form of document.forms) HTMLFormElement.prototype.reset.call(form);
    // A page without this script may have posted to this one. A reload would repeat that POST, but
    // not after the entry in the history has been replaced.
    history.replaceState(history.state, "", location.href);
    location.reload();
    return true;
  }
}

/**
 * A key with a modifier does not count, because it may only switch to another window.
 * @param {Event} event
 */
const isUse = (event) =>
  event.isTrusted &&
  !(event instanceof KeyboardEvent && (event.altKey || event.ctrlKey || event.metaKey));

/**
 * @param {Element} element
 * @returns {string}
 */
function buildSelector(element) {
  const parent = element.parentElement;
  if (!parent) return ":root";
  if (idOf(element)) return "#" + CSS.escape(idOf(element));
  const index = [...parent.querySelectorAll(":scope > *")].indexOf(element);
  return `${buildSelector(parent)} > :nth-child(${index + 1})`;
}
