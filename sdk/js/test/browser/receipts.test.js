import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { range, uniqueKey, until } from "../server/support.js";
import { backend, listen, openPage, WebSocket } from "./support.js";

const push = async (key, data, options) => (await backend.push(key, data, options)).id;

/** Opens a page whose token lists a key for each prefix. It records the page's frames. */
function openWithKeys(t, prefixes, options = { device: "laptop" }) {
  const acks = [];
  const sockets = [];
  let received = "";
  class websocket extends WebSocket {
    constructor(...parameters) {
      super(...parameters);
      sockets.push(this);
      this.on("message", (frame) => (received += frame));
    }
    send(frame) {
      for (const { rpc } of frame.split("\n").map((line) => JSON.parse(line)))
        if (rpc?.method === "gopush.ack" && rpc.data.id)
          acks.push({ ...rpc.data, at: performance.now() });
      super.send(frame);
    }
  }
  const page = openPage(t, { centrifuge: { websocket }, ...options });
  page.channels.push(...prefixes.map((prefix) => uniqueKey(prefix)));
  const connects = () => until(() => page.client.connection.state.status === "live");
  return Object.assign(page, {
    acks,
    sockets,
    start: () => (page.client.connection.watch(() => {}), connects()),
    reconnect: () => (page.go("offline"), page.go("online"), connects()),
    hasReceived: (text) => received.includes(text),
    receives: (text) => until(() => received.includes(text)),
  });
}

/** Returns the user's positions in a key by their devices, and the read marker as "read". */
async function positions({ user }, key) {
  const { receipts } = await backend.receipts(key, { user });
  const moved = receipts.filter(({ acknowledged }) => acknowledged !== "0-0");
  return Object.fromEntries(moved.map((entry) => [entry.device ?? "read", entry.acknowledged]));
}

const acknowledges = (page, key, id, device = "laptop") =>
  until(async () => (await positions(page, key))[device] === id);

/** Waits until a pong has followed all that the page has received, and has been saved. */
async function awaitPong(page) {
  const key = uniqueKey("wake:");
  const listener = listen(page, key);
  await listener.reaches("live");
  await acknowledges(page, key, await push(key, "witness"), page.client.device ?? "default");
  listener.stop();
}

