// Bundles the app of ../native with Metro, into the file that the argument names.

import { cpSync } from "node:fs";
import { getDefaultConfig, mergeConfig } from "@react-native/metro-config";
import Metro from "metro";

// The copy finds the modules of this project.
const app = "node_modules/app/";
for (const name of ["app.js", "globals.js"]) cpSync(`../native/${name}`, app + name);

const config = mergeConfig(getDefaultConfig(process.cwd()), {
  cacheStores: [],
  maxWorkers: 1,
  reporter: { update() {} },
  resolver: { useWatchman: false },
  watchFolders: [process.cwd()],
  // The complete start of React Native needs a phone, so the app installs only the globals.
  serializer: { getModulesRunBeforeMainModule: () => [] },
});
await Metro.runBuild(config, { entry: `${app}app.js`, out: process.argv[2], platform: "ios", dev: false, minify: false });
