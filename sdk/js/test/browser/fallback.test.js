import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request as forward } from "node:http";
import { connect as dial } from "node:net";
import { describe, test } from "node:test";
import { range, setup, uniqueKey, until } from "../server/support.js";
import { backend, listen, openPage } from "./support.js";

const nodes = setup.nodes.map((node) => node.public);

/**
 * Starts an office's proxy, which sends each request to the next of the URLs. Its member `webSocket`
 * is "refuse", "hang" or "pass". `intercept` may answer a request instead, and then returns true.
 */
async function startProxy(t, webSocket, urls = nodes) {
  const proxy = { webSocket, handshakes: 0, streams: 0, probes: 0, intercept: () => false };
  const sockets = new Set();
  let turn = 0;
  const nextURL = () => new URL(urls[turn++ % urls.length]);
  const server = createServer((request, response) => {
    const { method, url } = request;
    // Each request has its own connection. With keep-alive, Caddy closes the request's body when
    // the response begins, and aborts that response if its forwarder has not yet seen the body's
    // end.
    const headers = { ...request.headers, connection: "close" };
    if (url === "/emulation" && headers["content-length"] === "2") proxy.probes++;
    if (proxy.intercept(request, response)) return;
    if (url === "/connection/http_stream") proxy.streams++;
    const onward = forward(new URL(url, nextURL()), { method, headers, agent: false }, (answer) =>
      answer.on("error", () => {}).pipe(response.writeHead(answer.statusCode, answer.headers)),
    );
    request.pipe(onward.on("error", () => response.destroy()));
    response.on("close", () => onward.destroy());
  });
  server.on("connection", (socket) => sockets.add(socket.on("error", () => {})));
  server.on("upgrade", ({ url, headers }, socket) => {
    proxy.handshakes++;
    if (proxy.webSocket === "refuse") socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
    if (proxy.webSocket !== "pass") return;
    const { hostname, port } = nextURL();
    const onward = dial(port, hostname).on("error", () => socket.destroy());
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
    onward.write(`GET ${url} HTTP/1.1\r\n${lines.join("")}\r\n`);
    sockets.add(socket.pipe(onward)).add(onward.pipe(socket));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  proxy.url = `http://127.0.0.1:${server.address().port}`;
  proxy.cut = () => sockets.forEach((socket) => socket.destroy());
  t.after(() => (server.close(), proxy.cut()));
  return proxy;
}

const isLive = (...values) => until(() => values.every(({ state }) => state.status === "live"));

/** Checks the features that need commands, replies and messages. */
async function exercise(page) {
  const { client, user } = page;
  const [room, answer] = [uniqueKey("room:"), uniqueKey("room:")];
  await backend.createStream(answer);
  const values = [client.inbox(`own:#${user}`), client.stream(answer)];
  values.forEach((value) => value.watch(() => {}));
  const listener = listen(page, room);
  await Promise.all([isLive(...values), listener.reaches("live")]);

  await Promise.all(range(20).map((i) => client.publish(room, i)));
  assert.deepEqual(await listener.drain(), range(20));
  await backend.appendToStream(answer, "ö😀".repeat(8000));
  await until(() => values[1].state.text === "ö😀".repeat(8000));
  await backend.push(`own:#${user}`, "a");
  await until(() => values[0].state.unread === 1);
  await values[0].markRead();
  assert.equal((await backend.unread(user, [`own:#${user}`]))[0].unread, 0);
}

describe("the fallback", { concurrency: true }, () => {
  const upstreams = { "a cluster without sticky sessions": nodes, ...setup.proxies };
  for (const [name, urls] of Object.entries(upstreams)) {
    test(`works behind ${name}`, async (t) => {
      const proxy = await startProxy(t, "refuse", urls);
      await exercise(openPage(t, { url: proxy.url }));
      assert.equal(proxy.streams, 1);
    });
  }

  test("works if the proxy never answers a handshake", async (t) => {
    const proxy = await startProxy(t, "hang");
    const page = openPage(t, { url: proxy.url, centrifuge: { timeout: 5000 } });
    assert.deepEqual(await listen(page, uniqueKey("room:")).drain(), []);
  });

  test("resumes, and returns to WebSocket at the next reconnect", async (t) => {
    const proxy = await startProxy(t, "refuse");
    const key = uniqueKey("room:");
    const listener = listen(openPage(t, { url: proxy.url }), key);
    for (const [i, webSocket] of ["refuse", "pass"].entries()) {
      await listener.reaches("live");
      proxy.webSocket = webSocket;
      proxy.cut();
      await backend.push(key, i);
      await until(() => listener.events.length > i);
    }
    assert.deepEqual(await listener.drain(), [0, 1]);
    assert.equal(proxy.streams, 2);
  });

  test("reports a ban and a command that is too large", async (t) => {
    const proxy = await startProxy(t, "refuse");
    const page = openPage(t, { url: proxy.url });
    const key = uniqueKey("room:");
    const listener = listen(page, key);
    await listener.reaches("live");
    await assert.rejects(page.client.publish(key, "ö".repeat(40_000)), { code: "too_large" });
    assert.deepEqual(await listener.drain(), []);
    await backend.disconnectUser(page.user);
    await listener.reaches("failed");
    assert.equal(listener.state.error.code, "disconnected");
  });

  test("is not used by a page that opens while the node is down", async (t) => {
    const proxy = await startProxy(t, "refuse");
    // The node returns between a failed handshake and the probe.
    proxy.intercept = (_, response) => {
      if (proxy.probes < 3) return response.writeHead(502).end();
      proxy.webSocket = "pass";
    };
    await exercise(openPage(t, { url: proxy.url }));
    assert.equal(proxy.streams, 0);
  });

  const websites = {
    404: (response) => response.writeHead(404).end("Not found"),
    405: (response) => response.writeHead(405).end(),
    "its home page": (response) => response.end("<!doctype html>"),
    "its own error": (response) => response.writeHead(400).end('{"error":"bad request"}'),
    nothing: () => true,
  };
  for (const [name, answer] of Object.entries(websites)) {
    test(`is not used if the website answers /emulation with ${name}`, async (t) => {
      const proxy = await startProxy(t, "refuse");
      proxy.intercept = ({ url }, response) => url === "/emulation" && answer(response);
      const page = openPage(t, { url: proxy.url });
      const { connection } = page.client;
      const statuses = new Set();
      connection.watch(({ status }) => statuses.add(status));
      await until(() => proxy.handshakes >= 4 && proxy.probes > 0);
      assert.deepEqual([...statuses, connection.state.error.code], ["loading", "offline"]);
      proxy.webSocket = "pass";
      await exercise(page);
      assert.equal(proxy.streams, 0);
    });
  }
});