describe("a key of the token", { concurrency: true }, () => {
  // Only the second namespace needs a reconnect, because it hides its history.
  for (const [prefix, reconnects] of [
    ["room:", 0],
    ["nohistory:", 1],
  ]) {
    for (const isInterrupted of [false, true]) {
      const title = `${prefix} keeps its messages for a late listener`;
      test(title + (isInterrupted ? ", also after a reconnect" : ""), async (t) => {
        const page = openWithKeys(t, [prefix]);
        const [key] = page.channels;
        await push(key, "offline");
        await page.start();
        await push(key, "online");
        await page.receives('"online"');
        if (isInterrupted) await page.reconnect();
        await awaitPong(page);
        assert.deepEqual(await positions(page, key), {});

        const sockets = page.sockets.length;
        const listener = listen(page, key);
        assert.deepEqual(await listener.drain(), ["offline", "online"]);
        assert.equal(page.sockets.length - sockets, reconnects);
        const id = await push(key, "last");
        await acknowledges(page, key, id);
        assert.deepEqual(await positions(page, key), { laptop: id });
      });
    }
  }

  test("continues where the previous listener has left", async (t) => {
    const page = openWithKeys(t, ["room:"]);
    const [key] = page.channels;
    const first = listen(page, key);
    await first.drain();
    first.stop();
    const backlog = range(250);
    await backend.pushBatch([...backlog, "newest"].map((data) => ({ key, data })));
    await page.receives("newest");
    assert.deepEqual(await listen(page, key).drain(), [...backlog, "newest"]);
  });

  test("skips what another tab of the device has got", async (t) => {
    const page = openWithKeys(t, ["room:"]);
    const [key] = page.channels;
    await page.start();
    const token = () => backend.signToken(page.user, { channels: [key] });
    const tab = openPage(t, { device: "laptop", token });
    listen(tab, key);
    await acknowledges(page, key, await push(key, "handled"));
    tab.client.close();
    await push(key, "new");
    await page.receives('"new"');
    assert.deepEqual(await listen(page, key).drain(), ["new"]);
  });

  test("gives a late feed its messages once, and acknowledges them", async (t) => {
    const page = openWithKeys(t, ["room:"]);
    const [key] = page.channels;
    await push(key, "a");
    const id = await push(key, "b");
    await page.start();
    const feed = page.client.feed(key);
    feed.watch(() => {});
    await until(() => feed.state.status === "live");
    assert.deepEqual(
      feed.state.messages.map(({ data }) => data),
      ["a", "b"],
    );
    await acknowledges(page, key, id);
  });

  test("lets the option after win over the device", async (t) => {
    const page = openWithKeys(t, ["room:"]);
    const [key] = page.channels;
    const after = await push(key, "rendered");
    await page.start();
    const listener = listen(page, key, after);
    await acknowledges(page, key, after);
    assert.deepEqual(await listener.drain(), []);
  });

  for (const isLate of [false, true]) {
    test(`reports a gap once to ${isLate ? "a late" : "an early"} listener`, async (t) => {
      const page = openWithKeys(t, ["room:"]);
      const [key] = page.channels;
      const first = listen(page, key);
      await acknowledges(page, key, await push(key, "handled"));
      first.stop();
      page.go("offline");
      const id = await push(key, "deleted");
      await backend.deleteMessages(key, [id]);

      const token = () => backend.signToken(page.user, { channels: [key] });
      const next = openWithKeys(t, [], { device: "laptop", token });
      if (isLate) await next.start();
      const listener = listen(next, key);
      await acknowledges(page, key, id);
      assert.deepEqual(await listener.drain(), ["(gap)"]);
    });
  }

  test("sends at most one receipt a second, beside a key without a listener", async (t) => {
    const page = openWithKeys(t, ["room:", "room:"]);
    const [key, idle] = page.channels;
    const listener = listen(page, key);
    await listener.reaches("live");
    await push(idle, "unwanted");
    let id;
    for (const i of range(20)) id = await push(key, i);
    await acknowledges(page, key, id);
    await acknowledges(page, key, await push(key, "last"));
    assert.ok(page.acks.every((ack) => ack.key === key && ack.device === "laptop"));
    page.acks.slice(1).forEach(({ at }, i) => assert.ok(at - page.acks[i].at > 990));
  });

  test("keeps the receipts of a broadcast away from the store", async (t) => {
    const page = openWithKeys(t, ["room:"]);
    const [key] = page.channels;
    await push(key, "offline");
    await listen(page, key).reaches("live");
    await acknowledges(page, key, await push(key, "online"));
    await page.client.centrifuge.history(key);
    assert.ok(!page.hasReceived('"unread"'), "the node has counted the unread messages");
  });

  test("does not bring back the receipts that the backend has removed", async (t) => {
    const page = openWithKeys(t, ["room:"]);
    const [key] = page.channels;
    await listen(page, key).reaches("live");
    await acknowledges(page, key, await push(key, "before"));
    await backend.removeReceipts(key, page.user);
    const sent = page.acks.length;
    await push(key, "after");
    await until(() => page.acks.length > sent);
    await awaitPong(page);
    assert.deepEqual(await positions(page, key), {});
  });

  // The second namespace lets nobody resume, so the node ignores the name of the device.
  for (const [prefix, options] of [
    ["wake:", {}],
    ["wake:hidden:", { device: "laptop" }],
  ]) {
    test(`${prefix} acknowledges for the default device only with a listener`, async (t) => {
      const page = openWithKeys(t, [prefix], options);
      const [key] = page.channels;
      await page.start();
      await push(key, "unwanted");
      await page.receives("unwanted");
      await awaitPong(page);
      assert.deepEqual(await positions(page, key), {});

      assert.deepEqual(await listen(page, key).drain(), []);
      const id = await push(key, "last");
      await acknowledges(page, key, id, "default");
      assert.deepEqual(await positions(page, key), { default: id });
    });
  }

  for (const [name, prefix, options] of [
    ["without a device", "room:", {}],
    ["with the app's own receipts", "room:", { device: "laptop", data: { ack: "manual" } }],
    ["for unstored messages", "unstored:", { device: "laptop" }],
  ]) {
    test(`sends no receipt ${name}`, async (t) => {
      const page = openWithKeys(t, [prefix], options);
      const listener = listen(page, page.channels[0]);
      await listener.drain();
      await page.client.unreadCounts([uniqueKey("room:")]);
      await page.client.unreadCounts([uniqueKey("room:")]);
      assert.deepEqual(page.acks, []);
    });
  }
});

describe("a key to which the page subscribes", { concurrency: true }, () => {
  async function watchPresence(page, key) {
    const presence = page.client.presence(key);
    presence.watch(() => {});
    await until(() => presence.state.status === "live");
  }

  test("is acknowledged by pongs, also with the Centrifuge SDK's own subscription", async (t) => {
    const page = openWithKeys(t, []);
    const key = uniqueKey("room:");
    page.client.centrifuge.newSubscription(key).subscribe();
    await acknowledges(page, key, await push(key, "a"));
    await awaitPong(page);
    assert.deepEqual(page.acks, []);
  });

  for (const hadListener of [false, true]) {
    test(`keeps its messages while only presence ${hadListener ? "remains" : "listens"}`, async (t) => {
      const page = openWithKeys(t, []);
      const key = uniqueKey("presence:");
      const first = hadListener ? listen(page, key) : undefined;
      await watchPresence(page, key);
      first?.stop();
      await push(key, "unwanted");
      await page.receives("unwanted");
      await awaitPong(page);
      assert.deepEqual(await positions(page, key), {});
      assert.deepEqual(await listen(page, key).drain(), ["unwanted"]);
    });
  }

  test("keeps the messages that arrive just after its listener has left", async (t) => {
    const page = openWithKeys(t, []);
    const key = uniqueKey("room:");
    await awaitPong(page);
    await backend.pushBatch(["a", "b"].map((data) => ({ key, data })));
    await new Promise((resolve) => {
      const stop = page.client.subscribe(key, { onMessage: () => resolve(stop()) });
    });
    await awaitPong(page);
    assert.equal((await listen(page, key).drain()).at(-1), "b");
  });
});
