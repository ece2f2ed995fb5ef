// These tests run the schedule of one page in simulated time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Schedule } from "../../src/live/schedule.js";

/** Returns the time between two refreshes of a page that gets a signal during the first one. */
async function pauseAfter(t, morphTime, spread) {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  t.mock.method(performance, "now", () => Date.now());
  const starts = [];
  const refresh = async () => {
    starts.push(Date.now());
    schedule.request(spread);
    return { duration: 20, morphTime };
  };
  const schedule = new Schedule(refresh, () => true, 20);

  schedule.request(0);
  while (starts.length < 2 && Date.now() < 600_000) {
    t.mock.timers.tick(10);
    await null;
  }
  return starts[1] - starts[0];
}

for (const [name, morphTime, spread, least, most] of [
  ["a quick morph adds no pause", 20, 0, 300, 510],
  ["a slow morph gets a tenth of the page's time", 400, 0, 4000, 4010],
  ["a slow morph also delays a turn in a crowd", 400, 1280, 4000, 4010],
  ["the pause after a morph has a limit", 20_000, 0, 30_000, 30_010],
]) {
  test(name, async (t) => {
    const pause = await pauseAfter(t, morphTime, spread);
    assert.ok(pause >= least && pause <= most, `the page pauses for ${pause} ms`);
  });
}

test("a page that has left a crowd retries without waiting for a turn", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  t.mock.method(performance, "now", () => Date.now());
  t.mock.method(Math, "random", () => 0.5);
  const starts = [];
  const refresh = async () => {
    starts.push(Date.now());
    if (starts.length === 1) schedule.request(0);
    return starts.length === 2 ? { retryAfter: 0 } : { duration: 20 };
  };
  const schedule = new Schedule(refresh, () => true, 20);

  schedule.request(40_960);
  while (starts.length < 3 && Date.now() < 600_000) {
    t.mock.timers.tick(10);
    await null;
  }
  const pause = starts[2] - starts[1];
  assert.ok(pause <= 1000, `the page pauses for ${pause} ms`);
});
