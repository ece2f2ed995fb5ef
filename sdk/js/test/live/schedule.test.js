// These tests run the schedule of one page in simulated time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Schedule } from "../../src/live/schedule.js";

/**
 * Signals a page in simulated time, and returns the pause before its refresh with the number count.
 * The function respond gets the schedule and the number of each refresh, and returns its outcome.
 */
async function pauseBefore(t, count, spread, respond) {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  t.mock.method(performance, "now", () => Date.now());
  const starts = [];
  const refresh = async () => {
    starts.push(Date.now());
    return respond(schedule, starts.length);
  };
  const schedule = new Schedule(refresh, () => true, 20);

  schedule.request(spread);
  while (starts.length < count && Date.now() < 600_000) {
    t.mock.timers.tick(10);
    await null;
  }
  return starts[count - 1] - starts[count - 2];
}

for (const [name, morphTime, spread, least, most] of [
  ["a quick morph adds no pause", 20, 0, 300, 510],
  ["a slow morph gets a tenth of the page's time", 400, 0, 4000, 4010],
  ["a slow morph also delays a turn in a crowd", 400, 1280, 4000, 4010],
  ["the pause after a morph has a limit", 20_000, 0, 30_000, 30_010],
]) {
  test(name, async (t) => {
    const pause = await pauseBefore(t, 2, 0, (schedule) => {
      schedule.request(spread);
      return { duration: 20, morphTime };
    });
    assert.ok(pause >= least && pause <= most, `the page pauses for ${pause} ms`);
  });
}

test("a page that has left a crowd retries without waiting for a turn", async (t) => {
  t.mock.method(Math, "random", () => 0.5);
  const pause = await pauseBefore(t, 3, 40_960, (schedule, number) => {
    if (number === 1) schedule.request(0);
    return number === 2 ? { retryAfter: 0 } : { duration: 20 };
  });
  assert.ok(pause <= 1000, `the page pauses for ${pause} ms`);
});
