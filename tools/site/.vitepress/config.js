// "make docs" builds the manual as a website with this configuration. The pages are the Markdown
// files of the repository, which are written for a git viewer and contain nothing for VitePress.

import { fileURLToPath } from "node:url";
import { defineConfig } from "vitepress";
import { writeLLMsText } from "./llms.js";
import { copyLinkedFiles, renderLikeGitHub, slugify } from "./markdown.js";
import { readSidebar } from "./sidebar.js";

const repository = fileURLToPath(new URL("../../..", import.meta.url));

/**
 * Each page is compiled to a module that imports Vue. The pages are outside this directory, so they
 * would not find its node_modules.
 * @type {import("vitepress").Plugin}
 */
const resolveVue = {
  name: "resolve-vue",
  resolveId(id) {
    return /^vue(\/|$)/.test(id) ? this.resolve(id, fileURLToPath(import.meta.url)) : null;
  },
};

export default defineConfig({
  title: "gopush",
  description: "A push server for chat, notifications, live dashboards and commands to devices",
  head: [["link", { rel: "icon", href: "data:," }]],
  srcDir: repository,
  srcExclude: ["{bin,dist,tools}/**", "**/testdata/**"],
  outDir: repository + "bin/site",
  cacheDir: repository + "bin/site-cache",
  rewrites: (page) => page.replace(/README\.md$/, "index.md"),
  markdown: {
    anchor: { slugify },
    attrs: { disable: true }, // In the manual, {key} is text.
    languageAlias: { haproxy: "nginx" },
    config: renderLikeGitHub,
  },
  themeConfig: {
    nav: [
      { text: "Manual", link: "/docs/" },
      { text: "Changelog", link: "/CHANGELOG" },
    ],
    sidebar: readSidebar(repository),
    outline: [2, 3],
    search: { provider: "local", options: { detailedView: true, miniSearch: { searchOptions: { fuzzy: 0.1 } } } },
  },
  vite: {
    plugins: [resolveVue],
    build: { chunkSizeWarningLimit: 2000 }, // The search index is one chunk, which loads on demand.
  },
  buildEnd(config) {
    copyLinkedFiles(repository, config.outDir);
    writeLLMsText(repository, config);
  },
});
