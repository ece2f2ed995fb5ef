import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { appSource, checkApp, startServer, writeFiles } from "./platform.js";
import { connect, setup, startProxy, storedData } from "./support.js";

process.env.NEXT_TELEMETRY_DISABLED = "1";
const next = `${setup.dir}/node_modules/.bin/next`;

test("an app of Next.js", async (t) => {
  const proxy = await startProxy(t);
  const route = `import { handle } from "../backend.js"; export const POST = handle;`;
  writeFiles({
    "app/backend.js": appSource(proxy.url),
    "app/node/route.js": route,
    "app/edge/route.js": `${route} export const runtime = "edge";`,
    "app/layout.js": `export default ({ children }) => <html><body>{children}</body></html>;`,
    "app/visit/page.js": `
      import { gopush } from "../backend.js";
      export default async function Page() {
        return (await Promise.all([1, 2, 3].map((n) => gopush.push("visits", n)))).length;
      }`,
  });
  const { stdout, stderr } = await promisify(execFile)(next, ["build"], { cwd: setup.dir });
  assert.doesNotMatch(stdout + stderr, /Node\.js (API|module)/);
  assert.deepEqual(proxy.requests, []);

  const [host, port] = setup.address.split(":");
  await startServer(t, next, "start", "--hostname", host, "--port", port);
  for (const want of [3, 6]) {
    await (await fetch(`http://${setup.address}/visit`)).text();
    assert.equal((await storedData(connect(), "visits")).length, want);
  }
  await checkApp(t, "/node", proxy, { isSharing: true });
  await checkApp(t, "/edge", proxy, { isSharing: false });
});
