// An application's backend, built with the package "pusher", for the scenarios in scenarios.js. It
// also serves this folder to browsers, and runs proxies whose connections a scenario can break.
// It prints its URL, and ends when its input is closed.
import { readFile } from "node:fs/promises";
import http from "node:http";
import net from "node:net";
import { text } from "node:stream/consumers";
import Pusher from "pusher";

const webhooks = [];
const proxies = new Map(); // by port

// library returns the library for the app with the given ID, which calls the node at the port.
function library(app, port) {
  return new Pusher({
    appId: app, key: `key-${app}`, secret: `the secret of the app ${app}`,
    host: "127.0.0.1", port, useTLS: false,
    encryptionMasterKeyBase64: Buffer.alloc(32, "k").toString("base64"),
  });
}

function listen(server) {
  return new Promise((resolve) => server.listen(0, "127.0.0.1", () => resolve(server.address().port)));
}

const actions = {
  // call calls a method of the library, and returns its result or the body of its response.
  async call({ app, port, method, args }) {
    const result = await library(app, port)[method](...args);
    return result.json ? result.json() : result;
  },
  webhooks: () => webhooks,
  async proxy({ target }) {
    const proxy = { target, sockets: new Set(), isLosing: false };
    const port = await listen(net.createServer((client) => {
      const node = net.connect(proxy.target, "127.0.0.1");
      proxy.sockets.add(client);
      client.pipe(node);
      node.on("data", (data) => proxy.isLosing || client.write(data));
      for (const socket of [client, node]) {
        socket.on("error", () => {}).on("close", () => { client.destroy(); node.destroy(); });
      }
    }));
    proxies.set(port, proxy);
    return port;
  },
  // lose makes a proxy drop what the node sends, as a broken network does.
  lose({ port }) { proxies.get(port).isLosing = true; },
  // route sends the new connections of a proxy to another node.
  route({ port, target }) { proxies.get(port).target = target; },
  cut({ port }) {
    const proxy = proxies.get(port);
    for (const socket of proxy.sockets) socket.destroy();
    proxy.sockets.clear();
    proxy.isLosing = false;
  },
  // kill asks the test to kill the last node.
  kill() { console.log("kill"); },
};

async function serve(request, response) {
  const url = new URL(request.url, "http://127.0.0.1");
  const body = await text(request);
  if (request.method === "GET") {
    const content = await readFile(new URL("." + url.pathname, import.meta.url));
    response.setHeader("Content-Type", url.pathname.endsWith(".js") ? "text/javascript" : "text/html");
    return content;
  }
  if (url.pathname === "/webhook") {
    // getEvents throws an error unless the signature and the content type are right.
    webhooks.push(...library("1").webhook({ headers: request.headers, rawBody: body }).getEvents());
    return "";
  }
  return JSON.stringify(await actions[url.pathname.slice(1)](JSON.parse(body)) ?? null);
}

const port = await listen(http.createServer((request, response) => {
  serve(request, response).then(
    (body) => response.end(body),
    (error) => response.writeHead(500).end(`${error.message} ${error.body ?? ""}`));
}));
console.log(`http://127.0.0.1:${port}`);
process.stdin.on("end", () => process.exit()).resume();
