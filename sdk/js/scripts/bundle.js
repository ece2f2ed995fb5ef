// This script runs after tsc. It bundles the element with Preact in the place of React: as the
// entry "gopush/element", which shares the client with the entry "gopush", and as one
// self-contained file.

import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { build } from "esbuild";

const centrifuge = "node_modules/centrifuge";

/** Returns the text of the comments in a file that begin with a copyright. */
function readCopyrights(file) {
  const comments = readFileSync(file, "utf8").matchAll(/\/\*[\s*]*(Copyright.*?)[\s*]*\*\//gs);
  return [...comments].map(([, text]) => text);
}

/** Returns the name and the licence of the package in a folder. */
function readLicence(folder) {
  const { name, version, license } = JSON.parse(readFileSync(`${folder}/package.json`, "utf8"));
  const file = readdirSync(folder).find((file) => /^licen[cs]e/i.test(file));
  if (!file) throw new Error(`${name} has no licence file`);
  return `${name} ${version} (${license})\n\n${readFileSync(`${folder}/${file}`, "utf8").trim()}`;
}

/** Writes a bundle that ends with the licences of the packages whose code it contains. */
async function bundle(outfile, options) {
  const { outputFiles, metafile } = await build({
    entryPoints: ["src/element/index.ts"],
    alias: { react: "preact/compat" },
    bundle: true,
    target: "es2022",
    metafile: true,
    write: false,
    outfile,
    ...options,
  });
  const folders = Object.entries(metafile.outputs[outfile].inputs)
    .filter(([, { bytesInOutput }]) => bytesInOutput > 0)
    .flatMap(([path]) => path.match(/.*node_modules\/(?:@[^/]+\/)?[^/]+/) ?? []);
  // The build of Centrifuge includes the package "events", and further code with its own notices.
  const hasCentrifuge = folders.includes(centrifuge);
  if (hasCentrifuge) folders.push("node_modules/events");
  const notice = [
    "gopush is licensed under the Apache License 2.0. This file also contains these packages:",
    ...[...new Set(folders)].sort().map(readLicence),
    ...(hasCentrifuge ? readCopyrights(`${centrifuge}/build/index.mjs`) : []),
  ];
  writeFileSync(outfile, `${outputFiles[0].text}/*! ${notice.join("\n\n")}\n*/\n`);
}

for (const [format, folder] of Object.entries({ esm: "dist/element", cjs: "dist/cjs/element" })) {
  // Of the output of tsc, only the types are needed.
  for (const file of readdirSync(folder)) {
    if (file.endsWith(".js")) rmSync(`${folder}/${file}`);
  }
  await bundle(`${folder}/index.js`, { format, external: ["../browser/*"] });
}
await bundle("dist/gopush.js", { format: "esm", minify: true });
