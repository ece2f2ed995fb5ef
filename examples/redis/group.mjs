// This program receives every stored message with a consumer group, even after it was offline.
import { setTimeout } from "node:timers/promises";
import { createClient } from "redis";

async function consume(c) {
  await c.xGroupCreate("hello", "my-phone", "0", { MKSTREAM: true }).catch((error) => {
    if (!error.message.includes("BUSYGROUP")) throw error; // BUSYGROUP means that the group exists.
  });
  for (;;) {
    // The method xReadGroup throws if a pending message was deleted, so this reads the raw reply.
    const command = ["XREADGROUP", "GROUP", "my-phone", "app", "STREAMS", "hello", "0"];
    const [[, pending]] = await c.sendCommand(command);
    for (const [id, fields] of pending) {
      // The fields are a list of names and values. A deleted message has none.
      if (fields) console.log(fields[1]);
      await c.xAck("hello", "my-phone", id);
    }
    if (pending.length === 0) {
      // Wait for new messages. They become pending, so the next round handles them.
      await c.xReadGroup("my-phone", "app", { key: "hello", id: ">" }, { BLOCK: 30_000 });
    }
  }
}

for (;;) {
  // The timeout is longer than BLOCK, so it ends only a connection that has been lost.
  const socket = { socketTimeout: 40_000, reconnectStrategy: false };
  const c = createClient({ url: "redis://127.0.0.1:6969", RESP: 2, socket });
  c.on("error", () => {}); // The command in progress fails too, and its error is printed below.
  try {
    await c.connect();
    await consume(c);
  } catch (error) {
    console.error(error.message);
  }
  if (c.isOpen) c.destroy();
  await setTimeout(1000);
}
