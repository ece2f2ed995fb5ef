// This program receives every stored message with a consumer group, even after it was offline.
import { createClient } from "redis";

const c = createClient({ url: "redis://127.0.0.1:6969" });
c.on("error", console.error);
await c.connect();
await c.xGroupCreate("hello", "my-phone", "0", { MKSTREAM: true }).catch(() => {}); // BUSYGROUP: it exists
for (let id = "0"; ;) {
  const streams = await c.xReadGroup("my-phone", "app", { key: "hello", id }, { BLOCK: 30_000 });
  for (const { messages } of streams ?? []) {
    if (messages.length === 0) id = ">";
    for (const m of messages) {
      console.log(m.message.msg);
      await c.xAck("hello", "my-phone", m.id);
    }
  }
}
