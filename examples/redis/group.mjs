// This program receives every stored message with a consumer group, even after it was offline.
import { createClient } from "redis";

const c = createClient({ url: "redis://127.0.0.1:6969", RESP: 2 });
c.on("error", console.error);
await c.connect();
await c.xGroupCreate("hello", "my-phone", "0", { MKSTREAM: true }).catch(() => {}); // BUSYGROUP: it exists
for (;;) {
  // The method xReadGroup throws if a pending message was deleted, so this reads the raw reply.
  const command = ["XREADGROUP", "GROUP", "my-phone", "app", "STREAMS", "hello", "0"];
  const [[, pending]] = await c.sendCommand(command);
  for (const [id, fields] of pending) {
    if (fields) console.log(fields[1]); // A deleted message has no fields.
    await c.xAck("hello", "my-phone", id);
  }
  if (pending.length === 0) {
    // Wait for new messages. They become pending, so the next round handles them.
    await c.xReadGroup("my-phone", "app", { key: "hello", id: ">" }, { BLOCK: 30_000 });
  }
}
