// Tells the user while the page may be out of date. The page needs <p id="notice" role="status">.

import { drawText } from "./draw.js";
import { byID, sleep } from "./page.js";

const offline = "No connection. Trying again…";

/** @type {Map<unknown, string>} the text for each cause */
const notices = new Map();

/**
 * Shows a notice until the same cause sets the text "". Of several notices, the oldest is shown.
 * @param {unknown} cause
 * @param {string} text
 */
export function setNotice(cause, text) {
  if (text) notices.set(cause, text);
  else notices.delete(cause);
  drawText(byID("notice"), notices.values().next().value ?? "");
}

/** @type {Record<string, string>} */
const textsByCode = { closed: "You are offline.", unauthorized: "You are signed out." };

/**
 * Shows a notice whenever a live value, such as `gopush.connection`, has a problem.
 * @param {import("gopush").Live<{error?: import("gopush").GopushError}>} live
 */
export function showProblemsOf(live) {
  live.watch(({ error }) => {
    if (!error) setNotice(live, "");
    else if (error.temporary) setNotice(live, offline);
    else setNotice(live, textsByCode[error.code] ?? "Updates have stopped. Reload the page.");
  });
}

/**
 * Calls `load` until it succeeds, and shows a notice meanwhile. It gives up only after an error
 * whose field `temporary` is false.
 * @template Result
 * @param {(signal: AbortSignal) => Promise<Result>} load
 * @returns {Promise<Result>}
 */
export async function keepTrying(load) {
  for (let pause = 1000; ; pause = Math.min(2 * pause, 10_000)) {
    try {
      const result = await load(AbortSignal.timeout(10_000));
      setNotice(load, "");
      return result;
    } catch (error) {
      const isFinal = Object(error).temporary === false;
      setNotice(load, isFinal ? Object(error).message : offline);
      if (isFinal) throw error;
    }
    await sleep(pause * (0.5 + Math.random())); // A crowd of pages must not return together.
  }
}
