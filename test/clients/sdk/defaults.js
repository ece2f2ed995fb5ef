// This app keeps the defaults of the JavaScript SDK. Its first argument is "subscribe" or
// "useSubscription", and its second an appSetup of test/backends.

import { connect } from "gopush";

const { action, url, key, token, after, apiKey } = JSON.parse(process.argv[3]);

/** Makes the node refuse each receipt, because no message has its ID. */
class GarblingSocket extends WebSocket {
  send(text) {
    super.send(text.replaceAll(/"id":\d{17},"auto"/g, '"id":40000000000000000,"auto"'));
  }
}

const tokenFunctions = {
  "fail to get a token": () => Promise.reject(new Error("the backend is down")),
  "have no login": async () => null,
};

const client = connect({
  url,
  token: tokenFunctions[action] ?? (async () => token),
  device: action === "acknowledge" && "phone",
  centrifuge: {
    websocket: action === "acknowledge" ? GarblingSocket : WebSocket,
    timeout: 60000,
    minReconnectDelay: 50,
  },
});

const options = {
  after: after || undefined,
  onMessage({ data }) {
    console.log("got", data);
    if (action === "sign out") void client.signOut();
  },
};

if (action === "sign out" || action === "have no login") {
  client.connection.watch(
    ({ status }) => status === "failed" && setTimeout(console.log, 0, "got last"),
  );
}
if (action === "report the start") {
  options.onState = ({ status }) => status === "live" && console.log("got started");
}
if (action === "follow many keys") {
  for (let i = 0; i < 20; i++) client.subscribe(key + i, options);
  let errors = 0;
  client.connection.watch(({ error }) => error && ++errors === 4 && console.log("got last"));
}
if (action === "close first") client.close();

if (action === "render") await renderPages();
else if (process.argv[2] === "subscribe") client.subscribe(key, options);
else await mountComponent();

async function renderPages() {
  const { Gopush } = await import("gopush/server");
  const backend = new Gopush({ url, apiKey });
  for (let i = 0; i < 20; i++) await backend.position(key);
  console.log("got last");
}

/** Mounts a component that ignores the result of the hook. It draws nothing, so it needs no DOM. */
async function mountComponent() {
  const { createElement } = await import("react");
  const { createRoot } = await import("react-dom/client");
  const { GopushProvider, useSubscription } = await import("gopush/react");
  globalThis.window = { HTMLIFrameElement: class {} };
  const container = { nodeType: 1, tagName: "div", ownerDocument: null, addEventListener() {} };
  const Listener = () => void useSubscription(key, options);
  createRoot(container).render(createElement(GopushProvider, { client }, createElement(Listener)));
}
