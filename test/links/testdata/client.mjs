// Runs one JavaScript client. Its argument is the type "options" of clients_linux_test.go. Requests
// and events are lines of JSON, in the format of tools/centrifuge.

import { readFileSync } from "node:fs";
import { connect as connectHTTP2 } from "node:http2";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import tls from "node:tls";

const { Kind, Transport, URL: url, Keys: keys, Token: token, PingDelay } = JSON.parse(process.argv[2]);
const [key] = keys;
const socketURL = url.replace("http", "ws");
const root = new URL("../../../", import.meta.url);
const load = (folder, name) => createRequire(new URL(`test/clients/${folder}/`, root))(name);
const tell = (event, data) => console.log(JSON.stringify({ event, data: JSON.stringify(data) }));
const deliver = ({ n }) => tell("publication", { n });

const network = new EventTarget();
let isOffline = false;

// Like a browser, ws offers compression, and cannot connect while the network is off.
globalThis.WebSocket = class extends load("centrifuge", "ws") {
  constructor(address, protocols) {
    const createConnection = (_, done) => done(new Error("the network is off"));
    super(address, protocols, isOffline ? { createConnection } : {});
  }
};

// After a WebSocket has failed to open, the package probes whether the node answers over HTTP.
const plainFetch = globalThis.fetch;
globalThis.fetch = (address, request) => {
  if (String(address).endsWith("/emulation") && request?.body === "{}") tell("probe");
  return plainFetch(address, request);
};

function centrifuge(build = "centrifuge") {
  const { Centrifuge } = load("centrifuge", build);
  const transport = Transport || "websocket";
  const endpoint = `${Transport ? url : socketURL}/connection/${transport}`;
  const client = new Centrifuge([{ transport, endpoint }], {
    token,
    emulationEndpoint: `${url}/emulation`,
    maxServerPingDelay: PingDelay,
  });
  const decode = (data) => (data instanceof Uint8Array ? JSON.parse(Buffer.from(data)) : data);
  for (const name of keys) {
    const subscription = client.newSubscription(name);
    subscription.on("subscribed", () => tell("subscribed"));
    subscription.on("publication", ({ data }) => deliver(decode(data)));
    subscription.subscribe();
  }
  client.on("disconnected", ({ code }) => tell(`disconnected ${code}`));
  client.connect();
  followNetwork(client);
}

function followNetwork(client) {
  network.addEventListener("offline", () => client.disconnect());
  network.addEventListener("online", () => client.connect());
}

function pusher() {
  // The lab has no host names. Unlike a browser, pusher-js would send the IP address as the server's
  // name, which Node.js refuses.
  const connectTLS = tls.connect;
  tls.connect = (options, onConnect) => connectTLS({ ...options, servername: "" }, onConnect);

  const Pusher = load("pusher", "pusher-js");
  const { hostname, port, protocol } = new URL(url);
  const client = new Pusher("key", {
    cluster: "none",
    wsHost: hostname,
    wsPort: port,
    wssPort: port,
    wsPath: `/s/${Date.now()}-${crypto.randomUUID()}`,
    forceTLS: protocol === "https:",
    enabledTransports: ["ws"],
    pongTimeout: Math.max(PingDelay, 30_000), // 30 seconds are the default.
  });
  const channel = client.subscribe(key.split(":").at(-1));
  channel.bind("pusher:subscription_succeeded", () => tell("subscribed"));
  channel.bind_global((_, data) => data?.text && deliver(data));
  followNetwork(client);
}

// The package gets no PingDelay, because it must find the right timeouts itself.
async function gopush() {
  const { connect } = await import(new URL("sdk/js/dist/browser/index.js", root));
  const client = connect({ url, token: async () => token, centrifuge: { networkEventTarget: network } });
  const onState = ({ status }) => status === "live" && tell("subscribed");
  if (Kind === "subscribe") return client.subscribe(key, { onState, onMessage: ({ data }) => deliver(data) });
  let newest = -1;
  client[Kind](key).watch((state) => {
    const values = state.chunks ?? state.messages?.map(({ data }) => data) ?? [];
    for (const value of values.filter(({ n }) => n > newest).sort((a, b) => a.n - b.n)) {
      newest = value.n;
      deliver(value);
    }
    onState(state);
  });
}

function eventSource() {
  const { EventSource } = load("centrifuge", "eventsource");
  new EventSource(`${url}/v1/sub/${key}?after=0`).onmessage = ({ data }) => deliver(JSON.parse(data).msg);
}

// The windows have the size of a browser's, so the client sends nothing while it receives.
function http2() {
  const session = connectHTTP2(url, { settings: { initialWindowSize: 6 << 20 } }, () => {
    session.setLocalWindowSize(15 << 20);
    const input = session.request({ ":path": `/v1/sub/${key}?after=0` });
    createInterface({ input }).on("line", (line) => line.includes('"msg"') && deliver(JSON.parse(line).msg));
  });
}

// Runs a program of the manual, without the call in its last line.
function sample(url) {
  const source = readFileSync(new URL(`docs/start/receive/${Kind}`, root), "utf8");
  new Function(source.replace(/^subscribe\(.*/m, "return subscribe;"))()({ url, key, token, onMessage: deliver });
}

const clients = {
  centrifuge,
  protobuf: () => centrifuge("centrifuge/build/protobuf"),
  pusher,
  eventSource,
  http2,
  "fetch.js": () => sample(url),
  "websocket.js": () => sample(`${socketURL}/sub`),
};
await (clients[Kind] ?? gopush)();
for await (const line of createInterface({ input: process.stdin })) {
  isOffline = JSON.parse(line).do === "disconnect";
  network.dispatchEvent(new Event(isOffline ? "offline" : "online"));
}
process.exit(0);
