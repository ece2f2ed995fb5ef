import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { uniqueKey, until } from "../server/support.js";
import { backend, listen, openPage } from "./support.js";

/** Returns a visitor's page. Its function `token` returns null until a user has signed in. */
function openVisitorPage(t, options) {
  let token = Promise.resolve(null);
  const page = openPage(t, { token: () => token, ...options });
  page.client.setUser("");
  /** Names the user, whose token arrives only after the function `meanwhile` has ended. */
  page.signIn = (user, meanwhile) => {
    token = meanwhile().then(() => backend.signToken(user));
    page.client.setUser(user);
    return token;
  };
  return page;
}

/** Pushes a message, and waits until the listener has it. */
async function deliver(key, listener, data) {
  await listener.reaches("live");
  await backend.push(key, data);
  await until(() => listener.events.includes(data));
}

describe("a visitor", { concurrency: true }, () => {
  for (const device of [undefined, "phone"]) {
    test(`reads only public keys, with the device ${device}`, async (t) => {
      const page = openVisitorPage(t, { device });
      const key = uniqueKey("public:");
      const listener = listen(page, key);
      await deliver(key, listener, 1);
      page.go("offline");
      await backend.push(key, 2);
      page.go("online");
      assert.deepEqual(await listener.drain(), [1, 2]);

      const closed = listen(page, uniqueKey("room:"));
      await closed.reaches("failed");
      assert.equal(closed.state.error.code, "forbidden");
    });
  }

  test("must be named, because null means that the user is signed out", async (t) => {
    const listener = listen(openPage(t, { token: async () => null }), uniqueKey("public:"));
    await listener.reaches("failed");
    assert.equal(listener.state.error.code, "unauthorized");
  });

  for (const prefix of ["public:", "public:nohistory:"]) {
    for (const seen of [[], [1]]) {
      test(`signs in without a gap after ${seen.length} messages in ${prefix}`, async (t) => {
        const page = openVisitorPage(t);
        const key = uniqueKey(prefix);
        await backend.push(key, "before the visit");
        const listener = listen(page, key);
        await listener.reaches("live");
        for (const data of seen) await deliver(key, listener, data);
        await page.signIn(page.user, () => backend.push(key, 2));
        assert.deepEqual(await listener.drain(), [...seen, 2]);
      });
    }
  }

  test("keeps the position of each listener while the user is unknown", async (t) => {
    const page = openVisitorPage(t);
    const key = uniqueKey("public:");
    const feed = page.client.feed(key);
    feed.watch(() => {});
    const listeners = [listen(page, key), listen(page, key)];
    await deliver(key, listeners[1], 1);
    page.client.setUser(undefined);
    await backend.push(key, 2);
    await page.signIn(page.user, () => backend.push(key, 3));
    await until(() => feed.state.messages?.length === 3);
    await Promise.all(listeners.map((listener) => listener.reaches("live")));
    for (const listener of listeners) assert.deepEqual(await listener.drain(), [1, 2, 3]);
  });

  test("with an anonymous token continues after reconnect()", async (t) => {
    let token = backend.signToken("");
    const page = openPage(t, { token: () => token });
    const key = uniqueKey("public:");
    const listener = listen(page, key);
    await deliver(key, listener, 1);
    token = backend.push(key, 2).then(() => backend.signToken(page.user));
    page.client.reconnect();
    assert.deepEqual(await listener.drain(), [1, 2]);
  });

  for (const prefix of ["public:liveonly:", "public:unstored:"]) {
    test(`gets a gap in ${prefix}, which cannot be resumed`, async (t) => {
      const page = openVisitorPage(t);
      const key = uniqueKey(prefix);
      const listener = listen(page, key);
      await deliver(key, listener, 1);
      await page.signIn(page.user, () => backend.push(key, 2));
      assert.deepEqual(await listener.drain(), [1, "(gap)"]);
    });
  }

  test("passes a position to one user only", async (t) => {
    const page = openVisitorPage(t);
    const key = uniqueKey("public:");
    const listener = listen(page, key);
    await deliver(key, listener, 1);
    await page.signIn(page.user, () => backend.push(key, 2));
    await deliver(key, listener, 3);
    await page.signIn(uniqueKey("user"), () => backend.push(key, 4));
    assert.deepEqual(await listener.drain(), [1, 2, 3, "(gap)"]);
  });

  test("does not acknowledge messages for the user's device", async (t) => {
    const page = openVisitorPage(t, { device: "phone" });
    const key = uniqueKey("public:");
    const { id } = await backend.push(key, "acknowledged");
    const earlier = openPage(t, { token: () => backend.signToken(page.user) });
    await earlier.client.rpc("gopush.ack", { key, device: "phone", id });
    await backend.push(key, "missed by the device");

    const listener = listen(page, key);
    await deliver(key, listener, 1);
    await page.signIn(page.user, () => backend.push(key, 2));
    assert.deepEqual(await listener.drain(), [1, "(gap)", "missed by the device", 1, 2]);
  });
});
