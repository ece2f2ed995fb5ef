// Connects the page to gopush and the backend. view.js does the drawing.

import { connect } from "gopush";
import { followClock } from "../../lib/public/clock.js";
import { keepTrying, showProblemsOf } from "../../lib/public/notice.js";
import { Outbox } from "../../lib/public/outbox.js";
import { callBackend, session } from "./session.js";
import * as view from "./view.js";

/** @param {string} path */
async function getJSON(path) {
  const response = await callBackend(path);
  if (!response.ok) throw new Error(response.statusText);
  return response.json();
}

const config = await keepTrying(() => getJSON("/config"));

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
showProblemsOf(gopush.connection);

const comments = gopush.follow("comments:1", {
  /** @returns {Promise<view.Comment[]>} */
  load: () => getJSON("/comments"),
  /** @type {(list: view.Comment[], message: { data: view.Comment }) => view.Comment[]} */
  reduce: (list, { data }) =>
    list.some(({ id }) => id === data.id) ? list : [...list, data].slice(-1000),
});
comments.watch(({ data }) => data && view.drawComments(data));
showProblemsOf(comments);

view.sendCommentsWith(new Outbox((data) => gopush.publish("comments:1", data)));

/** @type {import("gopush").Feed<view.Bid>} */
const bids = gopush.feed("bids:1", { pageSize: 5 });
bids.watch(({ messages, hasGap }) => {
  if (!messages) return;
  const newest = messages.slice(-5).map(({ data }) => data);
  view.drawBids(newest, hasGap);
  newest.forEach(learnPrice);
});
showProblemsOf(bids);

view.onBid(async (amount) => {
  const body = new URLSearchParams({ amount });
  const response = await callBackend("/bids", { method: "POST", body });
  if (response.status === 401) return response.text();
  const { highest, refusal } = await response.json();
  learnPrice(highest);
  return refusal;
});

let price = { user: "", amount: 0, time: 0 };
let learnedAt = 0;

/** @param {view.Bid} bid */
function learnPrice(bid) {
  const isNewer = bid.amount === price.amount ? bid.time > price.time : bid.amount > price.amount;
  if (!isNewer) return;
  price = bid;
  learnedAt = performance.now();
  drawPrice();
}

gopush.subscribe("price:1", {
  after: "0", // Begin with the stored price.
  /** @param {{data: view.Bid}} message */
  onMessage: ({ data }) => learnPrice(data),
  onGap() {}, // The next price replaces all missed ones.
});

const backendTime = followClock(() => getJSON("/time"));
function drawPrice() {
  // Even if the backend's clocks disagree, the price is at least as old as its arrival.
  const age = Math.max(backendTime() - price.time, performance.now() - learnedAt);
  if (price.time) view.drawPrice(price, age, !gopush.connection.state.error);
}
setInterval(drawPrice, 100);

gopush.subscribe("viewers:1", {
  after: "0",
  onMessage: ({ data }) => view.drawViewers(data),
  onGap() {}, // The next count replaces all missed ones.
});

function watchOutbid() {
  /** @type {import("gopush").Inbox<view.Bid>} */
  const inbox = gopush.inbox(`outbid:#${session.user}`, { view: "unread" });
  inbox.watch(({ messages }) => view.drawOutbid(messages?.[0]?.data));
  view.onDismiss(() => inbox.markRead());
}

if (session.user) watchOutbid();
view.onSignIn(() => {
  gopush.setUser(session.user);
  watchOutbid();
});
