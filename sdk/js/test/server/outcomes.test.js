// This test makes the same random calls with and without sharing, and compares their outcomes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { connect, range, setup, startProxy, storedData } from "./support.js";

const callers = 30;
const callsPerCaller = 4;

// Each kind returns the changes to an ordinary call. In a key, * stands for the ID of the run. The
// proxy acts on a call's fault when it first sees the message.
const kinds = {
  ordinary: () => ({}),
  unstored: () => ({ options: { expire: 0 } }),
  urgent: () => ({ options: { priority: "high", tags: { a: "b" } } }),
  duplicate: () => ({ key: "many:*-twice", data: "same", options: { idempotencyKey: '"a"' } }),
  bytes: () => ({ key: "many:*-bytes", data: Uint8Array.of(255, 0) }),
  large: (n) => ({ data: { n, text: "é".repeat(6000) } }),
  tooLarge: () => ({ data: "x".repeat(1 << 20) }),
  deep: () => ({ key: "many:*-deep", data: JSON.parse("[".repeat(1500) + "]".repeat(1500)) }),
  warned: () => ({ key: "own:*#undefined" }),
  cutOff: () => ({ key: "own:" }),
  badKey: () => ({ key: "*\n" }),
  badPriority: () => ({ options: { priority: "urgent" } }),
  badTags: () => ({ options: { tags: { a: 1 } } }),
  badWake: () => ({ options: { expire: 1, wakeAfter: 60 } }),
  badIdempotency: () => ({ options: { expire: 0, idempotencyKey: "a" } }),
  edit: () => ({ options: { edit: "1-0" } }),
  scheduled: (n) => ({ options: { delay: 3600, schedule: `s${n}` } }),
  abortedAtOnce: () => ({ abortsAtOnce: true }),
  abortedLater: () => ({ fault: "abort" }),
  stalled: () => ({ fault: "stall" }),
  lost: () => ({ fault: "lose" }),
};

/** Returns random calls. Half of them are ordinary, and many have the same key. */
function drawCalls(seed, kindNames) {
  let state = BigInt(seed);
  function draw(limit) {
    state = BigInt.asUintN(64, state * 6364136223846793005n + 1442695040888963407n);
    return Number(state >> 33n) % limit;
  }
  return range(callers * callsPerCaller).map((n) => {
    const kind = draw(2) ? "ordinary" : kindNames[draw(kindNames.length)];
    return { kind, key: `many:*-${draw(8)}`, data: { n }, ...kinds[kind](n) };
  });
}

/** Makes the calls, and returns their outcomes, the stored data and the number of requests. */
async function run(t, calls, { node, ...options }) {
  const id = crypto.randomUUID();
  const aborts = calls.map(() => new AbortController());
  const seen = new Set();
  async function injectFaults(_, body) {
    const numbers = JSON.parse(body).messages.map(({ payload }) => payload?.n);
    const fresh = numbers.filter((n) => n !== undefined && !seen.has(n));
    const having = (fault) => fresh.filter((n) => calls[n].fault === fault);
    fresh.forEach((n) => seen.add(n));
    having("abort").forEach((n) => aborts[n].abort());
    if (having("stall").length > 0) await setTimeout(300);
    return having("lose").length > 0 ? "lose" : undefined;
  }
  const proxy = await startProxy(t, injectFaults, node);
  const gopush = connect({ url: proxy.url, ...options });

  const outcomes = [];
  async function call(n) {
    const { key, data, options, abortsAtOnce, fault } = calls[n];
    const signal = abortsAtOnce || fault === "abort" || n % 2 ? aborts[n].signal : undefined;
    const pushing = gopush.push(key.replace("*", id), data, { ...options, signal });
    if (abortsAtOnce) aborts[n].abort();
    outcomes[n] = await pushing.then(
      ({ key, stored, duplicate, warning, schedule }) => {
        return { key: key.replace(id, "*"), stored, duplicate, warning, schedule };
      },
      ({ name, code, status, retryAfter, message }) => {
        const text = message.replaceAll(id, "*").replace(/\d+ bytes free/, "");
        return { name, code, status, retryAfter, text };
      },
    );
  }
  await Promise.all(
    range(callers).map(async (caller) => {
      for (const i of range(callsPerCaller)) await call(caller * callsPerCaller + i);
    }),
  );

  const reader = connect({ url: node.admin });
  const keys = [...range(8), "twice"].map((name) => `many:${id}-${name}`);
  const stored = (await Promise.all(keys.map((key) => storedData(reader, key)))).flat();
  return { outcomes, stored: stored.map((data) => data.n ?? data), requests: proxy.requests };
}

/** Checks that each acknowledged message is stored once, and that no refused one is stored. */
function checkStored(calls, { outcomes, stored }) {
  calls.forEach(({ kind, key }, n) => {
    if (!/-\d$/.test(key)) return;
    const count = stored.filter((other) => other === n).length;
    if (kind === "abortedLater") assert.ok(count <= 1, `call ${n} is stored ${count} times`);
    else assert.equal(count, outcomes[n].stored ? 1 : 0, `the copies of call ${n} (${kind})`);
  });
  const isStored = calls.some(({ kind }, n) => kind === "duplicate" && outcomes[n].stored);
  assert.equal(stored.filter((data) => data === "same").length, isStored ? 1 : 0);
}

/** Returns the outcomes without the differences that sharing may cause. */
function comparable(calls, { outcomes }) {
  const hasLosses = calls.some(({ fault }) => fault === "lose");
  // Concurrent calls have no order, so any one of the duplicates may be the original.
  const duplicates = hasLosses ? "unknown" : outcomes.filter((o) => o.duplicate).length;
  const results = calls.map(({ kind }, n) => {
    const duplicate = hasLosses || kind === "duplicate" ? undefined : outcomes[n].duplicate;
    return { kind, ...outcomes[n], duplicate };
  });
  return { duplicates, results };
}

const [node, fullNode] = setup.nodes;
const allKinds = Object.keys(kinds);
const withoutLosses = allKinds.filter((name) => name !== "lost");

for (const [name, kindNames, options] of [
  ["lost responses", allKinds, { node }],
  ["a key that may only push", withoutLosses, { node, apiKey: setup.pushKey }],
  ["a wrong API key", withoutLosses, { node, apiKey: "wrong" }],
  ["a full store", withoutLosses, { node: fullNode, retryFor: 0 }],
]) {
  test(`sharing changes no outcome with ${name}, seed ${setup.seed}`, async (t) => {
    const calls = drawCalls(setup.seed, kindNames);
    const alone = await run(t, calls, { ...options, share: false });
    const shared = await run(t, calls, options);

    assert.ok(shared.requests.some(({ body }) => JSON.parse(body).messages.length > 1));
    assert.deepEqual(comparable(calls, shared), comparable(calls, alone));
    checkStored(calls, alone);
    checkStored(calls, shared);
    if (options.node === fullNode) assert.deepEqual(shared.stored, []);
  });
}
