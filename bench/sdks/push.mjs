// Makes the calls of the load that main.go writes to the input, and prints the result of each step.

import { createRequire } from "node:module";
import process from "node:process";
import { json } from "node:stream/consumers";
import { Gopush } from "../../sdk/js/dist/server/index.js";

const load = await json(process.stdin);
const data = "x".repeat(126);

function connectGopush(share) {
  const gopush = new Gopush({ url: `http://${load.address}`, share });
  return (key) => gopush.push(key, data);
}

const clients = {
  gopush: () => connectGopush(true),
  "gopush-unshared": () => connectGopush(false),
  ioredis() {
    const Redis = createRequire(`${import.meta.dirname}/../../test/clients/node/`)("ioredis");
    const redis = new Redis(`redis://${load.address}`);
    return (key) => redis.xadd(key, "*", "m", JSON.stringify(data));
  },
};
const push = clients[load.client]();

const steps = [];
let calls = 0;
for (const callers of load.callers) {
  const before = calls;
  const start = process.uptime();
  const caller = async () => {
    while (process.uptime() - start < load.seconds) await push(`k${calls++ % load.keys}`);
  };
  await Promise.all(Array.from({ length: callers }, caller));
  steps.push({ calls: calls - before, seconds: process.uptime() - start });
}
process.stdout.write(JSON.stringify(steps), () => process.exit());
