// The tests of Cloudflare Workers, Next.js and Deno run the same app, and make the same checks.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { connect, range, setup, storedData, subscribe, uniqueKey, until } from "./support.js";

/** Writes files into the folder in which the platform is installed. */
export function writeFiles(files) {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(setup.dir, name)), { recursive: true });
    writeFileSync(join(setup.dir, name), text);
  }
}

/** Returns the source of a module that exports the client and a handler of requests. */
export function appSource(url) {
  const { apiKey, jwtSecret, webhookSecret } = setup;
  return `
    import { Gopush, verifyWebhook } from "gopush/server";
    export const gopush = new Gopush(${JSON.stringify({ url, apiKey, jwtSecret, timeout: 60 })});
    export async function handle(request) {
      const { task, key, count } = Object.fromEntries(new URL(request.url).searchParams);
      if (task === "webhook") return Response.json(await verifyWebhook(request, "${webhookSecret}"));
      if (task === "token") return Response.json(await gopush.signToken("42"));
      if (task === "bytes") {
        await gopush.push(key, Uint8Array.of(255, 0));
        return Response.json([...(await gopush.messages(key)).messages[0].data]);
      }
      const pushes = Promise.all(Array.from({ length: Number(count) }, (_, i) => gopush.push(key, i)));
      return Response.json(task === "abandon" ? null : (await pushes).length);
    }`;
}

/** Runs a server until the test ends, and waits until it listens. */
export async function startServer(t, program, ...args) {
  const server = spawn(program, args, { cwd: setup.dir, stdio: ["ignore", 2, 2] });
  const exited = once(server, "exit");
  t.after(() => (server.kill("SIGKILL"), exited));
  await until(async () => {
    assert.equal(server.exitCode, null);
    return fetch(`http://${setup.address}`, { method: "OPTIONS" }).catch(() => false);
  });
}

/** Checks the app at a path. It sends its requests to proxy, which startProxy has returned. */
export async function checkApp(t, path, proxy, { isSharing }) {
  async function ask(query, init) {
    const url = `http://${setup.address}${path}?${new URLSearchParams(query)}`;
    const response = await fetch(url, { method: "POST", ...init });
    assert.equal(response.status, 200, url);
    return response.json();
  }

  const before = proxy.requests.length;
  assert.equal(await ask({ key: uniqueKey(), count: 10 }), 10);
  assert.equal(proxy.requests.length - before, isSharing ? 1 : 10);

  // Requests that end without awaiting their pushes must not hold up those of other requests.
  const key = uniqueKey("many:");
  const abandon = () => ask({ task: "abandon", key: "abandoned", count: 2 });
  await Promise.all(range(20).flatMap(() => [abandon(), ask({ key, count: 3 })]));
  assert.equal((await storedData(connect(), key)).length, 60);

  assert.deepEqual(await ask({ task: "bytes", key: uniqueKey() }), [255, 0]);
  assert.equal((await subscribe(t, uniqueKey("room:"), await ask({ task: "token" }))).status, 200);

  const [body, time] = ['{"events":[1]}', Math.floor(Date.now() / 1000)];
  const secret = Uint8Array.fromBase64(setup.webhookSecret.slice("whsec_".length));
  const signature = createHmac("sha256", secret).update(`a.${time}.${body}`).digest("base64");
  const headers = {
    "webhook-id": "a",
    "webhook-timestamp": time,
    "webhook-signature": `v1,${signature}`,
  };
  assert.deepEqual(await ask({ task: "webhook" }, { headers, body }), [1]);
}
