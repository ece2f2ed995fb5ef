// Bundles app.js into the file that the argument names. It is a quick substitute for Metro.

import { readFileSync } from "node:fs";
import { build } from "esbuild";
import removeTypes from "flow-remove-types";

function setup({ onLoad }) {
  // The real index would add all components to the bundle.
  onLoad({ filter: /react-native\/index\.js$/ }, () => ({ contents: `export { default as AppState } from "./Libraries/AppState/AppState"` }));
  onLoad({ filter: /react-native\/.*\.js$/ }, ({ path }) => ({
    contents: removeTypes(readFileSync(path, "utf8"), { all: true }).toString(),
  }));
}

await build({
  entryPoints: ["app.js"],
  outfile: process.argv[2],
  bundle: true,
  conditions: ["react-native"],
  resolveExtensions: [".ios.js", ".js"],
  nodePaths: ["node_modules", "../sdk/node_modules"],
  define: { __DEV__: "false", global: "globalThis" },
  plugins: [{ name: "flow", setup }],
});
