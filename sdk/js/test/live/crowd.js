// This program runs the element's schedule for a crowd of pages in simulated time, against a backend
// that renders one page at a time. TestCrowdLeavesTheBackendTime in internal/protocol/sse passes it a
// scenario with the node's spread for each number of pages, and checks the printed result.

import { readFileSync } from "node:fs";
import { reconnectDelay, Schedule } from "../../src/live/schedule.js";
import { renewalDelay } from "../../src/live/token.js";

const scenario = JSON.parse(readFileSync(0, "utf8"));
const { pages: count, keys, downtime, changesPerSecond, spreads, timePerPage } = scenario;
const renderTime = 20;
const latency = 25;
const stopAt = 100_000;
const lastChangeAt = scenario.seconds * 1000;

let seed = scenario.seed;
Math.random = () => (seed = (seed * 48271) % 2147483647) / 2147483647;

let now = 0;
const timers = new Map(); // by their time
performance.now = () => now;
globalThis.clearTimeout = (timer) => timer && (timer.callback = null);
globalThis.setTimeout = (callback, delay) => {
  const at = now + Math.max(Math.ceil(delay), 1);
  const timer = { callback };
  if (!timers.has(at)) timers.set(at, []);
  timers.get(at).push(timer);
  return timer;
};
const sleep = (delay) => new Promise((resolve) => setTimeout(resolve, delay));

const changes = Array.from({ length: keys }, () => []); // the times of each key's changes
let backendFreeAt = 0;
let longestDelay = 0;
let rightAt = 0;

/** Queues a request at the backend, and returns how long it waits. */
function enqueue() {
  const wait = Math.max(backendFreeAt - now, 0);
  backendFreeAt = now + wait + renderTime;
  return wait;
}

class Page {
  shown = 0;
  isConnected = true;
  schedule = new Schedule(
    () => this.refresh(),
    () => true,
    renderTime + 2 * latency,
  );

  constructor(key) {
    this.key = key;
    this.planRenewal();
  }

  planRenewal() {
    clearTimeout(this.renewal);
    this.renewal = setTimeout(() => this.schedule.request(0), renewalDelay({ lifetime: 600_000 }));
  }

  async refresh() {
    const start = now;
    await sleep(latency);
    await sleep(enqueue());
    const rendered = changes[this.key].length;
    await sleep(renderTime + latency);

    if (rendered > this.shown) {
      longestDelay = Math.max(longestDelay, now - changes[this.key][this.shown]);
      rightAt = now;
    }
    this.shown = rendered;
    this.planRenewal();
    return { duration: now - start };
  }

  async reconnect() {
    this.isConnected = false;
    for (let failures = 1; now < stopAt + downtime; failures++)
      await sleep(reconnectDelay(failures));
    this.isConnected = true;

    // These lines do what Crowd.addReturn does.
    busyUntil = Math.max(busyUntil, now) + timePerPage;
    this.schedule.requestAfterReturn(spreads[Math.floor((busyUntil - now) / timePerPage)]);
    if (this.shown < changes[this.key].length)
      this.schedule.request(spreads[listeners(this.key).length]);
  }
}

let busyUntil = 0;
const byKey = changes.map((_, key) => Array.from({ length: count / keys }, () => new Page(key)));
const listeners = (key) => byKey[key].filter((page) => page.isConnected);
if (downtime) setTimeout(() => byKey.flat().forEach((page) => page.reconnect()), stopAt);

const waits = [];
for (; now <= lastChangeAt + 120_000; now++) {
  if (now <= lastChangeAt && now % (1000 / changesPerSecond) === 0) {
    const key = Math.floor(Math.random() * keys);
    changes[key].push(now);
    const pages = listeners(key);
    setTimeout(
      () => pages.forEach((page) => page.schedule.request(spreads[pages.length])),
      latency,
    );
  }
  if (now % 200 === 0) waits.push(enqueue()); // The app has five other requests in each second.

  for (const timer of timers.get(now) ?? []) {
    timer.callback?.();
    for (let i = 0; i < 4; i++) await null; // This runs the continuations of promises.
  }
  timers.delete(now);
}

// Quiet minutes must not hide a bad one, so the percentile is that of the worst half minute.
let wait = 0;
for (let i = (scenario.warmUpSeconds ?? 0) * 5; i + 150 <= waits.length; i += 25) {
  wait = Math.max(wait, waits.slice(i, i + 150).sort((a, b) => a - b)[142]);
}
const wrong = byKey.flat().filter((page) => page.shown !== changes[page.key].length).length;
console.log(JSON.stringify({ wait, longestDelay, rightAfter: rightAt - lastChangeAt, wrong }));
