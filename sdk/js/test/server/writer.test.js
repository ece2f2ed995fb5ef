import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, test } from "node:test";
import {
  connect,
  node,
  range,
  readStream,
  refuse,
  setup,
  startProxy,
  uniqueKey,
  until,
} from "./support.js";

const gopush = connect();
const appendsOf = (proxy) => proxy.requests.filter(({ method, body }) => method === "POST" && body);
const stopAsReader = (key) =>
  fetch(`${node.public}/v1/stream/${key}`, { method: "POST", headers: { "Stream-Stop": "true" } });
const whenAborted = (signal) => until(() => signal.aborted).then(() => signal.reason);

describe("a writer", { concurrency: true }, () => {
  test("joins small chunks, and keeps each value as it is", async (t) => {
    const [key, proxy] = [uniqueKey(), await startProxy(t)];
    const values = [" 42", "", [1, [2]], [], null, { text: "é" }, ...range(500)];
    const writer = await connect({ url: proxy.url }).createStream(key);
    for (const value of values) await writer.write(value);
    await writer.flush();
    assert.deepEqual(await readStream(key), { data: values, end: "open" });
    assert.equal(appendsOf(proxy).length, 1);
    assert.equal(await writer.close(), "closed");
    assert.equal((await readStream(key)).end, "closed");
    await assert.rejects(writer.write(1), { code: "stream_closed" });
  });

  test("joins all chunks that arrive during a slow append", async (t) => {
    const [key, slow] = [uniqueKey(), new EventTarget()];
    const proxy = await startProxy(t, (i) =>
      i === 1 ? once(slow, "done").then(() => {}) : undefined,
    );
    const writer = await connect({ url: proxy.url }).createStream(key);
    await writer.write(0);
    await until(() => proxy.requests.length === 2);
    let next = 1;
    await until(() => writer.write(next).then(() => ++next === 10));
    slow.dispatchEvent(new Event("done"));
    await writer.close();
    assert.deepEqual(
      appendsOf(proxy).map(({ body }) => JSON.parse(body)),
      [[0], range(10).slice(1)],
    );
  });

  test("writes text, even if a character is split between two appends", async () => {
    const key = uniqueKey();
    const writer = await gopush.createStream(key, { type: "text", writerTimeout: 600, ttl: 900 });
    for (const chunk of [" 42", "", "\ud83d", "\ude00\r\n"]) {
      await writer.write(chunk);
      await writer.flush();
    }
    await assert.rejects(writer.write({}), TypeError);
    assert.deepEqual(await readStream(key), { data: " 42😀\r\n", end: "open" });
    const { headers } = await fetch(`${node.public}/v1/stream/${key}`, { method: "HEAD" });
    assert.deepEqual(
      [headers.get("Stream-Writer-Timeout"), headers.get("Stream-TTL")],
      ["600", "900"],
    );
  });

  test("does not exceed the size limit by joining chunks", async () => {
    const key = uniqueKey();
    const chunks = ["small", "x".repeat(1 << 20), "end"];
    assert.equal(
      await (await gopush.createStream(key, { type: "text" })).writeAll(chunks),
      "closed",
    );
    assert.ok((await readStream(key)).data === chunks.join(""));
  });

  test("stores each chunk once when the first response to every request is lost", async (t) => {
    const key = uniqueKey();
    const proxy = await startProxy(t, (i) => (i % 2 === 0 ? "lose" : undefined));
    const writer = await connect({ url: proxy.url }).createStream(key);
    const values = range(40).map((i) => `${i}`.repeat(1000));
    for (const value of values) await writer.write(value);
    assert.equal(await writer.close(), "closed");
    assert.ok(appendsOf(proxy).length >= 8);
    assert.deepEqual(await readStream(key), { data: values, end: "closed" });
  });

  test("waits instead of queueing without limit, and never leaves a gap", async (t) => {
    const key = uniqueKey();
    const proxy = await startProxy(t, (i) => (i === 2 ? refuse(500, "internal") : undefined));
    const writer = await connect({ url: proxy.url }).createStream(key);
    const chunk = "x".repeat(20_000);
    let queued = 0;
    await assert.rejects(
      async () => {
        for (; queued < 1000; queued++) await writer.write(chunk);
      },
      { code: "internal" },
    );
    assert.ok(queued < 20, `${queued} chunks were queued`);
    await assert.rejects(writer.close(), { code: "internal" });
    assert.deepEqual(await readStream(key), { data: [chunk], end: "stopped" });
  });

  test("ends its stream in whichever way it gives up", async (t) => {
    const proxy = await startProxy(t, (i) => (i === 2 ? refuse(500, "internal") : undefined));
    for (const [client, giveUp] of [
      [
        gopush,
        (writer) => assert.rejects(writer.writeAll(["x".repeat(4 << 20)]), { code: "too_large" }),
      ],
      [gopush, (writer) => assert.rejects(writer.writeAll([1n]), TypeError)],
      [gopush, (writer) => writer.stop()],
      [
        connect({ url: proxy.url }),
        (writer) => assert.rejects(writer.close(), { code: "internal" }),
      ],
    ]) {
      const key = uniqueKey();
      const writer = await client.createStream(key);
      await writer.write("half");
      await giveUp(writer);
      assert.deepEqual(await readStream(key), { data: ["half"], end: "stopped" });
      assert.ok(writer.signal.aborted);
    }
  });

  test("joins the chunks of its interval, but closes without waiting for it", async (t) => {
    const proxy = await startProxy(t);
    const writer = await connect({ url: proxy.url }).createStream(uniqueKey(), {
      appendInterval: 3000,
    });
    let next = 0;
    await until(() => writer.write(next).then(() => ++next === 10));
    await writer.close();
    assert.deepEqual(
      appendsOf(proxy).map(({ body }) => JSON.parse(body)),
      [range(10)],
    );
    await assert.rejects(
      gopush.createStream(uniqueKey(), { appendInterval: 5, writerTimeout: 5 }),
      TypeError,
    );
  });

  test("notices a stop at its next append, with an API key that may only push", async () => {
    const key = uniqueKey("answer:");
    const writer = await connect({ apiKey: setup.pushKey }).createStream(key);
    await writer.write(1);
    await writer.flush();
    assert.equal((await stopAsReader(key)).status, 204);
    await writer.write(2);
    await assert.rejects(writer.flush(), { name: "GopushError", code: "stream_stopped" });
    assert.equal(writer.signal.reason.code, "stream_stopped");
    assert.equal(await writer.close(), "stopped");
    assert.deepEqual(await readStream(key), { data: [1], end: "stopped" });
  });

  test("notices a stop while its source is silent, and cancels the source", async () => {
    const key = uniqueKey("answer:");
    let isCancelled = false;
    const source = new ReadableStream({
      start: (chunks) => chunks.enqueue("first"),
      cancel: () => (isCancelled = true),
    });
    const result = (await gopush.createStream(key)).writeAll(source);
    await until(async () => (await readStream(key)).data.length === 1);
    await stopAsReader(key);
    await until(() => isCancelled);
    assert.equal(await result, "stopped");
  });

  test("notices that the stream was abandoned, stopped by a backend or deleted", async () => {
    const keys = range(3).map(() => uniqueKey());
    const writers = await Promise.all(
      keys.map((key, i) => gopush.createStream(key, { writerTimeout: i === 0 ? 1 : 0 })),
    );
    await gopush.stopStream(keys[1]);
    await gopush.deleteStream(keys[2]);
    await gopush.deleteStream(keys[2]);
    const reasons = await Promise.all(writers.map(({ signal }) => whenAborted(signal)));
    assert.deepEqual(
      reasons.map(({ code }) => code),
      ["stream_abandoned", "stream_stopped", "stream_not_found"],
    );
    await assert.rejects(writers[0].writeAll([1]), { code: "stream_abandoned" });
  });

  test("does not let the data of a failed source look complete", async () => {
    const key = uniqueKey();
    async function* source() {
      yield "half";
      throw new Error("the model has failed");
    }
    await assert.rejects(
      (await gopush.createStream(key)).writeAll(source()),
      /the model has failed/,
    );
    assert.deepEqual(await readStream(key), { data: ["half"], end: "stopped" });
  });
});

test("requests bypass the cache of Next.js, and pass on its signals", async () => {
  const dynamic = Object.assign(new Error("the page is dynamic"), {
    digest: "DYNAMIC_SERVER_USAGE",
  });
  const client = connect({
    fetch: (url, init) => (init.cache === "no-store" ? Promise.reject(dynamic) : fetch(url, init)),
  });
  await assert.rejects(client.messages(uniqueKey()), dynamic);
  await assert.rejects(client.push(uniqueKey(), 1), dynamic);
});

test("an append without a writer is not repeated after an unknown outcome", async (t) => {
  const key = uniqueKey();
  await gopush.createStream(key);
  const proxy = await startProxy(t, (i) => [refuse(503, "busy"), undefined, "lose"][i]);
  const client = connect({ url: proxy.url });
  await client.appendToStream(key, [1]);
  await assert.rejects(client.appendToStream(key, " 2"), { code: "unknown" });
  assert.deepEqual((await readStream(key)).data, [[1], " 2"]);
});
