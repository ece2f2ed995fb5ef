// Measures how long the JavaScript package takes to load 30 finished answers of 1,000 appends each,
// and compares it with another version. Both read from the same node, in turns. After
// "make build deps", run this in the root of the repository:
//
//   node tools/load-answers.mjs bin/js-COMMIT/sdk/js

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { Gopush } from "../sdk/js/dist/server/index.js";

assert.ok(process.argv[2], "usage: node tools/load-answers.mjs OTHER_PACKAGE");
const folders = [process.argv[2], "sdk/js"];
const packages = await Promise.all(folders.map((folder) => import(resolve(folder, "dist/browser/index.js"))));
const jwtSecret = crypto.randomUUID();

/** Starts a node that ends with this program, and returns the URLs of its listeners. */
async function startNode() {
  const data = mkdtempSync(join(tmpdir(), "gopush-"));
  const listeners = ["--public", "--admin", "--ops"].flatMap((flag) => [flag, "127.0.0.1:0"]);
  const child = spawn("bin/gopush", ["serve", "--data", data, ...listeners, "--namespace", '{"prefix":"answer:","subscribe":"users"}'], {
    env: { GOPUSH_JWT_HMAC_SECRET: jwtSecret },
    stdio: ["ignore", "pipe", "inherit"],
  });
  process.on("exit", () => {
    child.kill("SIGKILL");
    rmSync(data, { recursive: true, maxRetries: 5 });
  });
  const urls = {};
  for await (const line of createInterface(child.stdout)) {
    const [name, address] = line.trim().split(/\s+/);
    urls[name] = `http://${address}`;
    if (urls.public && urls.admin) return urls;
  }
  throw new Error("the node has not started");
}

const node = await startNode();
const backend = new Gopush({ url: node.admin, jwtSecret });
const range = (length) => Array.from({ length }, (_, i) => i);
const keys = range(30).map((i) => `answer:${i}`);
const chunks = range(1000).map((i) => ({ type: "text-delta", id: "text", delta: `word${i} ` }));

await Promise.all(keys.map(async (key) => {
  const writer = await backend.createStream(key);
  for (const chunk of chunks) await backend.appendToStream(key, chunk);
  await writer.close();
}));

// A page fetches its tokens from a backend. Signing them in place shows the cost of the reads alone.
const sign = () => backend.signToken("ada");
const app = createServer(async (_, response) => response.end(await sign()));
await once(app.listen(0, "127.0.0.1"), "listening");
const tokenSources = { fetched: async () => (await fetch(`http://127.0.0.1:${app.address().port}`)).text(), "signed in place": sign };

async function measure(gopush, token) {
  const start = performance.now();
  const client = gopush.connect({ url: node.public, token });
  const states = await Promise.all(keys.map((key) => new Promise((resolve) => client.stream(key).watch((state) => (state.end || state.error) && resolve(state)))));
  const elapsed = performance.now() - start;
  client.close();
  for (const state of states) assert.deepEqual(state, { status: "ended", end: "complete", chunks, text: "" });
  return elapsed;
}

for (const [name, token] of Object.entries(tokenSources)) {
  const times = packages.map(() => []);
  for (let round = 0; round < 15; round++) {
    for (const [i, gopush] of packages.entries()) times[i].push(await measure(gopush, token));
  }
  const [other, own] = times.map((all) => all.sort((a, b) => a - b)[all.length >> 1]);
  console.log(`tokens ${name}: median ${own.toFixed(0)} ms, other version ${other.toFixed(0)} ms, ratio ${(own / other).toFixed(2)}`);
}
process.exit();
