// This ESLint rule forbids cycles among TypeScript files. Unlike the rule of eslint-plugin-import,
// it also counts imports of types, because a reader has to follow those too.

import { existsSync, readFileSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import typescript from "typescript";

/** Returns the files that a file imports with a relative path, and the position of each import. */
function findImports(file, text = readFileSync(file, "utf8")) {
  return typescript
    .preProcessFile(text)
    .importedFiles.filter(({ fileName }) => fileName.startsWith("."))
    .map(({ fileName, pos }) => ({ path: resolve(dirname(file), fileName.replace(/\.js$/, ".ts")), pos }))
    .filter(({ path }) => existsSync(path));
}

/** Returns a chain of imports that leads from one file to another, if there is one. */
function findChain(from, to, visited) {
  if (from === to) return [to];
  if (visited.has(from)) return undefined;
  visited.add(from);
  for (const { path } of findImports(from)) {
    const chain = findChain(path, to, visited);
    if (chain) return [from, ...chain];
  }
  return undefined;
}

export const noCycle = {
  meta: { type: "problem" },
  create: (context) => ({
    Program() {
      const { filename, sourceCode } = context;
      const visited = new Set();
      for (const { path, pos } of findImports(filename, sourceCode.text)) {
        const names = findChain(path, filename, visited)?.map((file) => basename(file));
        if (!names) continue;
        context.report({ loc: sourceCode.getLocFromIndex(pos), message: `This import forms a cycle: ${names.join(", ")}.` });
      }
    },
  }),
};
