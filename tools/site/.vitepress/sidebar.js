import { readFileSync } from "node:fs";
import { posix } from "node:path";

/** An entry of an index is a table row or a list item that begins with a link to a page. */
const indexEntry = /^[|-] \[([^\]]+)\]\(([^)#]+\.md)\)(?: \| (.*) \|$)?/gm;

/**
 * Returns the sidebar: the sections in the index of the manual, each with the pages in its own
 * index.
 * @param {string} repository
 */
export function readSidebar(repository) {
  return readSections(repository).map((section, i) => ({
    ...toItem(section),
    collapsed: i > 0,
    items: section.pages.map(toItem),
  }));
}

/**
 * Returns the sections of the manual with their pages. The paths begin at the repository's root.
 * @param {string} repository
 */
export function readSections(repository) {
  const sections = readIndex(repository, "docs/README.md").filter(({ page }) => page.endsWith("/README.md"));
  return sections.map((section) => ({ ...section, pages: readIndex(repository, section.page) }));
}

/**
 * @param {string} repository
 * @param {string} index
 */
function readIndex(repository, index) {
  const entries = readFileSync(repository + index, "utf8").matchAll(indexEntry);
  return Array.from(entries, ([, title, target, summary = ""]) => ({
    title,
    summary,
    page: posix.join(posix.dirname(index), target),
  }));
}

/** @param {{title: string, page: string}} entry */
function toItem({ title, page }) {
  return { text: title, link: "/" + page.replace(/README\.md$/, "") };
}
