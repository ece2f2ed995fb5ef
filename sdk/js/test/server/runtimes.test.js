// These tests cover what runtimes and platforms do around the package.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:https";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { connect, node, setup, storedData, subscribe, uniqueKey } from "./support.js";

test("bytes from another realm, as in Jest, are pushed as bytes", async () => {
  const [gopush, key] = [connect(), uniqueKey()];
  const bytes = runInNewContext("Uint8Array.of(255, 0)");
  await gopush.push(key, bytes);
  await gopush.push(key, bytes.buffer);
  assert.deepEqual(await storedData(gopush, key), [Uint8Array.of(255, 0), Uint8Array.of(255, 0)]);
});

test("variables may have the line ends of Windows", async (t) => {
  const gopush = connect({
    url: `${node.admin}\r`,
    apiKey: `${setup.apiKey}\r`,
    jwtSecret: `${setup.jwtSecret}\r`,
  });
  assert.equal((await gopush.push(uniqueKey(), 1)).stored, true);
  assert.equal((await subscribe(t, uniqueKey("room:"), await gopush.signToken("42"))).status, 200);
});

test("an untrusted certificate is no unknown outcome, and its error has the remedy", async (t) => {
  const command = "req -x509 -newkey ed25519 -nodes -keyout - -subj /CN=test";
  const pem = execFileSync("openssl", command.split(" "), { stdio: "pipe" });
  const server = createServer({ key: pem, cert: pem });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const gopush = connect({ url: `https://127.0.0.1:${server.address().port}`, retryFor: 0 });
  await assert.rejects(gopush.push("a", 1), {
    code: "unreachable",
    message: /NODE_EXTRA_CA_CERTS/,
  });
});

test("https for a listener without TLS is no unknown outcome", async () => {
  const gopush = connect({ url: node.admin.replace("http:", "https:"), retryFor: 0 });
  await assert.rejects(gopush.push("a", 1), { code: "unreachable", message: /does not use TLS/ });
});
