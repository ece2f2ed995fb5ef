// Draws the page, and reports what its user does. Text from other users always stays text.

import { session } from "./session.js";

/** @typedef {{id: string, user: string, text: string}} Comment */
/** @typedef {{user: string, amount: number}} Bid */

/** The milliseconds from which the page warns that its price is old. */
const staleAge = 5000;

/** @param {string} id */
const byID = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {number} amount */
const euros = (amount) => `€${amount.toLocaleString("en")}`;

const raises = byID("raises").querySelectorAll("button");

/**
 * @param {string} user
 * @param {string} text
 */
function createRow(user, text) {
  const row = document.createElement("li");
  const name = Object.assign(document.createElement("strong"), { textContent: user });
  row.classList.toggle("own", user === session.user);
  row.append(name, " ", text);
  return row;
}

let frame = 0;

/** @param {Comment[]} comments */
export function drawComments(comments) {
  // A crowd writes faster than a screen changes, so only the newest list is drawn.
  cancelAnimationFrame(frame);
  frame = requestAnimationFrame(() =>
    byID("comments").replaceChildren(...comments.map(({ user, text }) => createRow(user, text))),
  );
}

/** @param {unknown[]} data the bids, oldest first */
export function drawBids(data) {
  const bids = /** @type {Bid[]} */ (data).toReversed();
  byID("bids").replaceChildren(...bids.map(({ user, amount }) => createRow(user, euros(amount))));
}

/** @param {unknown} data the highest bid */
export function drawPrice(data) {
  const { user, amount } = /** @type {Bid} */ (data);
  const isLeading = user !== "" && user === session.user;
  const leader = isLeading ? "You are" : `${user} is`;
  byID("price").textContent = euros(amount);
  byID("leader").textContent = user ? `${leader} leading.` : "Nobody has bid yet.";
  byID("lot").classList.toggle("leading", isLeading);
  for (const button of raises) {
    button.value = String(amount + Number(button.dataset.raise));
    button.textContent = `Bid ${euros(Number(button.value))}`;
    button.disabled = isLeading;
  }
}

/** @param {number} age in milliseconds */
export function drawAge(age) {
  byID("age").textContent = `This price is ${(Math.max(age, 0) / 1000).toFixed(1)} s old.`;
  byID("age").classList.toggle("stale", age > staleAge);
}

/** @param {unknown} count */
export function drawViewers(count) {
  byID("viewers").textContent = `${count} watching`;
}

/** @param {unknown} data the bid that has outbid the user, or undefined */
export function drawOutbid(data) {
  const bid = /** @type {Bid | undefined} */ (data);
  byID("outbid").hidden = !bid;
  if (!bid) return;
  const text = `${bid.user} has outbid you with ${euros(bid.amount)}.`;
  if (byID("outbid-text").textContent === text) return; // Only the connection's state has changed.
  byID("outbid-text").textContent = text;
  byID("bid-result").textContent = "";
}

/** @param {() => Promise<unknown>} dismiss */
export function onDismiss(dismiss) {
  // After a failure, the message returns.
  byID("dismiss").onclick = () => dismiss().catch(() => {});
}

/** @param {(amount: string) => Promise<string>} bid returns the text for the user */
export function onBid(bid) {
  for (const button of raises) {
    button.onclick = async ({ detail: clicks }) => {
      if (clicks > 1) return; // The button may already show a higher amount.
      const unknown = "Your bid is not confirmed. Watch the list of bids.";
      byID("bid-result").textContent = await bid(button.value).catch(() => unknown);
    };
  }
}

/** @param {(text: string) => Promise<void>} publish */
export function onComment(publish) {
  const input = /** @type {HTMLInputElement} */ (byID("text"));
  byID("write").onsubmit = async (event) => {
    event.preventDefault();
    const text = input.value;
    input.value = byID("comment-result").textContent = "";
    try {
      await publish(text);
    } catch (error) {
      input.value ||= text;
      byID("comment-result").textContent = explain(error);
    }
  };
}

/** @param {unknown} error of `publish` */
function explain(error) {
  const { code, cause } = /** @type {import("gopush").GopushError} */ (error);
  if (code === "refused") return /** @type {Error} */ (cause).message; // from the hook
  if (code === "rate_limited") return "You are writing too fast.";
  return "Your comment is not confirmed.";
}

function drawUser() {
  byID("user").textContent = session.user;
  byID("sign-in").hidden = session.user !== "";
}

/** @param {() => void} signedIn is called when the session has its user */
export function onSignIn(signedIn) {
  drawUser();
  for (const button of byID("sign-in").querySelectorAll("button")) {
    button.onclick = () => {
      session.user = button.textContent;
      byID("bid-result").textContent = byID("comment-result").textContent = "";
      drawUser();
      signedIn();
    };
  }
}
