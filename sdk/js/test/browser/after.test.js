import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { range, uniqueKey, until } from "../server/support.js";
import { backend, listen, openPage } from "./support.js";

const position = async (key) => (await backend.keyInfo(key)).position;
const pushAll = (key, list) => backend.pushBatch(list.map((data) => ({ key, data })));

async function join(page, key) {
  const other = listen(page, key);
  await other.reaches("live");
  return other;
}

// Each situation returns a key, and may return a function that adds another listener to the page.
const situations = {
  "the only listener": () => [uniqueKey("room:")],
  "a namespace without history": () => [uniqueKey("nohistory:")],
  "a key of the token that may not resume"({ channels }) {
    channels.push(uniqueKey("noresume:"));
    return channels;
  },
  "a personal key": (page) => [`own:#${page.user}`],
  "a personal key beside a listener": (page) => [`own:#${page.user}`, join],
  "beside an earlier listener": () => [uniqueKey("room:"), join],
  "beside a listener of the same moment": () => [uniqueKey("room:"), listen],
};

for (const [name, prepare] of Object.entries(situations)) {
  describe(name, { concurrency: true }, () => {
    /** Renders a page, calls `meanwhile`, and subscribes after the rendered position. */
    async function load(t, rendered, meanwhile) {
      const page = openPage(t);
      const [key, addOther] = prepare(page);
      await pushAll(key, rendered);
      const after = await position(key);
      await meanwhile(key);
      const adding = addOther?.(page, key);
      const other = addOther === join ? await adding : adding;
      return { page, key, other, listener: listen(page, key, after) };
    }

    for (const rendered of [[], ["rendered"]]) {
      test(`gets what follows ${rendered.length} rendered messages`, async (t) => {
        const { listener, other } = await load(t, rendered, (key) => pushAll(key, ["a", "b"]));
        assert.deepEqual(await listener.drain(), ["a", "b"]);
        if (other) assert.deepEqual(await other.drain(), []);
      });
    }

    test("gets nothing if nothing has followed", async (t) => {
      const { listener } = await load(t, ["rendered"], () => {});
      assert.deepEqual(await listener.drain(), []);
    });

    test("gets a long backlog and concurrent pushes once and in order", async (t) => {
      const { key, listener } = await load(t, [], (key) => pushAll(key, range(250)));
      for (let i = 250; i < 280; i++) await backend.push(key, i);
      assert.deepEqual(await listener.drain(), range(280));
    });

    test("gets a backlog that is too large for one response", async (t) => {
      const large = range(30).map((i) => `${i}`.padEnd(50_000, "x"));
      const { listener } = await load(t, [], (key) => pushAll(key, large));
      assert.deepEqual((await listener.drain()).map(parseFloat), range(30));
    });

    for (const [deleted, want] of [
      [[0], ["(gap)", "b"]],
      [[1], ["(gap)", "a"]],
      [[0, 1], ["(gap)"]],
    ]) {
      test(`gets one gap if the messages ${deleted} are missing`, async (t) => {
        const { listener } = await load(t, ["rendered"], async (key) => {
          const pushed = await pushAll(key, ["a", "b"]);
          await backend.deleteMessages(
            key,
            deleted.map((i) => pushed[i].id),
          );
        });
        assert.deepEqual(await listener.drain(), want);
      });
    }

    test("continues after a lost connection and after reconnect", async (t) => {
      const { page, key, listener, other } = await load(t, [], (key) => pushAll(key, ["a"]));
      await until(() => listener.events.length === 1);
      other?.stop();
      page.go("offline");
      await pushAll(key, ["b"]);
      page.go("online");
      await until(() => listener.events.length >= 2);
      page.client.close(); // The element does this when its page is kept for the Back button.
      await pushAll(key, ["c"]);
      page.client.reconnect();
      assert.deepEqual(await listener.drain(), ["a", "b", "c"]);
    });
  });
}

for (const prefix of ["cache:", "cache:short:"]) {
  for (const situation of ["alone", "beside a listener", "in the token"]) {
    test(`${prefix} gives only its newest message ${situation}`, async (t) => {
      const page = openPage(t);
      const keys = [uniqueKey(prefix), uniqueKey(prefix)];
      const [full, current] = keys;
      if (situation === "in the token") page.channels.push(...keys);
      await pushAll(full, range(150));
      const [, { id }] = await pushAll(current, ["old", "rendered"]);
      if (situation === "beside a listener") for (const key of keys) await join(page, key);

      assert.deepEqual(await listen(page, full, "0").drain(), [149]);
      assert.deepEqual(await listen(page, current, id).drain(), []);
    });
  }
}

test("a restored page begins again at its ID, even without the history", async (t) => {
  const [page, key] = [openPage(t), uniqueKey("nohistory:")];
  const after = await position(key);
  await pushAll(key, ["a"]);
  const first = listen(page, key, after);
  await until(() => first.events.length === 1);
  first.stop();
  assert.deepEqual(await listen(page, key, after).drain(), ["a"]);
});

test("two listeners begin at their own IDs", async (t) => {
  const [page, key] = [openPage(t), uniqueKey("room:")];
  const [a, b] = await pushAll(key, ["a", "b", "c"]);
  const [early, late] = [listen(page, key, a.id), listen(page, key, b.id)];
  assert.deepEqual(await early.drain(), ["b", "c"]);
  assert.deepEqual(await late.drain(), ["c"]);
});

test("a device's older position does not replay what the page shows", async (t) => {
  const page = openPage(t, { device: "laptop" });
  for (const key of [`own:#${page.user}`, uniqueKey("room:")]) {
    const [, { id }] = await pushAll(key, ["old", "rendered", "new"]);
    assert.deepEqual(await listen(page, key, id).drain(), ["new"]);
  }
});

for (const [prefix, hasOther, code] of [
  ["nohistory:", true, "forbidden"],
  ["liveonly:", false, "forbidden"],
  ["unstored:", false, "not_enabled"],
  ["unstored:", true, "not_enabled"],
]) {
  test(`${prefix} fails with ${code} ${hasOther ? "beside a listener" : "alone"}`, async (t) => {
    const [page, key] = [openPage(t), uniqueKey(prefix)];
    const after = await position(key);
    await pushAll(key, ["a"]);
    const other = hasOther && (await join(page, key));
    const listener = listen(page, key, after);
    await listener.reaches("failed");
    assert.equal(listener.state.error.code, code);
    if (other) assert.deepEqual(await other.drain(), []);
    assert.deepEqual(listener.events, []);
  });
}

test("an ID that is missing from the page is refused", (t) => {
  const page = openPage(t);
  for (const after of ["", "undefined", "None", "{{ after }}", "1-2-3"])
    assert.throws(() => listen(page, "room:1", after), /after must be a message ID/);
  assert.throws(() => listen(page, "room:1", "1797964219"), /looks like seconds/);
});
