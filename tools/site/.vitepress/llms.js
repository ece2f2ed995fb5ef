import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readSections } from "./sidebar.js";

const markdownLink = /\[([^\]]+)\]\([^)]+\)/g;

/**
 * Writes llms.txt, an index of the manual for language models. It links to the Markdown source of
 * each page, so the sources are copied into the built site too.
 * @param {string} repository
 * @param {import("vitepress").SiteConfig} config
 */
export function writeLLMsText(repository, { site, pages, outDir }) {
  const lines = [`# ${site.title}`, "", `> ${site.description}`];
  for (const section of readSections(repository)) {
    lines.push("", `## ${section.title}`, "");
    for (const { title, page, summary } of section.pages) {
      const entry = `- [${title}](${site.base}${page})`;
      lines.push(summary ? `${entry}: ${summary.replace(markdownLink, "$1")}` : entry);
    }
  }
  writeFileSync(join(outDir, "llms.txt"), lines.join("\n") + "\n");
  for (const page of pages) {
    cpSync(join(repository, page), join(outDir, page));
  }
}
