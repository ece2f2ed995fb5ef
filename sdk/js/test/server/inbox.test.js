// In this file, node.admin is the URL of the public API, which ends in /backend.

import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, node, startProxy, storedData, uniqueKey, until } from "./support.js";

const gopush = connect();
const local = connect({ url: node.listener }); // The public API cannot read streams.

test("a backend replaces, edits, marks and mutes", async () => {
  const key = uniqueKey("room:");
  const { id } = await gopush.push(key, "tpyo");
  await gopush.pushBatch([1, 2].map((data) => ({ key, data, replace: "likes" })));
  assert.equal((await gopush.changeInbox(key, "ada", { mark: "read", ids: [id] })).unread, 1);
  await gopush.push(key, "typo", { edit: id });
  const list = async (options) =>
    (await gopush.inbox(key, "ada", options)).messages.map(({ data, read }) => [data, read]);
  assert.deepEqual(await list(), [
    [2, false],
    ["typo", true],
  ]);
  assert.deepEqual(await list({ view: "unread" }), [[2, false]]);
  assert.deepEqual(await list({ ids: [id] }), [["typo", true]]);
  assert.deepEqual(await list({ ids: [] }), []);

  const mute = new Date(new Date().setUTCHours(48, 0, 0, 0));
  assert.deepEqual(new Date((await gopush.changeInbox(key, "ada", { mute })).muted_until), mute);
  await assert.rejects(gopush.changeInbox(key, "ada", { mute: new Date(NaN) }), TypeError);
});

test("a push is scheduled once although a response is lost", async (t) => {
  const key = uniqueKey();
  const { url } = await startProxy(t, (n) => (n === 0 ? "lose" : undefined));
  const phone = { expo: { sound: "default" } };
  const { schedule } = await connect({ url }).push(key, "a", {
    at: new Date(Date.now() + 3600000),
    phone,
  });
  assert.deepEqual(
    (await gopush.scheduled(key)).scheduled.map((push) => [push.schedule, push.data, push.phone]),
    [[schedule, "a", phone]],
  );
  await assert.rejects(gopush.cancelSchedule(key, undefined), TypeError);
  assert.deepEqual(await gopush.cancelSchedule(key, schedule), { cancelled: 1 });

  await gopush.pushBatch(["b", "c"].map((data) => ({ key, data, delay: 3600, schedule: data })));
  await gopush.push(key, "B", { delay: 1, schedule: "b" });
  await until(async () => (await storedData(gopush, key)).length > 0);
  assert.deepEqual(await gopush.cancelAllSchedules(key), { cancelled: 1 });
  for (const options of [{ at: new Date(NaN) }, { at: null }, { delay: NaN }])
    await assert.rejects(gopush.push(key, "d", options), TypeError);
  await assert.rejects(gopush.push(key, "d", { at: "2030-01-01T10:00:00" }), /offset/);
  assert.deepEqual(await storedData(gopush, key), ["B"]);
});

test("a backend reads a stream in pages", async () => {
  for (const type of ["json", "text"]) {
    const key = uniqueKey("answer:");
    const writer = await gopush.createStream(key, { type });
    await writer.write("a");
    await writer.flush();
    const first = await local.readStream(key);
    await writer.writeAll(["b"]);
    const second = await local.readStream(key, { offset: first.next });
    assert.deepEqual(
      [first.chunks, first.end, second.chunks, second.end],
      [["a"], undefined, ["b"], "closed"],
    );
  }
});

test("the calls for the subscribers of a key reach the node", async () => {
  assert.equal((await gopush.disconnectKey("room:1")).closed, 0);
  assert.deepEqual((await gopush.webPush("room:1")).subscriptions, []);
  assert.deepEqual(await gopush.removeWebPush("room:1", { user: "ada" }), { removed: 0 });
  await assert.rejects(gopush.removeWebPush("room:1", {}), TypeError);
});
