// A preview is HTML that a backend pushes for a part that changes quickly, such as a progress bar.

import { findAll, isElement, matches, remove, removeParserDifferences, trustHTML } from "./dom.js";

/**
 * Returns the outermost elements of a preview, without scripts.
 * @param {string} html
 */
export function parsePreview(html) {
  // The parser drops the tags of rows that follow other elements, unless the text begins with a row.
  const rowAt = html.search(/<tr[\s>]/i);
  const hasLooseRow =
    rowAt >= 0 && !/<(table|tbody|thead|tfoot|template)[\s>]/i.test(html.slice(0, rowAt));

  const template = document.createElement("template");
  template.innerHTML = trustHTML(hasLooseRow ? "<tr></tr>" + html : html);
  removeScripts(template.content);

  const parts = [...template.content.childNodes].filter(isElement).slice(hasLooseRow ? 1 : 0);
  parts.forEach(removeParserDifferences);
  return parts;
}

/**
 * Turbo and htmx would give a script the page's nonce, and run it.
 * @param {DocumentFragment} fragment
 */
function removeScripts(fragment) {
  const found = [...fragment.childNodes].flatMap((node) => findAll(node, "script, template"));
  for (const element of found) {
    if (element instanceof HTMLTemplateElement) removeScripts(element.content);
    else if (matches(element, "script")) remove(element);
  }
}
