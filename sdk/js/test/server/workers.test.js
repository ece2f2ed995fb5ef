import { createRequire } from "node:module";
import { test } from "node:test";
import { buildSync } from "esbuild";
import { appSource, checkApp, startServer, writeFiles } from "./platform.js";
import { setup, startProxy } from "./support.js";

const { default: workerd, compatibilityDate } = createRequire(`${setup.dir}/`)("workerd");

const plainMain = `import { handle } from "./app.js"; export default { fetch: handle };`;

// This Worker refuses a shared request that has a caller's context, whose pushes then go alone.
const tracedMain = `
  import { AsyncLocalStorage } from "node:async_hooks";
  import { handle } from "./app.js";
  const [context, send] = [new AsyncLocalStorage(), fetch];
  globalThis.fetch = async (url, init) =>
    context.getStore() && init.body?.includes("},{") ? new Response("", { status: 400 }) : send(url, init);
  export default { fetch: (request) => context.run("caller", handle, request) };`;

for (const [date, flags, isSharing] of [
  [compatibilityDate, [], true],
  ["2026-01-01", ["nodejs_compat"], true],
  ["2023-01-01", [], false],
]) {
  test(`a Worker with the compatibility date ${date} and the flags [${flags}]`, async (t) => {
    const proxy = await startProxy(t);
    writeFiles({ "app.js": appSource(proxy.url), "main.js": isSharing ? tracedMain : plainMain });
    buildSync({
      absWorkingDir: setup.dir,
      entryPoints: ["main.js"],
      outfile: "worker.js",
      bundle: true,
      format: "esm",
      external: ["node:*"],
    });
    writeFiles({
      "config.capnp": `
        using Workerd = import "/workerd/workerd.capnp";
        const config :Workerd.Config = (
          sockets = [(name = "http", address = "${setup.address}", http = (), service = "app")],
          services = [
            (name = "node", external = (address = "${new URL(proxy.url).host}", http = ())),
            (name = "app", worker = (
              modules = [(name = "worker.js", esModule = embed "worker.js")],
              compatibilityDate = "${date}",
              compatibilityFlags = ${JSON.stringify(flags)},
              globalOutbound = "node",
            )),
          ],
        );`,
    });
    await startServer(t, workerd, "serve", "config.capnp");
    await checkApp(t, "/", proxy, { isSharing });
  });
}
