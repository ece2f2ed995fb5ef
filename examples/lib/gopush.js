// Starts a gopush node for an example, so that the example needs only one command. A real
// application runs gopush as a service of its own, and only calls "new Gopush".

import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { Gopush } from "gopush/server";

/**
 * Starts a node on free ports, with new secrets and an empty data directory. The node and this
 * process end together. The variable EXAMPLE_GOPUSH names the binary, if it is not bin/gopush.
 * @param {URL} configFile
 * @param {Record<string, string>} variables further settings, as environment variables
 * @returns {Promise<{gopush: Gopush, publicUrl: string, adminUrl: string, apiKey: string}>}
 */
export function startGopush(configFile, variables) {
  const binary =
    process.env.EXAMPLE_GOPUSH ?? fileURLToPath(new URL("../../bin/gopush", import.meta.url));
  const data = mkdtempSync(join(tmpdir(), "gopush-example-"));
  const apiKey = randomBytes(24).toString("hex");
  const jwtSecret = randomBytes(32).toString("hex");
  const node = spawn(binary, ["serve", "--config", fileURLToPath(configFile)], {
    stdio: ["ignore", "inherit", "pipe"],
    env: {
      GOPUSH_PUBLIC: "127.0.0.1:0",
      GOPUSH_ADMIN: "127.0.0.1:0",
      GOPUSH_OPS: "127.0.0.1:0",
      GOPUSH_DATA: data,
      GOPUSH_LOG_FORMAT: "json",
      GOPUSH_API_KEYS: `example:${apiKey}`,
      GOPUSH_API_KEYS_ON_LOOPBACK: "false", // The console opens without the API key.
      GOPUSH_JWT_HMAC_SECRET: jwtSecret,
      ...variables,
    },
  });
  node.on("error", (error) =>
    console.error(`Cannot start gopush; run "make build" first. ${error.message}`),
  );
  // A terminal sends its interrupt to the node, too, and a second signal ends the node at once. So
  // the end by one of these signals is as good as the exit code 0.
  node.on("close", (code, signal) =>
    process.exit(code === 0 || signal === "SIGINT" || signal === "SIGTERM" ? 0 : 1),
  );
  process.on("SIGINT", () => node.kill());
  process.on("SIGTERM", () => node.kill());
  process.on("exit", () => {
    node.kill();
    rmSync(data, { recursive: true, force: true });
  });

  return new Promise((resolve) => {
    createInterface(node.stderr).on("line", (line) => {
      const entry = line.startsWith("{") ? JSON.parse(line) : {};
      if (entry.msg === "ready") {
        const adminUrl = `http://${entry.admin[0]}`;
        resolve({
          gopush: new Gopush({ url: adminUrl, apiKey, jwtSecret }),
          publicUrl: `http://${entry.public[0]}`,
          adminUrl,
          apiKey,
        });
      } else if (entry.level !== "INFO") {
        console.error(line);
      }
    });
  });
}
