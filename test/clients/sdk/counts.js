// Checks the counts that inboxes keep by themselves. The arguments are the node's public URL, its
// admin URL, its JWT secret and a seed. The keys "small:" hold 12 messages.
//
// For a cluster, the public URL of a second node follows, and then a URL below which "/cut" breaks
// the links between the nodes, and "/mend" restores them. The last argument is the package to test.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createRequire } from "node:module";
import { createConnection } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { Centrifuge } from "centrifuge";
import { createBackend } from "./support.js";

const WebSocket = createRequire(new URL("../centrifuge/", import.meta.url))("ws");
const [url, adminURL, secret, seed, otherURL, linksURL, module] = process.argv.slice(2);
const { connect } = await import(module ?? "gopush");
const backend = createBackend(adminURL, secret);

let draws = 0;
function pick(choices) {
  const hash = createHash("sha256").update(`${seed} ${draws++}`).digest();
  return choices[hash.readUInt32BE() % choices.length];
}

// The package's short pauses are shortened further. Its delays of up to a minute end only when the
// test lets a minute pass, so that they cannot repair a count by chance.
const real = { setTimeout, clearTimeout };
const waiting = new Map();
const delays = [];
globalThis.setTimeout = (callback, delay, ...rest) => {
  if (!new Error().stack.split("\n")[2].includes("/dist/browser/") || delay > 60000)
    return real.setTimeout(callback, delay, ...rest);
  delays.push(delay);
  if (!(delay > 200)) return real.setTimeout(callback, 1);
  const timer = {};
  waiting.set(timer, callback);
  return timer;
};
globalThis.clearTimeout = (timer) => waiting.delete(timer) || real.clearTimeout(timer);

function passMinute() {
  for (const [timer, callback] of [...waiting]) if (waiting.delete(timer)) callback();
}

async function until(check) {
  const deadline = Date.now() + 50000;
  for (let pause = 1; ; pause = Math.min(2 * pause, 200)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
    await sleep(pause);
  }
}

async function request(method, path, body) {
  const response = await fetch(adminURL + path, { method, body });
  assert.ok(response.ok || response.status === 404, `${method} ${path}: ${response.status}`);
  return response.json();
}

const push = (key, query = "") => request("POST", `/v1/push/${key}?${query}`, "1");
const list = (key) => request("GET", `/v1/keys/${key}/inbox?user=ada&view=all`);

/** Pushes a message and trims the key in one command, which only the Redis protocol can do. */
async function pushAndTrim(key, length) {
  const words = ["XADD", key, "MAXLEN", `${length}`, "*", "msg", "1"];
  const { port, hostname } = new URL(adminURL);
  const socket = createConnection(port, hostname);
  socket.write(`*${words.length}\r\n${words.map((w) => `$${w.length}\r\n${w}\r\n`).join("")}`);
  assert.match(`${await once(socket, "data")}`, /^\$\d/);
  socket.destroy();
}

let opened = 0;

/** Opens a client with one inbox for each of the options. It records its calls, or refuses them. */
async function openDevice(key, ...options) {
  const device = { calls: [], isRefused: false };
  const websocket = class extends WebSocket {
    send(data) {
      device.socket = this;
      for (const line of data.split("\n")) {
        const { id, rpc } = JSON.parse(line);
        if (rpc) device.calls.push(rpc.method);
        if (!rpc || !device.isRefused) super.send(line);
        else {
          const error = { code: 111, message: "too many requests", temporary: true };
          setImmediate(() => this.emit("message", JSON.stringify({ id, error }), false));
        }
      }
    }
  };
  const centrifuge = { websocket, timeout: 90000, minReconnectDelay: 1, maxReconnectDelay: 20 };
  const node = otherURL && opened++ % 2 ? otherURL : url;
  device.client = connect({ url: node, centrifuge, token: () => backend.signToken("ada") });
  device.inboxes = options.map((option) => device.client.inbox(key, option));
  device.inboxes.forEach((inbox) => inbox.watch(() => {}));
  await agree(key, [device]);
  return device;
}

/** Waits until all inboxes have the node's counts. It calls `pass` before each attempt. */
function agree(key, devices, pass = () => {}) {
  return until(async () => {
    pass();
    const { unread, unseen } = await list(key);
    const shown = devices.flatMap(({ inboxes }) =>
      inboxes.map(({ state }) => `${state.status} ${state.unread} ${state.unseen}`),
    );
    assert.deepEqual(shown, Array(shown.length).fill(`live ${unread} ${unseen}`));
  });
}

async function testCallsOfOnePage(key) {
  for (let i = 0; i < 12; i++) await push(key, i === 11 ? "replace=likes" : "");
  const device = await openDevice(key, { view: "inbox", pageSize: 3 });
  const [inbox] = device.inboxes;
  async function expectCalls(step, ...wanted) {
    await agree(key, [device]);
    passMinute();
    await agree(key, [device]);
    assert.deepEqual(device.calls.splice(0), wanted, `${key}: the calls after ${step}`);
  }
  async function receive(query) {
    const { id } = await push(key, query);
    await until(() => assert.ok(inbox.state.messages.some((message) => message.id === id)));
    await expectCalls(`a push with "${query}"`);
    return id;
  }
  await expectCalls("opening", "gopush.inbox");
  await inbox.markSeen();
  await expectCalls("the bell", "gopush.mark");
  const id = await receive("");
  await receive(`edit=${id}`);
  await receive("expire=0");
  if (key.startsWith("room:")) await receive("replace=likes");
  await device.client.publish(key, 1);
  await receive("");
  await inbox.mark([id], "read");
  await expectCalls("a click", "gopush.mark");
  assert.ok(inbox.state.messages.every((message) => !("expires" in message)));
  await pushAndTrim(key, 5);
  await expectCalls("a push that trims", "gopush.inbox");
  device.client.close();
}

