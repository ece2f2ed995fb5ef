// This program subscribes to new messages.
import { createClient } from "redis";

const c = createClient({ url: "redis://127.0.0.1:6969" });
c.on("error", console.error); // it reconnects, and subscribes again
await c.connect();
await c.subscribe("hello", (text, key) => console.log(key, text));
