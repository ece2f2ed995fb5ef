import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, range, readStream, setup, storedData } from "./support.js";

// The first node gets the requests and is killed while they are in progress. Each node owns half
// of the keys.
test("pushes and streams lose and repeat nothing when a node is killed", async () => {
  const [victim, survivor] = setup.nodes;
  let requests = 0;
  let failures = 0;
  const gopush = connect({
    url: [victim.admin, survivor.admin],
    share: true,
    fetch(url, init) {
      const response = fetch(url, init);
      if (++requests === 40) process.kill(victim.pid, "SIGKILL");
      response.catch(() => failures++);
      return response;
    },
  });
  const values = range(24);
  async function push(key) {
    for (const value of values) await gopush.push(key, value);
    assert.deepEqual(await storedData(gopush, key), values);
  }
  async function pushBatches(key) {
    for (let i = 0; i < values.length; i += 3)
      await gopush.pushBatch(values.slice(i, i + 3).map((data) => ({ key, data })));
    assert.deepEqual(await storedData(gopush, key), values);
  }
  async function write(key) {
    const writer = await gopush.createStream(key);
    for (const value of values) {
      await writer.write(value);
      await writer.flush();
    }
    assert.equal(await writer.close(), "closed");
    assert.deepEqual(await readStream(key, survivor), { data: values, end: "closed" });
  }
  await Promise.all(
    [victim, survivor].flatMap(({ keys }) => [push(keys[0]), pushBatches(keys[1]), write(keys[2])]),
  );
  assert.ok(failures > 0, "no request has failed");
});
