// Calls every method of cent.js, and prints one line of JSON for each result. The arguments are the
// URL of the server API and an API key. User 42 must be connected and subscribed to "room:a".

import { CentClient } from "cent.js";

const [url, apiKey] = process.argv.slice(2);
const client = new CentClient({ url, apiKey });
const print = (name, value) => console.log(name, JSON.stringify(value));
const channel = "room:a";

const first = await client.publish({ channel, data: { n: 1 }, tags: { kind: "test" } });
print("publish", [first.offset > 0, first.epoch]);
const { responses } = await client.broadcast({ channels: [channel, ""], data: { n: 2 } });
print("broadcast", responses.map((response) => response.error?.code ?? "ok"));
const lines = await client.pipeline([
  { method: "publish", params: { channel, data: { n: 3 } } },
  { method: "presence_stats", params: { channel } },
]);
print("pipeline", [lines.length, lines[1]]);
const history = await client.getHistory({ channel, limit: 10, since: first });
print("history", history.publications.map((publication) => publication.data));
print("presence", Object.values((await client.getPresence({ channel })).presence).map((member) => member.user));
print("channels", await client.getChannels());
print("info", (await client.getInfo()).nodes.map((node) => node.num_users));
print("history_remove", await client.removeHistory({ channel }));
print("history", (await client.getHistory({ channel, limit: -1 })).publications);
print("subscribe", await client.subscribe({ user: "42", channel: "private" }));
print("unsubscribe", await client.unsubscribe({ user: "42", channel: "private" }));
print("refresh", await client.refresh({ user: "42", expire_at: Math.floor(Date.now() / 1000) + 3600 }));
print("error", await client.getPresence({ channel: "private" }).catch((error) => error.constructor.name));
print("disconnect", await client.disconnect({ user: "42" }));
