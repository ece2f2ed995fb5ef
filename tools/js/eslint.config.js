import js from "@eslint/js";
import globals from "globals";
import typescript from "typescript-eslint";
import { noCycle } from "./no-cycle.js";

// "make lint" runs ESLint from the root of the repository, so all paths are relative to it.
export default [
  {
    // These scripts were written before the repository had a linter.
    ignores: [
      "internal/web/console/{api,ask,audit,chart,connections,dom,key,keys,main,overview,pulse,samples,state,timeline,try,words}.js",
      "docs/start/receive/{fetch,websocket}.js",
      "{bin,dist,.deps}/",
      "tools/site/.vitepress/.temp/",
      // These files are generated.
      "sdk/js/dist/",
      "sdk/js/embedded/gopush.js",
      "sdk/python/src/gopush/static/",
      "sdk/js/src/server/openapi.ts",
    ],
  },
  js.configs.recommended,
  ...typescript.configs.recommended.map((config) => ({ ...config, files: ["sdk/**/*.{ts,tsx}", "test/**/*.tsx"] })),
  { files: ["**/*.jsx"], languageOptions: { parser: typescript.parser, parserOptions: { ecmaFeatures: { jsx: true } } } },
  { rules: { eqeqeq: "error", "no-var": "error", "prefer-const": "error" } },
  { files: ["sdk/js/src/browser/*.ts"], plugins: { gopush: { rules: { "no-cycle": noCycle } } }, rules: { "gopush/no-cycle": "error" } },
  { files: ["examples/*/public/**", "internal/web/console/**", "sdk/js/*.js", "sdk/js/embedded/*", "sdk/js/src/live/**"], languageOptions: { globals: { ...globals.browser, ...globals.serviceworker } } },
  { files: ["examples/**", "tools/**", "sdk/js/scripts/**"], ignores: ["examples/*/public/**"], languageOptions: { globals: globals.node } },
  { files: ["test/**", "sdk/js/test/**"], languageOptions: { globals: { ...globals.node, ...globals.browser } } },
];
