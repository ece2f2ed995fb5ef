// The Go tests in test/backends start the nodes, and run each test file of this directory.

import { once } from "node:events";
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { Gopush } from "../../dist/server/index.js";

/** The addresses and secrets of the nodes. */
export const setup = JSON.parse(process.env.TEST_SETUP);
export const node = setup.nodes[0];

/** Returns a client whose time limits a busy machine does not reach. */
export function connect(options = {}) {
  const { apiKey, jwtSecret } = setup;
  return new Gopush({ url: node.admin, apiKey, jwtSecret, timeout: 60, retryFor: 120, ...options });
}

export const uniqueKey = (prefix = "key:") => prefix + crypto.randomUUID();

export const range = (length) => Array.from({ length }, (_, i) => i);

/** Waits until a condition holds. The Go test ends a process that waits for too long. */
export async function until(condition) {
  while (!(await condition())) await setTimeout(10);
}

/** Returns the data of all stored messages of a key. */
export async function storedData(gopush, key) {
  const data = [];
  let after;
  do {
    const page = await gopush.messages(key, { after, limit: 1000 });
    data.push(...page.messages.map((message) => message.data));
    after = page.next;
  } while (after);
  return data;
}

/** Subscribes at the public listener, and returns the status and a function for the next line. */
export async function subscribe(t, key, token = "") {
  const url = `${node.public}/v1/sub/${encodeURIComponent(key)}?token=${token}`;
  const response = await fetch(url);
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  t.after(() => reader.cancel().catch(() => {}));
  let text = "";
  async function next() {
    while (!(text = text.trimStart()).includes("\n")) {
      const { done, value } = await reader.read();
      if (done) return undefined;
      text += value;
    }
    const [line] = text.split("\n", 1);
    text = text.slice(line.length);
    return JSON.parse(line);
  }
  return { status: response.status, next };
}

/** Returns the pages of a stream, and how it has ended. */
export async function readStream(key, from = node) {
  const pages = [];
  for (let offset = "-1"; ;) {
    const response = await fetch(`${from.public}/v1/stream/${key}?offset=${offset}`);
    pages.push(await response.text());
    if (!response.ok) throw new Error(pages.at(-1));
    const { headers } = response;
    offset = headers.get("Stream-Next-Offset");
    if (!headers.has("Stream-Up-To-Date")) continue;
    const end = headers.has("Stream-Closed")
      ? (headers.get("Stream-Closed-Reason") ?? "closed")
      : "open";
    const isJSON = headers.get("Content-Type") === "application/json";
    return { end, data: isJSON ? pages.flatMap((page) => JSON.parse(page)) : pages.join("") };
  }
}

/** Serves a handler until the test ends, and returns its URL. */
export async function serve(t, handler, port = 0) {
  const server = createServer(handler);
  await once(server.listen(port, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

/**
 * Starts a proxy in front of the node. For each request, it calls decide with the request's number,
 * its body and its method. The result says what happens:
 *
 *   "lose"      The node applies the request, and the connection breaks.
 *   "hang"      The node applies the request, and no response comes.
 *   a Response  The proxy sends it without asking the node.
 *   undefined   The proxy forwards the request and the response.
 */
export async function startProxy(t, decide = () => {}, to = node) {
  const requests = [];
  const url = await serve(t, async (request, response) => {
    const { method, headers } = request;
    const body = await buffer(request).catch(() => undefined);
    if (!body) return; // The client has left.
    const action = await decide(
      requests.push({ method, body: String(body) }) - 1,
      String(body),
      method,
    );
    const init = { method, headers, body: body.length > 0 ? body : undefined };
    const answer = action instanceof Response ? action : await fetch(to.admin + request.url, init);
    const text = await answer.text();
    if (action === "lose") response.destroy();
    else if (action !== "hang")
      response.writeHead(answer.status, Object.fromEntries(answer.headers)).end(text);
  });
  return { url, requests };
}

/** Returns an error response as a node sends it. */
export function refuse(status, code, headers = {}) {
  return Response.json({ error: { code, message: code } }, { status, headers });
}
