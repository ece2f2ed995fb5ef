// Tells the time on the backend's clock, because a phone's own clock can be wrong by minutes.

import { sleep } from "./page.js";

/** The milliseconds by which the result may be too late before it is measured again. */
const tolerance = 500;
const longestPause = 5 * 60_000;

/**
 * Returns a function that returns the time that has passed on each of the device's two clocks. The
 * first one jumps when somebody sets it, and the second one may stop while the device sleeps.
 */
function startStopwatch() {
  const wall = Date.now();
  const steady = performance.now();
  return () => [Date.now() - wall, performance.now() - steady];
}

/**
 * Returns a function that returns the backend's time in milliseconds, or Infinity while that is not
 * known. The result may be too late, but never too early, so nothing looks newer than it is.
 * @param {() => Promise<number>} fetchTime
 */
export function followClock(fetchTime) {
  let now = () => Infinity;

  async function keepMeasuring() {
    for (let misses = 0; ;) {
      // The backend reads its clock after this moment, however long the request takes.
      const elapsed = startStopwatch();
      const time = await fetchTime().catch(() => undefined);
      if (time) now = () => time + Math.max(...elapsed());

      const took = Math.max(...elapsed());
      misses = time && took < tolerance ? 0 : misses + 1;
      const pause = misses ? Math.min(1000 * 2 ** misses, longestPause) : longestPause;
      for (let isDue = false; !isDue;) {
        await sleep(1000);
        const [wall, steady] = elapsed();
        const hasJumped = Math.abs(wall - steady) > tolerance;
        isDue = hasJumped || steady > took + pause;
      }
    }
  }
  keepMeasuring();
  return () => now();
}
