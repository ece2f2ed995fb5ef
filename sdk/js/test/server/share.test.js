import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import { test } from "node:test";
import { promisify } from "node:util";
import { connect, node, range, refuse, setup } from "./support.js";
import { startProxy, storedData, uniqueKey } from "./support.js";

const tick = () => new Promise(setImmediate);

/**
 * Replaces the global fetch and the clocks. It returns the list of requests, each with its keys and
 * a function that acknowledges them.
 */
function holdRequests(t, describe = () => ({})) {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  t.mock.method(performance, "now", () => Date.now());
  const requests = [];
  t.mock.method(globalThis, "fetch", (url, { body, signal }) => {
    const keys = body ? JSON.parse(body).messages.map(({ key }) => key) : [url.split("/").at(-1)];
    const { promise, resolve, reject } = Promise.withResolvers();
    const acknowledge = () => resolve(Response.json({ results: keys.map((key) => ({ key })) }));
    signal.onabort = () => reject(signal.reason);
    requests.push({ keys, signal, acknowledge, respond: resolve, ...describe() });
    return promise;
  });
  return requests;
}

/** Returns the keys of each request that has been sent by the end of this tick. */
async function keysOf(requests) {
  await tick();
  return requests.map(({ keys }) => keys.join(""));
}

/** Starts a push to each key of a list, or to each letter of a string. */
function pushEach(gopush, keys, options) {
  return [...keys].map((key) => gopush.push(key, 1, options));
}

test("concurrent pushes share requests that are too small to be bulk work", async (t) => {
  const { url, requests } = await startProxy(t);
  const [gopush, keys] = [connect({ url }), range(200).map(() => uniqueKey())];
  const results = await Promise.all(keys.map((key, i) => gopush.push(key, i)));
  assert.deepEqual(
    results.map(({ key }) => key),
    keys,
  );
  const sizes = requests.map(({ body }) => JSON.parse(body).messages.length);
  assert.deepEqual(sizes.sort(), [11, 63, 63, 63]);
});

test("the largest shared request is below the default limit of nginx", async (t) => {
  const { url, requests } = await startProxy(t);
  const gopush = connect({ url });
  await Promise.all(range(63).map(() => gopush.push("k", "語".repeat(5000))));
  assert.equal(requests.length, 1);
  assert.ok(Buffer.byteLength(requests[0].body) < 1 << 20);
});

test("a lone call leaves at once, and others when requests end or after 2 ms", async (t) => {
  const [requests, gopush] = [holdRequests(t), connect()];
  pushEach(gopush, "a");
  assert.deepEqual(await keysOf(requests), ["a"]);
  pushEach(gopush, "b");
  await tick();
  pushEach(gopush, "c");
  assert.deepEqual(await keysOf(requests), ["a"]);

  requests[0].acknowledge();
  while (requests.length < 2) await tick();
  pushEach(gopush, "de");
  assert.deepEqual(await keysOf(requests), ["a", "bc"]);
  t.mock.timers.tick(2);
  assert.deepEqual(await keysOf(requests), ["a", "bc", "de"]);
});

for (const [name, options, want] of [
  ["share: false", { share: false }, ["a", "b"]],
  ["a short timeout", { timeout: 9 }, ["a", "b"]],
  ["the default timeout", { timeout: undefined }, ["ab"]],
  ["the app's own fetch", { fetch: (...request) => fetch(...request) }, ["a", "b"]],
  ["that fetch and share: true", { fetch: (...r) => fetch(...r), share: true }, ["ab"]],
]) {
  test(`with ${name}, the requests are ${want}`, async (t) => {
    const requests = holdRequests(t);
    pushEach(connect(options), "ab");
    assert.deepEqual(await keysOf(requests), want);
  });
}

for (const [name, call] of Object.entries({
  "a large message": (gopush) => gopush.push("c", "x".repeat(6 << 10)),
  "an edit": (gopush) => gopush.push("c", 1, { edit: "1-0" }),
  "a push with delay": (gopush) => gopush.push("c", 1, { delay: 1 }),
  "a push with at": (gopush) => gopush.push("c", 1, { at: new Date() }),
  "a batch": (gopush) => gopush.pushBatch([{ key: "c", data: 1 }]),
  keyInfo: (gopush) => gopush.keyInfo("c"),
})) {
  test(`${name} goes alone, after the gathered pushes`, async (t) => {
    const [requests, gopush] = [holdRequests(t), connect()];
    pushEach(gopush, "ab");
    call(gopush);
    assert.deepEqual(await keysOf(requests), ["ab", "c"]);
  });
}

test("a push does not overtake an earlier burst that waits for its turn", async (t) => {
  const [requests, gopush, keys] = [holdRequests(t), connect(), range(3001).map(String)];
  pushEach(gopush, keys.slice(0, -1));
  await tick();
  pushEach(gopush, keys.slice(-1));
  t.mock.timers.tick(2);
  await tick();
  assert.equal(requests.length, 32);

  while (requests.flatMap((request) => request.keys).length < keys.length) {
    requests.forEach(({ acknowledge }) => acknowledge());
    await tick();
  }
  assert.deepEqual(
    requests.flatMap((request) => request.keys),
    keys,
  );
});

