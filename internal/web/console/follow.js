// Keeps a screen up to date, or says that it is not.

import {$, h, isUsed, refill, released} from "./dom.js";
import {Refusal, Unreachable} from "./api.js";
import {watch} from "./pulse.js";
import {now, when} from "./words.js";

const usualPause = 5000; // ms between two updates

// After a costly update, the screen waits this many times as long as the update took, so that it keeps the node busy for about 1 % of the time.
const costlyPause = 100;
const longestPause = 60_000; // ms; a slow update may only have waited for a missing node

/** Returns the time of a screen's data, with a button that reads it again. */
export function asOf(time, refresh) {
  const onclick = () => {
    getSelection().removeAllRanges(); // A click on a button keeps the selection, which would hold the new data back.
    refresh();
  };
  return h("span", {class: "as-of"}, h("span", {}, `as of ${when(time)}`), h("button", {type: "button", class: "quiet", onclick}, "Refresh"));
}

/**
 * Reads the data of a screen, and then reads it again regularly while the tab is visible, until signal ends.
 * @template Data
 * @param {object} screen
 * @param {(previous?: Data) => Promise<Data>} screen.read
 * @param {() => void} screen.changed draws the screen after an update
 * @param {(data: Data) => boolean} [screen.isCostly] reports whether the node may need much time for read
 * @param {AbortSignal} screen.signal
 * @returns {Promise<{data: Data, readAt: number, isRequested: boolean, update: () => Promise<void>, refresh: () => void}>} always has the
 * newest data. After refresh, that data has isRequested set, and also replaces the lists that the user has paused.
 */
export async function follow({read, changed, isCostly = () => false, signal}) {
  const timedRead = async previous => {
    const began = performance.now(), data = await read(previous);
    return {data, readAt: now(), took: performance.now() - began};
  };
  const live = await timedRead();
  let timer, isDue = false, isReading = false, wasLost = false, wantsRefresh = false;

  const plan = () => { timer = setTimeout(update, Math.max(usualPause, isCostly(live.data) ? Math.min(live.took * costlyPause, longestPause) : 0)); };
  const sayBehind = cause => {
    if (!signal.aborted) refill($("behind"), cause && `This page shows the data of ${when(live.readAt)}, because ${cause}.`);
  };
  const update = async () => {
    if (isReading || signal.aborted) return;
    clearTimeout(timer);
    isDue = document.hidden;
    if (isDue) return;

    isReading = true;
    const isRequested = wantsRefresh;
    wantsRefresh = false;
    try {
      const fresh = await timedRead(live.data);
      await released(); // A click is lost if its button moves between press and release.
      if (signal.aborted) return;
      const isSelected = isUsed($("main"));
      if (!isSelected) {
        Object.assign(live, fresh, {isRequested});
        changed();
      }
      sayBehind(isSelected && "text is selected");
    } catch (error) {
      if (!(error instanceof Refusal || error instanceof Unreachable || signal.aborted)) console.error(error);
      sayBehind(error.message);
    }
    isReading = false;
    if (wantsRefresh) update(); // The read that has just ended began before the user asked.
    else plan();
  };
  const refresh = () => {
    getSelection().removeAllRanges();
    wantsRefresh = true;
    update();
  };

  document.addEventListener("visibilitychange", () => { if (isDue) update(); }, {signal});
  watch(({lost}) => {
    if (wasLost && !lost) update();
    wasLost = lost;
  }, signal);
  signal.addEventListener("abort", () => {
    clearTimeout(timer);
    refill($("behind"));
  });
  plan();
  return Object.assign(live, {update, refresh});
}
