// Bundlers for React Native take this file for the import "gopush".

import { AppState } from "react-native";
import { Client } from "../browser/client.js";
import type { WatchForeground } from "../browser/foreground.js";
import type { Options } from "../browser/options.js";

export * from "../browser/index.js";

const watchApp: WatchForeground = (listener) => {
  // An app that is only "inactive", as behind a dialog of the system, keeps running.
  let wasSuspended = AppState.currentState === "background";
  const subscription = AppState.addEventListener("change", (state) => {
    if (state === "active") listener(wasSuspended);
    if (state !== "inactive") wasSuspended = state === "background";
  });
  return () => subscription.remove();
};

/** Returns a client that reconnects whenever the app returns to the foreground. */
export function connect(options: Options): Client {
  return new Client(options, watchApp);
}