test("unstored messages share only with each other, and overtake none of their key", async (t) => {
  const [requests, gopush] = [holdRequests(t), connect()];
  for (const key of "aBcDAb") {
    gopush.push(key.toLowerCase(), 1, key === key.toUpperCase() ? { expire: 0 } : {});
  }
  await tick();
  t.mock.timers.tick(2);
  assert.deepEqual(await keysOf(requests), ["ac", "bd", "a", "b"]);
});

test("while a request is slow, calls go alone unless many are in progress", async (t) => {
  const [requests, gopush] = [holdRequests(t), connect()];
  pushEach(gopush, "s");
  await tick();
  t.mock.timers.tick(250);
  const calls = pushEach(gopush, "a".repeat(35));
  t.mock.timers.tick(2);
  await tick();
  requests.slice(1).forEach(({ acknowledge }) => acknowledge());
  await Promise.all(calls.slice(0, 31));
  assert.deepEqual(await keysOf(requests), ["s", ..."a".repeat(32), "aaa"]);

  requests.forEach(({ acknowledge }) => acknowledge());
  await Promise.all(calls);
  await tick();
  pushEach(gopush, "bc");
  assert.equal((await keysOf(requests)).at(-1), "bc");
});

test("stuck requests hold up a further one for half a second", async (t) => {
  const [requests, gopush] = [holdRequests(t), connect({ share: false })];
  pushEach(gopush, "a".repeat(300));
  for (const want of [32, 64, 128, 256, 256]) {
    assert.equal((await keysOf(requests)).length, want);
    t.mock.timers.tick(500);
  }
});

test("a shared request has no caller's context, and any other has its own", async (t) => {
  const context = new AsyncLocalStorage();
  const requests = holdRequests(t, () => ({ caller: context.getStore() }));
  const gopush = context.run("creator", connect);
  const pushAs = (key, options) => context.run(key, () => gopush.push(key, 1, options));
  pushAs("a");
  pushAs("b");
  await tick();
  pushAs("c");
  pushAs("d", { delay: 1 });
  requests[0].respond(refuse(413, "too_large"));
  while (requests.length < 5) await tick();
  assert.deepEqual(
    requests.map(({ keys, caller }) => `${keys} ${caller}`),
    ["a,b undefined", "c c", "d d", "a a", "b b"],
  );
});

test("a shared request lacks the context in which the module was first loaded", async (t) => {
  const context = new AsyncLocalStorage();
  const requests = holdRequests(t, () => ({ caller: context.getStore() }));
  const load = () => createRequire(import.meta.url)("../../dist/cjs/server/index.js");
  const { Gopush } = context.run("importer", load);
  pushEach(new Gopush(), "ab");
  await tick();
  assert.deepEqual(
    requests.map(({ keys, caller }) => `${keys} ${caller}`),
    ["a,b undefined"],
  );
});

test("a signal ends only its own call, and the last one ends the request", async (t) => {
  const [requests, gopush] = [holdRequests(t), connect()];
  const aborts = range(3).map(() => new AbortController());
  const calls = aborts.map(({ signal }, i) => gopush.push(`${i}`, 1, { signal }));
  for (const i of range(3)) {
    assert.ok(!requests[0]?.signal.aborted);
    aborts[i].abort(i);
    await assert.rejects(calls[i], (reason) => reason === i);
    assert.deepEqual(await keysOf(requests), ["12"]);
  }
  assert.ok(requests[0].signal.aborted);
});

test("a call that is aborted while its group waits for a turn is not sent", async (t) => {
  const [requests, gopush, calling] = [holdRequests(t), connect(), new AbortController()];
  range(32).forEach(() => gopush.keyInfo("k"));
  const [aborted] = pushEach(gopush, "a", { signal: calling.signal });
  pushEach(gopush, "bc");
  await tick();
  calling.abort();
  await assert.rejects(aborted, { name: "AbortError" });
  t.mock.timers.tick(500);
  assert.deepEqual((await keysOf(requests)).slice(32), ["bc"]);
});

test("after a lost response, only stored messages are repeated, each alone", async (t) => {
  const { url, requests } = await startProxy(t, (n) => (n < 2 ? "lose" : undefined));
  const [gopush, key] = [connect({ url }), uniqueKey()];
  const unstored = pushEach(gopush, "ab", { expire: 0 }).map((call) => call.catch((e) => e));
  await Promise.all(range(3).map((i) => gopush.push(key, i)));

  const [a, b] = await Promise.all(unstored);
  assert.deepEqual([a.code, b.code], ["unknown", "unknown"]);
  assert.notEqual(a, b);
  const sizes = requests.map(({ body }) => JSON.parse(body).messages.length);
  assert.deepEqual(sizes.sort(), [1, 1, 1, 2, 3]);
  assert.deepEqual(await storedData(connect(), key), range(3));
});

test("a program ends right after its last push, and loses nothing", async () => {
  const key = uniqueKey("many:");
  const program = `
    import { Gopush } from ${JSON.stringify(import.meta.resolve("../../dist/server/index.js"))};
    const [url, apiKey, key] = process.argv.slice(1);
    const gopush = new Gopush({ url, apiKey, timeout: 60 });
    await Promise.all(Array.from({ length: 100 }, (_, i) => gopush.push(key, i)));
    await new Promise(setImmediate);
    console.log(process.getActiveResourcesInfo().filter((name) => name === "Timeout").length);`;
  const args = ["--input-type=module", "--eval", program, node.admin, setup.apiKey, key];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  assert.equal(stdout, "0\n");
  assert.equal((await storedData(connect(), key)).length, 100);
});
