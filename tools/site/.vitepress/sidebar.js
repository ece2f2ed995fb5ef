import { readFileSync } from "node:fs";
import { posix } from "node:path";

/** An entry of an index is a table row or a list item that begins with a link to a page. */
const indexEntry = /^[|-] \[([^\]]+)\]\(([^)#]+\.md)\)(?: \| (.*) \|$)?/gm;

/**
 * Returns the sidebar: the sections in the index of the manual, each with its pages.
 * @param {string} repository
 */
export function readSidebar(repository) {
  return readSections(repository).map((section, i) => ({
    text: section.title,
    collapsed: i > 0,
    items: section.pages.map(toItem),
  }));
}

/**
 * Returns the sections of the manual with their pages. The paths begin at the repository's root.
 * @param {string} repository
 */
export function readSections(repository) {
  const [, ...sections] = readFileSync(repository + "docs/README.md", "utf8").split(/^## /m);
  return sections
    .map((text) => ({ title: text.split("\n")[0], pages: parseEntries(text) }))
    .filter(({ pages }) => pages.length > 0);
}

/** @param {string} section */
function parseEntries(section) {
  return Array.from(section.matchAll(indexEntry), ([, title, target, summary = ""]) => ({
    title,
    summary,
    page: posix.join("docs", target),
  }));
}

/** @param {{title: string, page: string}} entry */
function toItem({ title, page }) {
  return { text: title, link: "/" + page.replace(/README\.md$/, "") };
}
