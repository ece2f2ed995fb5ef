// The Go tests in test/streams run this file with the current and the released node.

import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, test } from "node:test";
import { connect } from "../../dist/browser/index.js";
import { connect as connectBackend, node, range, uniqueKey, until } from "../server/support.js";
import "./account.js";

const backend = connectBackend();

/** The keys of the streams that the package has requested over HTTP. */
const fetched = new Set();
const plainFetch = fetch;
globalThis.fetch = (url, init) => {
  if (url.startsWith(node.public))
    fetched.add(decodeURIComponent(new URL(url).pathname.split("/").pop()));
  return plainFetch(url, init);
};

async function send(method, key, body, headers) {
  const response = await fetch(`${node.admin}/v1/stream/${key}`, {
    method,
    body,
    headers: { "Content-Type": "text/plain", ...headers },
  });
  assert.ok(response.ok, await response.text());
}

async function create(body, headers, prefix = "answer:") {
  const key = uniqueKey(prefix);
  await send("PUT", key, body, headers);
  return key;
}

const close = (key, body, headers) =>
  send("POST", key, body, { "Stream-Closed": "true", ...headers });

/** Returns a client. Its property "sockets" lists the WebSockets that it has opened. */
function open(t, options) {
  const sockets = [];
  class Socket extends WebSocket {
    isDeaf = false;
    constructor(...parameters) {
      super(...parameters);
      sockets.push(this);
    }
    set onmessage(handle) {
      super.onmessage = (event) => this.isDeaf || handle(event);
    }
  }
  const client = connect({
    url: node.public,
    token: () => backend.signToken("ada"),
    centrifuge: { websocket: Socket, timeout: 60000 },
    ...options,
  });
  t.after(() => client.close());
  return Object.assign(client, { sockets });
}

function watch(client, key) {
  const stream = client.stream(key);
  stream.watch(() => {});
  return stream;
}

/** Waits until a stream has the given end, error code or status, and the given text. */
async function reaches(stream, wanted, text) {
  const summary = ({ state } = stream) => state.end ?? state.error?.code ?? state.status;
  const isReached = () => summary() === wanted && stream.state.text === text;
  const deadline = Date.now() + 90000;
  await until(
    () => isReached() || /ended|failed/.test(stream.state.status) || Date.now() > deadline,
  );
  assert.ok(
    isReached(),
    `${summary()} with ${JSON.stringify(stream.state.text?.slice(0, 99))}, want ${wanted}; ${stream.state.error}`,
  );
}

