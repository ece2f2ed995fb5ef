// Connects the page to gopush and the backend. view.js does the drawing.

import { connect } from "gopush";
import { callBackend, session } from "./session.js";
import * as view from "./view.js";

const config = await (await fetch("/config")).json();

const gopush = connect({
  url: config.url,
  async token() {
    const response = await callBackend("/token");
    if (response.status === 401) return null; // A visitor needs no token.
    if (!response.ok) throw new Error(response.statusText); // The SDK tries again.
    return response.text();
  },
});
gopush.setUser(session.user); // It is "" for a visitor.

const comments = gopush.follow("comments:1", {
  /** @returns {Promise<view.Comment[]>} */
  async load(signal) {
    const response = await fetch("/comments", { signal });
    if (!response.ok) throw new Error(response.statusText); // The SDK tries again.
    return response.json();
  },
  /** @type {(list: view.Comment[], message: { data: view.Comment }) => view.Comment[]} */
  reduce: (list, { data }) =>
    list.some(({ id }) => id === data.id) ? list : [...list, data].slice(-20),
});
comments.watch(({ data }) => data && view.drawComments(data));

view.onComment((text) => gopush.publish("comments:1", text));

gopush.feed("bids:1", { pageSize: 5 }).watch(({ messages }) => {
  if (messages) view.drawBids(messages.slice(-5).map(({ data }) => data));
});

view.onBid(async (amount) => {
  const body = new URLSearchParams({ amount });
  const response = await callBackend("/bids", { method: "POST", body });
  return response.ok ? "Your bid is placed." : response.text();
});

const clockError = Date.now() - config.time; // A phone's clock can be wrong by minutes.
let priceTime = 0;
gopush.subscribe("price:1", {
  after: "0", // Begin with the stored price.
  onMessage({ data, time }) {
    priceTime = time.getTime();
    view.drawPrice(data);
  },
});
setInterval(() => priceTime && view.drawAge(Date.now() - clockError - priceTime), 100);

gopush.subscribe("viewers:1", { after: "0", onMessage: ({ data }) => view.drawViewers(data) });

function watchOutbid() {
  const inbox = gopush.inbox(`outbid:#${session.user}`, { view: "unread" });
  inbox.watch(({ messages }) => view.drawOutbid(messages?.[0]?.data));
  view.onDismiss(() => inbox.markRead());
}

if (session.user) watchOutbid();
view.onSignIn(() => {
  gopush.setUser(session.user);
  watchOutbid();
});
