import { emit, idOf, readOption } from "./dom.js";
import { hasUnsentChanges } from "./drafts.js";

/** @import { StaleReason } from "./types.js" */

/** @type {StaleReason[]} */
const reasonsByPriority = [
  "stopped",
  "refused",
  "backend",
  "offline",
  "partial",
  "editing",
  "scripts",
];

/** A failure that ends within this time, such as a quick restart, shows no notice. */
const graceTime = 5000;

const staleText = ["This page may be out of date.", "Reload it to see the latest changes."];
const scriptsText = ["New parts of this page may not work yet.", "Reload it to use them."];
const editingText = "Something that you are editing has changed or has been removed.";

const noticeStyles = `
  :host(:not([hidden])) { display: contents; }
  div { position: fixed; inset: auto 1rem 1rem; z-index: 2147483647; pointer-events: none; }
  div:not(:empty) {
    width: fit-content; margin: auto; padding: 0.6em 1em; border-radius: 0.5em;
    font: 14px/1.4 system-ui, sans-serif; color: #422006; background: #fef3c7;
    border: 1px solid #d97706;
  }
  @media print { div { display: none; } }`;

/** Notice tells the user, the app and its developer that a region may be out of date. */
export class Notice {
  /** A reload would repeat a POST. */
  isAfterPost = false;

  #element;
  #box = document.createElement("div");
  /** @type {Map<StaleReason, { isShown: boolean, cause: string, node: Node | undefined }>} */
  #problems = new Map();
  /** @type {Set<string>} */
  #warnings = new Set();

  /** @param {HTMLElement} element */
  constructor(element) {
    this.#element = element;
    this.#box.setAttribute("part", "notice");
    this.#box.setAttribute("role", "status");

    // A content security policy would block a <style> element, but allows this sheet.
    const sheet = new CSSStyleSheet();
    sheet.replaceSync(noticeStyles);
    const root = element.attachShadow({ mode: "open" });
    root.adoptedStyleSheets = [sheet];
    root.append(document.createElement("slot"), this.#box);
  }

  /**
   * @param {StaleReason} reason
   * @param {string} cause - for the browser's console
   * @param {Node} [node] - the part of the page that the cause is about
   */
  report(reason, cause, node) {
    const known = this.#problems.get(reason);
    if (known) {
      if (known.isShown) this.warn(cause, node);
      Object.assign(known, { cause, node });
      return;
    }

    const problem = { isShown: false, cause, node };
    this.#problems.set(reason, problem);
    const show = () => {
      if (this.#problems.get(reason) !== problem) return;
      problem.isShown = true;
      this.warn(problem.cause, problem.node);
      this.#render();
    };
    if (reason === "offline" || reason === "backend") setTimeout(show, graceTime);
    else show();
  }

  /** @param {StaleReason} reason */
  clear(reason) {
    this.#warnings.delete(this.#problems.get(reason)?.cause ?? "");
    if (this.#problems.delete(reason)) this.#render();
  }

  close() {
    removeEventListener("input", this.#onInput);
  }

  reset() {
    this.#problems.clear();
    this.#render();
  }

  /**
   * Prints a warning once.
   * @param {string} text
   * @param {Node} [node] - which the console shows as a link into the page
   */
  warn(text, node) {
    if (this.#warnings.has(text)) return;
    if (this.#warnings.size > 100) this.#warnings.clear();
    this.#warnings.add(text);
    console.warn(
      "%s",
      `<gopush-live id="${idOf(this.#element)}">: ${text}`,
      ...(node ? [node] : []),
    );
  }

  #onInput = () => this.#render();

  /** @param {StaleReason} reason */
  #chooseText(reason) {
    if (reason === "editing") return readOption(this.#element, "editing-notice", "") ?? editingText;

    // A reload would lose what the user has typed.
    const [problem, advice] = reason === "scripts" ? scriptsText : staleText;
    const text =
      this.isAfterPost || hasUnsentChanges(document.body) ? problem : `${problem} ${advice}`;
    return readOption(this.#element, "notice", "") ?? text ?? "";
  }

  #render() {
    const element = this.#element;
    const reason = reasonsByPriority.find((reason) => this.#problems.get(reason)?.isShown) ?? null;
    const text = reason ? this.#chooseText(reason) : "";
    if (this.#box.textContent !== text) this.#box.textContent = text;
    if (reason) addEventListener("input", this.#onInput);
    else removeEventListener("input", this.#onInput);

    if (element.getAttribute("stale") === reason) return;
    if (reason) element.setAttribute("stale", reason);
    else element.removeAttribute("stale");
    emit(element, "gopush-stale", { reason });
  }
}