describe("the package", { concurrency: true }, () => {
  test("shows text unchanged, wherever the appends are cut", async (t) => {
    const bytes = Buffer.concat([
      Buffer.from('\ufeff 42\r\n"é茶🍵%41+\u2028\0'),
      Buffer.of(0xe8, 0x8c, 0x41, 0xff, 0xf0, 0x9f),
    ]);
    const client = open(t);
    for (const size of [1, 2, 5]) {
      const key = await create();
      const live = watch(client, key);
      await reaches(live, "live", "");
      for (let i = 0; i < bytes.length; i += size)
        await send("POST", key, bytes.subarray(i, i + size));
      await close(key);
      for (const stream of [live, watch(client, key)])
        await reaches(stream, "complete", bytes.toString());
      assert.equal(fetched.has(key), false);
    }
  });

  test("reads a fork of a JSON stream whose source was deleted", async (t) => {
    const json = { "Content-Type": "application/json" };
    const source = await create('["a",\n[1]]', json);
    const key = await create(undefined, { ...json, "Stream-Forked-From": `/v1/stream/${source}` });
    await send("DELETE", source);
    const client = open(t);
    const stream = watch(client, key);
    await reaches(stream, "live", "a");
    await send("POST", key, "null", json);
    await close(key, '"42"', json);
    await reaches(stream, "complete", "a42");
    assert.deepEqual(stream.state.chunks, ["a", [1], null, "42"]);
    assert.equal(client.sockets.length, 1);
  });

  test("reads a long stream while it grows", async (t) => {
    const key = await create();
    const pieces = range(64).map((i) => String(i % 10).repeat(2 ** 20 - 100));
    let stream;
    for (const [i, piece] of pieces.entries()) {
      if (i === pieces.length / 2) stream = watch(open(t), key);
      await send("POST", key, piece);
    }
    await close(key);
    await reaches(stream, "complete", pieces.join(""));
  });

  test("follows a hundred streams with one connection and one token", async (t) => {
    let tokens = 0;
    const client = open(t, { token: () => (tokens++, backend.signToken("ada")) });
    const keys = await Promise.all(range(100).map((i) => create(`${i}`)));
    const streams = keys.map((key) => watch(client, key));
    for (const [i, stream] of streams.entries()) await reaches(stream, "live", `${i}`);
    await Promise.all(keys.map((key) => send("POST", key, "+")));
    await streams[0].stop();
    for (const [i, stream] of streams.entries())
      await reaches(stream, i ? "live" : "stopped", `${i}+`);
    assert.deepEqual(
      [tokens, client.sockets.length, keys.filter((key) => fetched.has(key))],
      [1, 1, []],
    );
  });

  test("fills a hole, and recovers with the connection", async (t) => {
    const [client, key] = [open(t), await create("a")];
    const stream = watch(client, key);
    await reaches(stream, "live", "a");
    const [socket] = client.sockets;
    socket.isDeaf = true;
    await Promise.all([once(socket, "message"), send("POST", key, "b")]);
    socket.isDeaf = false;
    await send("POST", key, "c");
    await reaches(stream, "live", "abc");
    socket.isDeaf = true;
    await close(key, "d");
    socket.close();
    await reaches(stream, "complete", "abcd");
  });

  test("shares a key with an ordinary subscription", async (t) => {
    const [client, key, messages] = [open(t, { device: "phone" }), await create(), []];
    const stream = watch(client, key);
    await reaches(stream, "live", "");
    await new Promise((resolve) =>
      client.subscribe(key, {
        onState: ({ status }) => status === "live" && resolve(),
        onMessage: ({ data }) => messages.push(data),
        onGap: () => messages.push("gap"),
      }),
    );
    await send("POST", key, "a");
    await close(key);
    await reaches(stream, "complete", "a");
    await until(() => messages.length > 0);
    assert.deepEqual(messages, ["a"]);
  });

  test("reports why a stream has ended or failed", async (t) => {
    const [client, key] = [open(t), await create("a", {}, "endless:")];
    const abandoned = watch(client, await create("a", { "Stream-Writer-Timeout": "1" }));
    const expiring = watch(
      client,
      await create("a", { "Stream-Expires-At": new Date(Date.now() + 3000).toISOString() }),
    );
    const deleted = watch(client, key);
    await assert.rejects(deleted.stop(), { code: "forbidden" });
    await reaches(deleted, "live", "a");
    await send("DELETE", key);
    await reaches(deleted, "not_found", "a");
    await reaches(watch(client, uniqueKey("answer:")), "not_found");
    await reaches(watch(client, await create("a", {}, "secret:")), "forbidden");
    await reaches(abandoned, "abandoned", "a");
    await until(() => expiring.state.error?.code === "not_found");
  });

  test("gets no stored data without the right to resume", async (t) => {
    const claims = { override: { force_recovery: { value: false } } };
    const key = await create("a", {}, "guarded:");
    await reaches(
      watch(open(t, { keyToken: (channel) => backend.signToken("ada", { channel }) }), key),
      "live",
      "a",
    );
    await reaches(
      watch(open(t, { keyToken: (channel) => backend.signToken("ada", { channel, claims }) }), key),
      "forbidden",
    );
  });

  test("is refused a call with bad data, or without a subscription", async (t) => {
    const [client, key] = [open(t), await create()];
    for (const data of [[], {}, { key: 1 }, { key, offset: "1" }])
      await assert.rejects(client.rpc("gopush.read_stream", data), /bad request: ./);
    await assert.rejects(client.rpc("gopush.stop_stream", { key }), { code: "forbidden" });
  });

  const forKey = (channel) => backend.signToken("ada", { channel });
  for (const [name, needsHTTP, optionsFor] of [
    ["both kinds of token", false, () => ({ keyToken: forKey })],
    [
      "only a token for the key",
      false,
      () => ({ token: undefined, keyToken: forKey, device: "phone" }),
    ],
    [
      "a connection token that lists the key",
      false,
      (key) => ({ token: () => backend.signToken("ada", { channels: [key] }) }),
    ],
    ["a token for the key as its connection token", true, (key) => ({ token: () => forKey(key) })],
    [
      "tokens of two users",
      true,
      () => ({ token: () => backend.signToken("ben"), keyToken: forKey }),
    ],
  ]) {
    test(`reads and stops with ${name}`, async (t) => {
      const key = await create("a", {}, "secret:");
      const stream = watch(open(t, optionsFor(key)), key);
      await reaches(stream, "live", "a");
      await send("POST", key, "b");
      await open(t, optionsFor(key)).stream(key).stop();
      await reaches(stream, "stopped", "ab");
      assert.equal(fetched.has(key), needsHTTP);
    });
  }
});
