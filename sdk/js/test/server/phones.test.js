import assert from "node:assert/strict";
import { test } from "node:test";
import { connect as connectApp } from "../../dist/browser/index.js";
import { connect, node, range, uniqueKey, until } from "./support.js";

const backend = connect({ fetch });
const realFetch = fetch;
const newPhone = () => ({ app: "expo", token: `ExponentPushToken[${crypto.randomUUID()}]` });
const countPhones = async (user) => (await backend.phones(user)).phones.length;

/** Starts an app whose storage has the given items. Without a user, it has no token. */
function startApp(t, user, items = new Map()) {
  const storage = {
    getItem: async (name) => items.get(name),
    setItem: async (name, value) => items.set(name, value),
  };
  const websocket = class {
    close() {}
  }; // These tests need no connection.
  const app = connectApp({
    url: node.public,
    storage,
    token: async () => user && backend.signToken(user),
    centrifuge: { timeout: 60000, websocket },
  });
  t.after(() => app.close());
  return app;
}

test("a backend registers, imports, tests and removes phones", async () => {
  const [a, b, c] = range(3).map(newPhone);
  const { id } = await backend.registerPhone("ada", a);
  assert.deepEqual(
    (await backend.testPhones("ada")).results.map(({ outcome }) => outcome),
    ["accepted"],
  );
  const unknown = { ...a, app: "unknown" };
  const { imported, skipped, refused } = await backend.importPhones(
    [a, b, ...range(999).map(() => unknown), c].map((phone) => ({ ...phone, user: "ada" })),
  );
  assert.deepEqual([imported, skipped, refused.at(-1).index], [2, 1, 1000]);
  await assert.rejects(backend.removePhone("ada", { id: undefined }), TypeError);
  for (const phone of [{ id }, b])
    assert.deepEqual(await backend.removePhone("ada", phone), { removed: 1 });
  assert.deepEqual(await backend.removeAllPhones("ada"), { removed: 1 });
});

test("the removal after a sign-out outlasts a restart and failures", async (t) => {
  const [user, items] = [uniqueKey("user"), new Map()];
  const app = startApp(t, user, items);
  await app.registerPhone(newPhone());
  const network = t.mock.method(globalThis, "fetch", async () =>
    Promise.reject(new Error("offline")),
  );
  await app.signOut();
  await until(() => network.mock.callCount() > 0);
  assert.equal(await countPhones(user), 1);

  const saved = new Map(items);
  items.clear(); // The first run of the app can no longer remove the phone.
  const failures = [new Response("", { status: 503 }), new Response("<h1>Hotel network</h1>")];
  network.mock.mockImplementation(async (...request) => failures.shift() ?? realFetch(...request));
  startApp(t, null, saved);
  await until(() => [...saved.values()].join() === "[]");
  assert.equal(await countPhones(user), 0);
});

test("a sign-out during the registration removes the phone", async (t) => {
  const user = uniqueKey("user");
  const app = startApp(t, user);
  t.mock.method(
    globalThis,
    "fetch",
    (...request) => app.signOut().then(() => realFetch(...request)),
    { times: 1 },
  );
  await app.registerPhone(newPhone());
  await until(async () => (await countPhones(user)) === 0);
});

test("a sign-out removes a phone whose secret has not arrived", async (t) => {
  const user = uniqueKey("user");
  const app = startApp(t, user);
  t.mock.method(
    globalThis,
    "fetch",
    (...request) => realFetch(...request).then(() => Promise.reject(new Error("lost"))),
    { times: 1 },
  );
  await assert.rejects(app.registerPhone(newPhone()), { code: "offline" });
  assert.equal(await countPhones(user), 1);
  await app.signOut();
  await until(async () => (await countPhones(user)) === 0);
});

test("a new sign-in cancels the waiting removal", async (t) => {
  const [user, phone] = [uniqueKey("user"), newPhone()];
  const app = startApp(t, user);
  await app.registerPhone(phone);
  const network = t.mock.method(globalThis, "fetch", async (url, init) =>
    init.method === "DELETE" ? Response.error() : realFetch(url, init),
  );
  await app.signOut();
  app.setUser(user);
  await app.registerPhone(phone);
  network.mock.restore();
  // This request waits behind any removal that is still due.
  await assert.rejects(app.registerPhone({ ...phone, app: "unknown" }), { code: "refused" });
  assert.equal(await countPhones(user), 1);
});

test("a new token or another user ends the previous registration", async (t) => {
  const [user, items] = [uniqueKey("user"), new Map()];
  const app = startApp(t, user, items);
  await app.registerPhone(newPhone());
  await app.registerPhone(newPhone());
  await until(async () => (await countPhones(user)) === 1);
  startApp(t, "ben", items).setUser("ben");
  await until(async () => (await countPhones(user)) === 0);
});

test("the first token of another user ends the previous registration", async (t) => {
  const [user, items] = [uniqueKey("user"), new Map()];
  await startApp(t, user, items).registerPhone(newPhone());
  startApp(t, "ben", items).connection.watch(() => {});
  await until(async () => (await countPhones(user)) === 0);
});

test("a sign-out removes the phone although the storage is full", async (t) => {
  const user = uniqueKey("user");
  const app = startApp(t, user, { get() {}, set: () => Promise.reject(new Error("full")) });
  await assert.rejects(app.registerPhone(newPhone()), { code: "push_failed" });
  assert.equal(await countPhones(user), 1);
  await assert.rejects(app.signOut(), { code: "push_failed" });
  await until(async () => (await countPhones(user)) === 0);
});

test("a phone cannot register without a storage", async () => {
  await assert.rejects(
    connectApp({ url: node.public }).registerPhone(newPhone()),
    /option storage/,
  );
});
