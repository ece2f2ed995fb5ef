import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, node, range, setup, storedData, subscribe, uniqueKey, until } from "./support.js";

const gopush = connect();

test("a signed token identifies its user until the user is banned", async (t) => {
  const [user, key] = [uniqueKey("zoë/"), uniqueKey("room:")];
  const token = await gopush.signToken(user, { info: { name: "Zoë" }, claims: { sub: "other" } });
  const subscriber = await subscribe(t, key, token);
  await until(async () => (await gopush.presence(key)).num_users === 1);
  const [member] = (await gopush.presence(key)).clients;
  assert.deepEqual([member.user, member.info], [user, { name: "Zoë" }]);
  assert.deepEqual((await gopush.user(user)).connections[0].keys, [key]);
  assert.deepEqual(
    (await gopush.usersOnline([user, 7])).users.map((status) => status.online),
    [true, false],
  );

  assert.deepEqual(await gopush.disconnectUser(user, { code: 4501, text: "moved" }), { closed: 1 });
  assert.equal((await subscriber.next()).end, "disconnected");
  assert.equal((await subscribe(t, key, token)).status, 200);
  assert.deepEqual(await gopush.revokeUser(user, { reason: "spam & ham" }), { closed: 1 });
  assert.equal((await subscribe(t, key, token)).status, 403);
  assert.equal((await subscribe(t, key, await gopush.signToken(user))).status, 200);
});

test("a token for a key opens only that key, and needs the right secret", async (t) => {
  const key = uniqueKey("secret:");
  const sign = (jwtSecret) => connect({ jwtSecret }).signToken("42", { channel: key });
  const token = await sign(`${setup.jwtSecret}\n`);
  assert.equal((await subscribe(t, key, token)).status, 200);
  assert.equal((await subscribe(t, uniqueKey("secret:"), token)).status, 403);
  assert.equal((await subscribe(t, key, await sign("another secret of enough bytes"))).status, 403);
  const { iat, exp } = JSON.parse(Buffer.from(token.split(".")[1], "base64url"));
  assert.equal(exp - iat, 600);
});

test("a token for a key can allow publishing", async () => {
  const token = await gopush.signToken("42", { channel: "stage", allow: ["pub"] });
  assert.deepEqual(JSON.parse(Buffer.from(token.split(".")[1], "base64url")).allow, ["pub"]);
  for (const options of [
    { allow: ["pub"] },
    { channel: "stage", allow: "pub" },
    { channel: "stage", allow: ["publish"] },
  ]) {
    await assert.rejects(gopush.signToken("42", options), /allow must be/);
  }
});

test("registered tokens can be revoked one by one", async (t) => {
  const key = uniqueKey("secret:");
  const first = await gopush.registerToken(key);
  const second = await gopush.registerToken(key, { user: "ada", lifetime: 600 });
  assert.equal((await subscribe(t, key, first.token)).status, 200);
  assert.deepEqual(await gopush.revokeToken(key, first.token), { revoked: 1, closed: 1 });
  assert.equal((await subscribe(t, key, first.token)).status, 403);
  assert.equal((await subscribe(t, key, second.token)).status, 200);
  assert.deepEqual(await gopush.revokeAllTokens(key), { revoked: 1, closed: 1 });
});

test("messages are listed and deleted", async () => {
  const key = uniqueKey();
  const ids = (await gopush.pushBatch(range(150).map((data) => ({ key, data })))).map(
    ({ id }) => id,
  );
  const page = await gopush.messages(key, { reverse: true, limit: 2, before: ids[10] });
  assert.deepEqual([page.messages.map(({ data }) => data), page.next], [[9, 8], ids[8]]);
  assert.deepEqual(await gopush.deleteMessages(key, ids.slice(1)), { deleted: 149 });
  const headers = { Authorization: `Bearer ${setup.apiKey}` };
  await fetch(`${node.admin}/v1/push/${key}`, { method: "POST", headers, body: "plain text" });
  assert.deepEqual(await storedData(gopush, key), [0, "plain text"]);
  assert.deepEqual(await gopush.deleteAllMessages(key), { deleted: 2 });
});

test("the backend counts unread messages, marks them as read and removes receipts", async () => {
  const user = uniqueKey("user:");
  const keys = range(101).map(() => uniqueKey("room:"));
  const key = keys[100];
  const pushed = await gopush.pushBatch(range(3).map((data) => ({ key, data })));
  const counts = await gopush.unread(user, keys);
  assert.deepEqual(
    counts.map((count) => count.key),
    keys,
  );
  assert.deepEqual(counts[100], { key, acknowledged: "0-0", unread: 3 });
  assert.deepEqual(await gopush.markRead(key, user, pushed[0].id), {
    acknowledged: pushed[0].id,
    unread: 2,
  });
  assert.deepEqual(await gopush.markRead(key, user), { acknowledged: pushed[2].id, unread: 0 });
  await gopush.markRead(key, "other");
  assert.deepEqual(
    (await gopush.receipts(key, { user })).receipts.map((receipt) => receipt.user),
    [user],
  );
  assert.deepEqual(await gopush.removeReceipts(key, "other"), { deleted: 1 });
  assert.deepEqual(await gopush.eraseUser(user), { closed: 0, deleted: 1 });
  assert.deepEqual((await gopush.receipts(key)).receipts, []);
});

async function exportedLines(client, user) {
  const lines = [];
  for await (const line of client.exportUser(user)) lines.push(line);
  return lines;
}

test("a user's keys are listed and exported", async () => {
  const user = uniqueKey("zoë/");
  const keys = [`own:a#${user}`, `own:b#${user}`];
  const text = "€".repeat(50_000); // A line spans several chunks of the response.
  for (const key of keys) await gopush.push(key, text, { expire: 600 });
  assert.deepEqual(await gopush.userKeys(user, { prefix: "own:b" }), { keys: [keys[1]] });
  const messages = (await exportedLines(gopush, user)).filter(({ type }) => type === "message");
  assert.deepEqual(
    messages.map(({ key, data }) => [key, data.payload]),
    keys.map((key) => [key, text]),
  );
});

test("an export without its last line fails", async () => {
  const client = connect({ fetch: async () => new Response('{"type":"user","data":{}}\n') });
  await assert.rejects(exportedLines(client, "ada"), /cut off/);
});
