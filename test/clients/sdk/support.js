// Helpers for the programs that run the browser entry in Node.js.

import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { Gopush } from "gopush/server";

/** Returns a backend whose time limit a busy machine does not reach. */
export function createBackend(url, jwtSecret) {
  async function appendText(key, body) {
    const response = await fetch(`${url}/v1/stream/${key}`, { method: "POST", headers: { "Content-Type": "text/plain" }, body });
    assert.ok(response.ok, await response.text());
  }
  return Object.assign(new Gopush({ url, jwtSecret, timeout: 60 }), { appendText });
}

/** Waits until a function no longer throws. After 50 seconds, it throws the last exception. */
export async function eventually(check) {
  for (const deadline = Date.now() + 50000; ; await setTimeout(100)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}
