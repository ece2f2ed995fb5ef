import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createRequire } from "node:module";
import { test } from "node:test";
import { appSource, checkApp, startServer, writeFiles } from "./platform.js";
import { node, setup, startProxy } from "./support.js";

const require = createRequire(`${setup.dir}/`);
const host = (url) => new URL(url).host;

for (const [name, polyfill] of [
  ["deno", ""],
  ["deno-2.1", setup.polyfill],
]) {
  const deno = require(`${name}/install_api.cjs`).runInstall();
  const command = (file, ...hosts) => ["run", "--no-prompt", `--allow-net=${hosts}`, file];

  test(`${name} runs the app without the permission to read variables`, async (t) => {
    const proxy = await startProxy(t);
    const [hostname, port] = setup.address.split(":");
    writeFiles({
      "app.js": appSource(proxy.url),
      "main.js": `
        import { handle } from "./app.js";
        ${polyfill}
        const serve = (request) => (request.method === "POST" ? handle(request) : new Response());
        Deno.serve({ hostname: "${hostname}", port: ${port} }, serve);`,
    });
    await startServer(t, deno, ...command("main.js", setup.address, host(proxy.url)));
    await checkApp(t, "/", proxy, { isSharing: true });
  });

  test(`in ${name}, an unstored push moves on if no connection was made`, () => {
    const withoutTLS = node.admin.replace("http:", "https:");
    const withoutPermission = node.public;
    const url = [setup.closedURL, withoutTLS, withoutPermission, node.admin];
    writeFiles({
      "push.js": `
        import { Gopush } from "gopush/server";
        const gopush = new Gopush(${JSON.stringify({ url, apiKey: setup.apiKey, timeout: 60 })});
        console.log(JSON.stringify(await gopush.push("news", 1, { expire: 0 })));`,
    });
    const args = command("push.js", host(setup.closedURL), host(node.admin));
    assert.equal(JSON.parse(execFileSync(deno, args, { cwd: setup.dir })).stored, false);
  });
}
