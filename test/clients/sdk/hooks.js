// This app uses every hook. The tests render it in Node.js, and hydrate it in a browser.

import { Inbox } from "gopush/inbox";
import { GopushProvider, useConnection, useFeed, useFollow, useInbox, usePresence, useStream, useSubscription } from "gopush/react";
import { createElement, StrictMode, useState } from "react";
import { hydrateRoot } from "react-dom/client";

const line = (id, ...parts) => createElement("p", { id }, parts.filter((part) => part !== undefined).join(" "));

function Badge({ id }) {
  const { status, unread, markRead } = useInbox("inbox:#ada");
  return createElement("div", null, line(id, status, unread), createElement("button", { onClick: markRead }, `Read ${id}`));
}

function Room({ room }) {
  const [seen, setSeen] = useState([]);
  const { status, last } = useSubscription(room, { onMessage: ({ data }) => setSeen((all) => [...all, `${room}=${data}`]) });
  const feed = useFeed(room);
  const presence = usePresence(room);
  const newest = useFollow(room, { load: async () => `loaded ${room}`, reduce: (_, { data }) => data });
  return line("room", status, last?.data, "|", ...seen, "|", feed.messages?.length, presence.members?.length, newest.data);
}

function App() {
  const [room, setRoom] = useState("room:1");
  globalThis.setRoom = setRoom;
  const { status, text } = useStream("answer:1");
  return createElement("main", null,
    line("connection", useConnection().status),
    line("answer", status, text),
    createElement(Badge, { id: "first" }),
    createElement(Badge, { id: "second" }),
    createElement(Room, { room }),
    createElement(Inbox, { inline: true }),
  );
}

export const app = (client) => createElement(StrictMode, null, createElement(GopushProvider, { client, user: "ada" }, createElement(App)));

export function hydrate(html) {
  document.body.innerHTML = `<div id="root">${html}</div>`;
  hydrateRoot(document.getElementById("root"), app(window.gopush));
}
