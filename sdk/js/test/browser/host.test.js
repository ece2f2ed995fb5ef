import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { uniqueKey, until } from "../server/support.js";
import { backend, listen, openPage } from "./support.js";

/** Returns the page of a host, whose tokens for keys arrive only after the node has answered. */
function openHostPage(t, allow = ["pub"]) {
  const page = openPage(t, {
    async keyToken(channel) {
      await page.client.unreadCounts([`own:#${page.user}`]);
      return backend.signToken(page.user, { channel, allow });
    },
  });
  return page;
}

describe("publish waits for the subscription", { concurrency: true }, () => {
  test("when the page has just opened", async (t) => {
    const page = openHostPage(t);
    const key = uniqueKey("public:");
    const listener = listen(page, key);
    await Promise.all([1, 2, 3].map((data) => page.client.publish(key, data)));
    assert.deepEqual(await listener.drain(), [1, 2, 3]);
  });

  test("when the host has just signed in", async (t) => {
    const page = openHostPage(t);
    const key = uniqueKey("public:");
    page.client.setUser(undefined);
    const listener = listen(page, key);
    page.client.setUser(page.user);
    await page.client.publish(key, 1);
    assert.deepEqual(await listener.drain(), [1]);
  });

  test("after a reconnect", async (t) => {
    const page = openHostPage(t);
    const key = uniqueKey("public:");
    const listener = listen(page, key);
    await listener.reaches("live");
    page.client.reconnect();
    await page.client.publish(key, 1);
    await until(() => listener.events.includes(1));
  });

  test("and stays ahead of a later call", async (t) => {
    const page = openHostPage(t);
    const key = uniqueKey("public:");
    page.client.subscribe(key, {
      onMessage() {},
      onState: ({ status }) => status === "live" && page.client.publish(key, 2),
    });
    const listener = listen(page, key);
    await page.client.publish(key, 1);
    await until(() => listener.events.length === 2);
    assert.deepEqual(listener.events, [1, 2]);
  });

  test("and fails if its token does not allow publishing", async (t) => {
    const page = openHostPage(t, []);
    const key = uniqueKey("public:");
    listen(page, key);
    await assert.rejects(page.client.publish(key, 1), { code: "forbidden" });
  });

  test("until that is refused", async (t) => {
    const page = openPage(t);
    const key = uniqueKey("closed:");
    listen(page, key);
    await assert.rejects(page.client.publish(key, 1), { code: "forbidden" });
  });

  test("until its last listener has left", async (t) => {
    const page = openPage(t, { keyToken: () => new Promise(() => {}) });
    const key = uniqueKey("room:");
    const listener = listen(page, key);
    const published = page.client.publish(key, 1);
    listener.stop();
    await published;
  });

  test("until the timeout", async (t) => {
    const page = openPage(t, {
      keyToken: () => new Promise(() => {}),
      centrifuge: { timeout: 3000 },
    });
    const key = uniqueKey("room:");
    const listener = listen(page, key);
    await page.client.publish(key, 1);
    assert.equal(listener.state.status, "loading");
  });
});
