// The node is behind nginx, which speaks HTTP/2 and ends each connection after a few requests.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setDefaultCACertificates } from "node:tls";
import { connect, range, readStream, setup, storedData, uniqueKey } from "./support.js";

setDefaultCACertificates([setup.certificate]);
const gopush = connect({ url: setup.proxy });
const sorted = (numbers) => numbers.toSorted((a, b) => a - b);

/** Calls a function with each number below count, from 16 concurrent callers. */
async function callConcurrently(count, call) {
  const numbers = range(count).values();
  async function caller() {
    for (const n of numbers) await call(n);
  }
  await Promise.all(range(16).map(caller));
}

test("appends that nginx has not processed are repeated", async () => {
  const key = uniqueKey();
  const writer = await gopush.createStream(key);
  await callConcurrently(200, (n) => gopush.appendToStream(key, n));
  await writer.close();
  assert.deepEqual(sorted((await readStream(key)).data), range(200));
});

test("unstored pushes that nginx has not processed are repeated", async () => {
  const client = connect({ url: setup.proxy, share: false });
  await callConcurrently(200, (n) => client.push("k", n, { expire: 0 }));
});

test("shared pushes are stored once", async () => {
  const key = uniqueKey("many:");
  await Promise.all(range(2000).map((n) => gopush.push(key, n)));
  assert.deepEqual(sorted(await storedData(gopush, key)), range(2000));
});