async function testRetriesAreSpread(key) {
  const { id } = await push(key);
  const pages = Array.from({ length: 40 }, (_, i) => ({ pageSize: i + 1 }));
  const device = await openDevice(key, ...pages);
  device.isRefused = true;
  delays.length = 0;
  await backend.deleteMessages(key, [id]);
  await until(() => assert.ok(device.inboxes.every(({ state }) => state.error)));
  assert.ok(Math.max(...delays) - Math.min(...delays) > 800, `the retries wait ${delays} ms`);
  device.isRefused = false;
  await agree(key, [device], passMinute);
  device.client.close();
}

function testOtherCentrifugeIsRefused() {
  const method = Centrifuge.prototype._getPublicationContext;
  delete Centrifuge.prototype._getPublicationContext;
  const watch = () => connect({ url }).inbox("room:1").watch(() => {});
  assert.throws(watch, /version of centrifuge/);
  Centrifuge.prototype._getPublicationContext = method;
}

/** Deletes or marks a new message while the links are broken, and waits until all pages show that. */
async function loseNotice(key, devices, deletes) {
  const { id } = await push(key);
  const findAll = () =>
    devices.map(({ inboxes }) => inboxes[0].state.messages.find((message) => message.id === id));
  await until(() => assert.ok(findAll().every(Boolean)));
  await agree(key, devices, passMinute);
  const ticker = devices[1].client.lastMessage("room:ticker", {});
  ticker.watch(() => {});
  await until(() => assert.equal(ticker.state.status, "live"));
  await push("room:ticker");
  await until(() => assert.ok(ticker.state.last));

  await fetch(`${linksURL}/cut`);
  if (deletes) await backend.deleteMessages(key, [id]);
  else await pick(devices).inboxes[0].mark([id], "archived");
  await until(() => assert.ok(findAll().includes(undefined)));
  await fetch(`${linksURL}/mend`);
  // No minute passes, so that only the nodes can bring the other page up to date.
  await until(() => assert.deepEqual(findAll(), [undefined, undefined]));
  await agree(key, devices, passMinute);
  assert.ok(ticker.state.last, "a plain subscription has lost its latest message");
}

async function testRandomSteps(key) {
  let devices;
  let expiry = 0;
  const anyID = async () => pick((await list(key)).messages)?.id ?? (await push(key)).id;
  const anyInbox = () => pick(pick(devices).inboxes);
  // These calls overlap with the next steps, and fail if one of those cuts the connection.
  const calls = [];
  const begin = (call) => calls.push(call.catch((error) => assert.ok(error.temporary, error)));
  const steps = {
    push: () => push(key),
    replace: () => push(key, `replace=${pick([..."aabcde"])}`),
    edit: async () => push(key, `edit=${await anyID()}`),
    trim: () => pushAndTrim(key, 10),
    unstored: () => push(key, "expire=0"),
    publish: () => begin(pick(devices).client.publish(key, 1)),
    delete: async () => backend.deleteMessages(key, [await anyID()]),
    async mark() {
      const mark = pick(["read", "read", "unread", "archived", "unarchived"]);
      begin(anyInbox().mark([await anyID()], mark));
    },
    see: () => begin(anyInbox().markSeen()),
    acknowledge: async () => begin(anyInbox().markRead(await anyID())),
    reconnect: () => pick(devices).socket.terminate(),
    async expire() {
      await push(key, `expire=1${pick(["", "&replace=a"])}`);
      expiry = Date.now() + 1000;
    },
  };
  // Most other steps make the pages ask the node, which would hide a wrong count.
  const frequent = ["push", "push", "replace", "replace", "edit"];
  const names = [...Object.keys(steps), ...Array(5).fill(frequent).flat(), "mark", "mark"];
  for (let session = 0; session < 4; session++) {
    devices = [
      await openDevice(key, { pageSize: 3 }, { view: "archived", pageSize: 2 }),
      await openDevice(key, { view: "unread", pageSize: 2 }, { view: "inbox", pageSize: 50 }),
    ];
    for (let round = 0; round < 15; round++) {
      for (let i = pick([1, 1, 2, 5]); i > 0; i--) {
        const name = pick(names);
        console.error(`${key}, session ${session}, round ${round}: ${name}`);
        await steps[name]();
      }
      await Promise.all(calls.splice(0));
      await until(() => assert.ok(Date.now() > expiry));
      await agree(key, devices, passMinute);
    }
    if (linksURL && session % 2 === 0) await loseNotice(key, devices, session === 0);
    devices.forEach(({ client }) => client.close());
  }
}

if (!linksURL) {
  testOtherCentrifugeIsRefused();
  await testRetriesAreSpread("room:retries");
}
for (const prefix of ["room:", "small:"]) {
  if (!linksURL) await testCallsOfOnePage(`${prefix}calls`);
  await testRandomSteps(`${prefix}random`);
}
process.exit();
