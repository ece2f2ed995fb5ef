// pages.js URL TOKEN...: opens one connection for each token, and prints the key and the payload of
// every message that arrives in the user's personal key.

import { Centrifuge } from "centrifuge";

const [url, ...tokens] = process.argv.slice(2);
for (const token of tokens) {
  const client = new Centrifuge(url, { token, maxReconnectDelay: 1000 });
  client.on("subscribed", ({ channel, wasRecovering, recovered }) => {
    if (!recovered) console.log(channel, wasRecovering ? "gap" : "open");
  });
  client.on("publication", ({ channel, data }) => console.log(channel, JSON.stringify(data)));
  client.connect();
}
