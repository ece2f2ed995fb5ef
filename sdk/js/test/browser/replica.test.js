import assert from "node:assert/strict";
import { test } from "node:test";
import { GopushError } from "../../dist/browser/error.js";
import { Replica } from "../../dist/browser/replica.js";

// Thousands of pages that retry every few seconds keep a slow store from recovering.
test("a load that the node keeps failing is retried about twice a minute", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(Math, "random", () => 0.5);
  let loads = 0;
  const load = async () => {
    loads++;
    throw new GopushError("unavailable", "the store does not answer");
  };
  const advance = async (seconds) => {
    for (let i = 0; i < seconds; i++) {
      await new Promise(setImmediate);
      t.mock.timers.tick(1000);
    }
  };
  const replica = new Replica(load, () => {}, new AbortController().signal);
  replica.setKeyState({ status: "live" }, false);

  await advance(3);
  assert.equal(loads, 2, "the first retry is quick");
  await advance(120);
  loads = 0;
  await advance(300);
  assert.ok(loads >= 9 && loads <= 10, `${loads} loads in five minutes`);
});
