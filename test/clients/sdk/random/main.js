// Disturbs two clients in a random order, and checks that their values then equal the node's. The
// argument is the seed, which fixes the steps but not their timing. To start or restart the node,
// the program prints its JWT secret, and reads its URLs from the input.

import assert from "node:assert/strict";
import { createHash, createHmac } from "node:crypto";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { createBackend, eventually } from "../support.js";
import { Tab, users } from "./tab.js";

let draws = 0;
const pick = (choices) => choices[createHash("sha256").update(`${process.argv[2]} ${draws++}`).digest().readUInt32BE() % choices.length];
const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const never = () => new Promise(() => {});
let secret = "a secret for the random test of the JavaScript package";
let count = 0;

const world = {
  text: "",
  list: async (key) => (await world.backend.messages(key, { limit: 1000 })).messages,
  read: async (key) => (await world.list(key)).map(({ data }) => data),
  signExpired(claims) {
    const signed = [{ alg: "HS256" }, { ...claims, iat: 1e9, exp: 1e9 + 1 }].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
    return `${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`;
  },
};
globalThis.document = new EventTarget();

// The first app names its user. The second app never does, so only its short tokens reveal changes.
const named = new Tab("the first tab", world, 600);
const unnamed = new Tab("the second tab", world, 3);
const tabs = [named, unnamed];

async function restart(nextSecret = secret) {
  tabs.forEach(({ link }) => (link.target = undefined));
  console.log(nextSecret);
  const [url, adminURL] = (await input.next()).value.split(" ");
  world.backend = createBackend(adminURL, (secret = nextSecret));
  tabs.forEach(({ link }) => (link.target = url));
}

async function write() {
  const text = `${count++}ö\r\n😀`;
  world.text += text;
  await world.backend.pushBatch(["room:1", "secret:1", ...users.map((user) => `inbox:#${user}`)].map((key) => ({ key, data: text })));
  await world.backend.appendText("answer:text", text);
  await world.backend.appendToStream("answer:json", text);
}

function setHidden(hidden) {
  Object.assign(document, { hidden }).dispatchEvent(new Event("visibilitychange"));
}

const expectTyped = (promise) => void promise.catch((error) => assert.equal(error.name, "GopushError"));
const otherUser = ({ login }) => users.find((user) => user !== login);

const steps = {
  write,
  restart: () => restart(),
  reset: ({ link }) => link.reset(),
  kill: ({ link }) => link.kill(),
  blackHole: ({ link }) => Object.assign(link, { isDead: true }).kill(),
  missPing: (tab) => tab.missPing(),
  hide: () => setHidden(true),
  show: () => setHidden(false),
  mount: (tab) => tab.mount(pick(Object.keys(tab.values))),
  markRead: (tab) => expectTyped(tab.values[pick(users)].markRead()),
  publish: () => expectTyped(named.client.publish("room:1", `from ${named.login} ${count++}`)),
  expiredToken: (tab) => tab.tokenFaults.push(() => tab.login && world.signExpired({ sub: tab.login })),
  expiredKeyToken: (tab) => (tab.hasExpiredKeyToken = true),
  failingToken: (tab) => tab.tokenFaults.push(() => Promise.reject(new Error("the backend is down"))),
  hangingToken: (tab) => tab.tokenFaults.push(never),
  slowToken: (tab) => tab.tokenFaults.push(() => sleep(200, tab.sign())),
  staleToken: () => named.tokenFaults.push(() => named.tokens[otherUser(named)] ?? named.sign()),
  async deleteMessage() {
    const key = `inbox:#${pick(users)}`;
    await world.backend.deleteMessages(key, (await world.list(key)).slice(-1).map(({ id }) => id));
  },
  changeUser(tab) {
    // If the login changed back unnoticed, the node would rightly have refused the token for a key.
    const isTold = tab === named || !tab.login || !tab.knowsLogin;
    Object.assign(tab, { login: otherUser(tab), knowsLogin: isTold });
    if (tab === named) tab.client.setUser(tab.login);
    else if (isTold) tab.client.reconnect();
  },
  signOut(tab) {
    Object.assign(tab, { login: null, knowsLogin: true });
    return tab.client.signOut();
  },
};

