// The first baseline is a copy of the page. A script that ran before this one may already have
// added a widget, which would count as rendered, so that the first refresh would remove it. This
// file finds out what the backend really sent.

import { navigationTiming } from "./activity.js";
import {
  decodeHTML,
  findAll,
  idOf,
  inertDocument,
  isElement,
  isWebKit,
  matches,
  parseDocument,
  remove,
} from "./dom.js";
import { matchChildren } from "./match.js";

/** @import { Baseline } from "./baseline.js" */

/**
 * Reports whether another script may have changed an element while the document was loading.
 * @param {Element} element
 */
export function mayBeChangedByScripts(element) {
  const scripts = [...document.scripts].filter(({ type }) => /^$|module|javascript/.test(type));
  const own = scripts.findIndex(({ src }) => /\/live\b[^/]*\.js/.test(src));
  const hasRun = scripts.some((script, i) => {
    const isDeferred = script.type === "module" || (script.defer && script.src);
    if (isDeferred) return i < own;
    return element.compareDocumentPosition(script) & Node.DOCUMENT_POSITION_FOLLOWING;
  });
  const hasWidget = findAll(element, ":defined").some(({ localName }) =>
    /^(?!turbo-|gopush-).*-/.test(localName),
  );
  return own < 0 || hasRun || hasWidget;
}

/** Returns this document as the backend sent it, if the browser's cache has it. */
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

/**
 * Removes the additions of scripts from a baseline, with the help of a rendering from just after
 * the page has loaded. Where the page lacks something of that rendering, the data has changed in
 * between, and the baseline stays as it is.
 * @param {Baseline} baseline
 * @param {Element} base
 * @param {Element} rendering
 */
export function estimateOriginal(baseline, base, rendering) {
  const news = [...rendering.childNodes];
  const pairs = matchChildren([...base.childNodes], news, () => false);

  for (const [next, old] of pairs) {
    const live = baseline.liveOf(old);
    if (!live || !isElement(old) || !isElement(next) || old.isEqualNode(next)) continue;

    if (hasOnlyAdditions(old, next)) {
      const original = inertDocument().importNode(next, true);
      base.replaceChild(original, old);
      pairs.set(next, original);
      baseline.relink(original, live);
    } else {
      estimateOriginal(baseline, old, next);
    }
  }

  const paired = new Set(pairs.values());
  if (news.some((node) => isElement(node) && !pairs.has(node))) return;
  for (const old of [...base.childNodes]) {
    if (!paired.has(old) && findAll(old, widgetParts).length > 0 && !matches(old, rowTags))
      remove(old);
  }
}

const rowTags = "li, tr, article";
const widgetParts = "canvas, iframe, [contenteditable], [role=combobox], input:not([name])";

/**
 * Reports whether a copy has all texts and IDs of a rendering, and no further records.
 * @param {Element} copy
 * @param {Element} rendering
 */
function hasOnlyAdditions(copy, rendering) {
  /** @type {(node: Node) => string[]} */
  const listParts = (node) => {
    const progress = node instanceof HTMLProgressElement && String(node.value);
    const own = node.nodeValue?.trim() ?? (progress || idOf(node));
    return [own, ...[...node.childNodes].flatMap(listParts)].filter(Boolean);
  };
  /** @param {Element} root */
  const countRecords = (root) =>
    findAll(root, `${rowTags}, form, [id]`).filter(
      (element) =>
        !element.closest("svg, [role=listbox], [role=combobox], trix-toolbar") &&
        (!idOf(element) || /\d/.test(idOf(element))),
    ).length;

  const wanted = listParts(rendering);
  const found = listParts(copy).reduce((count, part) => count + Number(part === wanted[count]), 0);
  const isOnlyFormatted = matches(copy, "pre, code") && copy.textContent === rendering.textContent;
  return (
    isOnlyFormatted || (found === wanted.length && countRecords(copy) === countRecords(rendering))
  );
}
