// These warnings stand in for the callbacks that an app has left out, so that nothing fails in
// silence.

import type { GopushError } from "./error.js";
import type { State } from "./live.js";

/** An ordinary reconnect causes fewer errors: the lost connection, and an outdated token. */
const lastingErrors = 3;

/** The subscriptions of a connection share its errors, so one line reports all of them. */
const loggedInterruptions = new WeakSet<GopushError>();

export function warn(key: string, text: string): void {
  // An error may name the node's URL, which may contain a proxy's password.
  console.warn(`gopush: ${key}: ${text.replace(/:\/\/[^\s/]*@/g, "://***@")}`);
}

export function warnOfError(key: string, { temporary, code, message }: GopushError): void {
  warn(key, `the subscription ${temporary ? "is interrupted" : "has ended"} (${code}): ${message}`);
}

/**
 * Returns a listener of a subscription's states. It warns of the end, and of an interruption that
 * lasts, once for each error code until the subscription is live again.
 */
export function createStateLog(key: string): (state: State) => void {
  const loggedCodes = new Set<string>();
  let lastError: GopushError | undefined;
  let errors = 0;
  return ({ status, error }) => {
    if (status === "live") {
      loggedCodes.clear();
      errors = 0;
    }
    if (!error || error === lastError) return;
    lastError = error;
    errors++;

    const maySoonPass = error.temporary && errors < lastingErrors;
    if (maySoonPass || loggedCodes.has(error.code)) return;
    loggedCodes.add(error.code);
    if (loggedInterruptions.has(error)) return;
    if (error.temporary) loggedInterruptions.add(error);
    warnOfError(key, error);
  };
}