/** Returns what `describe` of a tab must return, according to the node. */
async function findTruth({ login, values }) {
  if (!login) return Object.fromEntries(Object.keys(values).map((name) => [name, ["failed", "unauthorized"]]));
  const { backend, read, text } = world;
  const [{ unread }] = await backend.unread(login, [`inbox:#${login}`]);
  const room = await read("room:1");
  return {
    [login]: ["live", (await read(`inbox:#${login}`)).reverse(), unread],
    [otherUser({ login })]: ["failed", "forbidden"],
    feed: ["live", room],
    rows: ["live", room],
    secret: ["live", await read("secret:1")],
    presence: ["live", (await backend.presence("room:1")).clients.map(({ client }) => client).sort()],
    text: ["live", text],
    json: ["live", text],
  };
}

/** Repairs the network, adds data, and waits until every value equals the node's. */
async function settle(label, { missesPings = true } = {}) {
  console.error(`settle after ${label}`);
  tabs.forEach(({ link }) => (link.isDead = false));
  await write();
  for (const tab of tabs) {
    await eventually(async () => {
      if (missesPings) tabs.forEach((tab) => tab.missPing());
      const shown = tab.describe();
      // The node is asked only when the tab claims to be up to date.
      for (const [name, { state }] of Object.entries(tab.values)) {
        assert.ok(state.status === "live" || state.status === "failed", `${tab.name}: ${name} is ${state.status}: ${state.error}`);
      }
      assert.deepEqual({ [tab.name]: shown }, { [tab.name]: await findTruth(tab) });
    });
    tab.knowsLogin = true;
    for (const { data, sender } of tab.values.feed.state.messages ?? []) {
      if (sender) assert.equal(data.split(" ")[1], sender.user, "a message was sent in another user's name");
    }
  }
}

/** Causes the faults that a random order would rarely reach, or would repair by chance. */
async function runFixedSteps() {
  named.loadFaults.push(never);
  named.mount("rows");
  await eventually(() => assert.equal(named.loadFaults.length, 0));
  named.link.kill();
  steps.hide();
  steps.show();
  steps.expiredKeyToken(unnamed);
  await eventually(() => assert.ok(!unnamed.hasExpiredKeyToken));
  await settle("a link that died in a hidden tab, and an expired token for a key", { missesPings: false });

  steps.hangingToken(named);
  named.client.reconnect();
  steps.expiredToken(unnamed);
  await eventually(() => assert.equal(unnamed.tokenFaults.length, 0));
  await settle("a token request that hangs, and an expired token at a refresh");

  await assert.rejects(named.client.publish("room:1", "x".repeat(2e6)), { name: "GopushError" });
  steps.changeUser(unnamed);
  await settle("a command that is too large, and a refreshed token of another user");

  await restart(`${secret}, replaced`);
  await settle("a change of the signing key");
}

await restart();
await world.backend.createStream("answer:text", { type: "text" });
await world.backend.createStream("answer:json");
for (const tab of tabs) await tab.open();
named.client.setUser(named.login);
await settle("the start");
await runFixedSteps();
for (let round = 1; round <= 8; round++) {
  for (let i = 0; i < 15; i++) {
    const [name, tab] = [pick([...Object.keys(steps), "write", "write", "publish", "changeUser", "changeUser"]), pick(tabs)];
    console.error(`  ${name} in ${tab.name}`);
    await steps[name](tab);
    const pause = pick([0, 0, 1, 10, 100]);
    if (pause) await sleep(pause);
  }
  await settle(`round ${round}`);
}
process.exit();
