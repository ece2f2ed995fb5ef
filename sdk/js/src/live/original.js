// The first baseline is a copy of the page. A script that ran before this one may already have
// added a widget, which would count as rendered, so that the first refresh would remove it. For
// pages without the recorder, this file finds out what the backend really sent.

import { Baseline } from "./baseline.js";
import {
  decodeHTML,
  findAll,
  hasInOrder,
  idOf,
  inertDocument,
  isElement,
  isWebKit,
  matches,
  navigationTiming,
  parseDocument,
  remove,
} from "./dom.js";
import { matchChildren } from "./match.js";

/**
 * A response with "Vary: Accept" is cached under the header of the browser's navigations, which a
 * page cannot read. These are the headers of Chromium and Firefox.
 */
const navigationAccepts = [
  "image/jxl,image/avif,image/webp,image/apng,",
  "image/avif,image/webp,image/apng,",
  "",
]
  .map((images) => `text/html,application/xhtml+xml,application/xml;q=0.9,${images}*/*;q=0.8`)
  .flatMap((accept) => [accept + ",application/signed-exchange;v=b3;q=0.7", accept]);

/**
 * Reports whether another script may have changed an element while the document was loading.
 * @param {Element} element
 */
export function mayBeChangedByScripts(element) {
  const scripts = [...document.scripts].filter(({ type }) => /^$|module|javascript/.test(type));
  const own = scripts.findIndex(({ src }) => /\/live\b(?!-recorder)[^/]*\.js/.test(src));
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

  for (const Accept of navigationAccepts) {
    try {
      const options = /** @type {const} */ ({ cache: "only-if-cached", mode: "same-origin" });
      const response = await fetch(timing.name, { ...options, headers: { Accept } });
      const body = await response.arrayBuffer();
      const isSameResponse = response.ok && body.byteLength === timing.decodedBodySize;
      if (isSameResponse) return parseDocument(decodeHTML(response, body));
    } catch {
      // The cache lacks the response.
    }
  }
  return undefined;
}

const rowTags = "li, tr, article";
const widgetParts = "canvas, iframe, [contenteditable], [role=combobox], input:not([name])";

/**
 * Removes the additions of scripts from a baseline, with the help of a rendering from just after
 * the page has loaded. Where the page lacks something of that rendering, the data has changed in
 * between, and the baseline stays as it is.
 *
 * This guess is wrong for an element or an attribute that the backend has removed in between. So
 * the function returns the live elements that it has taken for additions without being sure.
 * @param {Baseline} baseline
 * @param {Element} base
 * @param {Element} rendering
 * @returns {Element[]}
 */
export function estimateOriginal(baseline, base, rendering) {
  const news = [...rendering.childNodes];
  const pairs = matchChildren([...base.childNodes], news);
  const doubtful = [];

  for (const [next, old] of pairs) {
    const live = baseline.liveOf(old);
    if (!isElement(live) || !isElement(old) || !isElement(next) || old.isEqualNode(next)) continue;

    const additions = findOnlyAdditions(live, old, next);
    if (additions) {
      const original = inertDocument().importNode(next, true);
      base.replaceChild(original, old);
      pairs.set(next, original);
      baseline.relink(original, live);
      doubtful.push(...additions.filter(mayBeData));
    } else {
      doubtful.push(...estimateOriginal(baseline, old, next));
    }
  }

  const paired = new Set(pairs.values());
  if (news.some((node) => isElement(node) && !pairs.has(node))) return doubtful;
  for (const old of [...base.childNodes]) {
    const isWidget = findAll(old, widgetParts).length > 0 && !matches(old, rowTags);
    if (!paired.has(old) && isWidget) remove(old);
  }
  return doubtful;
}

/** @type {(addition: Element) => boolean} */
const mayBeData = (addition) =>
  findAll(addition, `${widgetParts}, script`).length === 0 && addition.getClientRects().length > 0;

/**
 * If the copy of an element has all texts and IDs of a rendering, and no further records, this
 * function returns the live elements that the rendering lacks or that are disabled only in the page.
 * @param {Element} live
 * @param {Element} copy
 * @param {Element} rendering
 */
function findOnlyAdditions(live, copy, rendering) {
  if (matches(copy, "pre, code") && copy.textContent === rendering.textContent) return [];

  /** @type {(node: Node) => string[]} */
  const listParts = (node) => {
    const progress = node instanceof HTMLProgressElement && String(node.value);
    const own = node.nodeValue?.trim() ?? (progress || idOf(node));
    return [own, ...[...node.childNodes].flatMap(listParts)].filter(Boolean);
  };
  if (!hasInOrder(listParts(copy), listParts(rendering))) return undefined;

  const trial = new Baseline(live, rendering);
  const additions = findAll(trial.root, "*").flatMap((base) => {
    const element = trial.liveOf(base);
    if (!isElement(element)) return [];
    const isDisabled = element.hasAttribute("disabled") && !base.hasAttribute("disabled");
    return [
      ...trial.foreignChildren(base, element).filter(isElement),
      ...(isDisabled ? [element] : []),
    ];
  });

  /** @param {Element} part */
  const isRecord = (part) =>
    !trial.baseOf(part) &&
    !matches(part, "svg, svg *, [role=listbox], [role=combobox], trix-toolbar") &&
    (idOf(part) ? /\d/.test(idOf(part)) : matches(part, `${rowTags}, form`));
  return additions.some(isRecord) ? undefined : additions;
}
