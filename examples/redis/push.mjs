// This program pushes a stored and an unstored message.
import { createClient } from "redis";

const c = await createClient({ url: "redis://127.0.0.1:6970" }).connect();
await c.xAdd("hello", "*", { msg: "stored" });
await c.publish("hello", "live");
c.destroy();
