// Draws the page, and reports what its user does. Text from other users always stays text.

import { drawList, drawText, isBeingRead, keepPlace, make } from "../../lib/public/draw.js";
import "../../lib/public/focus.js";
import { setNotice } from "../../lib/public/notice.js";
import { byID } from "../../lib/public/page.js";
import { session } from "./session.js";

/** @typedef {{id: number, user: string, nonce: string, text: string}} Comment */
/** @typedef {{user: string, amount: number, time: number}} Bid */
/** @typedef {import("../../lib/public/outbox.js").Outbox} Outbox */

/** The milliseconds from which the page warns that its price is old. */
const staleAge = 5000;

/** @param {number} amount */
const euros = (amount) => `€${amount.toLocaleString("en")}`;

/** @param {{user: string, text: string}[]} lines */
const markOwn = (lines) => lines.map((line) => ({ ...line, isOwn: line.user === session.user }));

/** @param {{user: string, text: string, isOwn: boolean}} line */
function createRow({ user, text, isOwn }) {
  const parts = [make("strong", "", user), " ", make("bdi", "", text)];
  return make("li", isOwn ? "own" : "", ...parts);
}

// The price and the bids

const raises = byID("raises").querySelectorAll("button");

/**
 * @typedef {object} OwnBid
 * @property {number} amount
 * @property {"pending" | "placed" | "refused" | "unknown" | "passed"} state
 * @property {string} [refusal]
 * @property {boolean} [hasLed] whether the user has been leading since the response
 */

/** @type {OwnBid | undefined} */
let ownBid;

/**
 * @param {Bid} price the highest known bid
 * @param {number} age in milliseconds, or Infinity if it is not known
 * @param {boolean} isConnected
 */
export function drawPrice({ user, amount }, age, isConnected) {
  const isOld = age > staleAge && age < Infinity;
  const isCurrent = isConnected && age <= staleAge;
  const isOwn = user !== "" && user === session.user;
  document.body.classList.toggle("current", isCurrent);
  document.body.classList.toggle("stale", isOld || !isConnected);
  document.body.classList.toggle("leading", isOwn);
  setNotice("price", isOld ? "This page may be out of date." : "");

  const seconds = (age / 1000).toFixed(1);
  drawText(byID("price"), euros(amount));
  drawText(byID("leader"), describeLeader(user, isOwn, isCurrent));
  drawText(byID("age"), age < Infinity ? `This price is ${seconds} s old.` : "Its age is unknown.");

  settleOwnBid(amount, isOwn);
  drawOwnBid();

  for (const button of raises) {
    button.value = String(amount + Number(button.dataset.raise));
    drawText(button, `Bid ${euros(Number(button.value))}`);
    // A button with the attribute "disabled" would lose the focus.
    button.ariaDisabled = String((isOwn && isCurrent) || ownBid?.state === "pending");
  }
}

/** @type {(user: string, isOwn: boolean, isCurrent: boolean) => string} */
function describeLeader(user, isOwn, isCurrent) {
  if (!user) return isCurrent ? "Nobody has bid yet." : "Nobody had bid yet.";
  if (isOwn) return isCurrent ? "You are leading." : "You were leading.";
  return isCurrent ? `${user} is leading.` : `${user} was leading.`;
}

/**
 * Lets the price settle a bid whose response was lost, and removes news that the price contradicts.
 * @type {(price: number, isLeading: boolean) => void}
 */
function settleOwnBid(price, isLeading) {
  if (!ownBid || ownBid.state === "pending") return;
  if (ownBid.state === "unknown") {
    if (price < ownBid.amount) return;
    ownBid.state = isLeading && price === ownBid.amount ? "placed" : "passed";
  }
  ownBid.hasLed ||= isLeading || ownBid.state === "placed";
  if (ownBid.hasLed && !isLeading) ownBid = undefined;
}

function drawOwnBid() {
  const bid = `Your bid of ${euros(ownBid?.amount ?? 0)}`;
  const texts = {
    pending: `${bid} is being sent…`,
    placed: `${bid} is placed.`,
    refused: `${bid} is refused. ${ownBid?.refusal}`,
    unknown: `${bid} is not confirmed. Watch the list of bids.`,
    passed: `${bid} is not the highest.`,
  };
  byID("bid-result").className = ownBid?.state ?? "";
  drawText(byID("bid-result"), ownBid ? texts[ownBid.state] : "");
}

/** @param {(amount: string) => Promise<string>} bid returns why the bid is refused, or "" */
export function onBid(bid) {
  for (const button of raises) {
    let aimedAt = ""; // The price can rise between the press and the release.
    button.onpointerdown = () => (aimedAt = button.value);
    button.onclick = async ({ detail: clicks }) => {
      if (button.ariaDisabled === "true" || ownBid?.state === "pending") return;
      const amount = Number((clicks && aimedAt) || button.value);
      ownBid = { amount, state: "pending" };
      drawOwnBid();
      try {
        const refusal = await bid(String(amount));
        ownBid = { amount, state: refusal ? "refused" : "placed", refusal };
      } catch {
        ownBid = { amount, state: "unknown" };
      }
    };
  }
}

/**
 * @param {Bid[]} bids oldest first
 * @param {boolean} [hasGap]
 */
export function drawBids(bids, hasGap) {
  const lines = bids.toReversed().map(({ user, amount }) => ({ user, text: euros(amount) }));
  drawList(byID("bids"), markOwn(lines), createRow);
  byID("gap").hidden = !hasGap;
}

/** @param {Bid | undefined} bid the bid that has outbid the user */
export function drawOutbid(bid) {
  byID("outbid").hidden = !bid;
  if (bid) drawText(byID("outbid-text"), `${bid.user} has outbid you with ${euros(bid.amount)}.`);
}

/** @param {() => Promise<unknown>} dismiss */
export function onDismiss(dismiss) {
  // After a failure, the message returns.
  byID("dismiss").onclick = () => dismiss().catch(() => {});
}

// The comments

const input = /** @type {HTMLInputElement} */ (byID("text"));
const scroller = byID("scroller");

byID("newest").onclick = () => {
  getSelection()?.removeAllRanges();
  scroller.scrollTop = 0;
};
scroller.onscroll = () => (byID("newest").hidden = scroller.scrollTop > -5);

/** @type {Comment[]} */
let shown = [];
/** @type {Outbox} */
let outbox;
let frame = 0;

/**
 * Draws the last 20 comments. While the user is reading, the earlier rows stay too.
 * @param {Comment[]} comments oldest first
 */
export function drawComments(comments) {
  outbox.remove(({ nonce }) => comments.some((comment) => comment.nonce === nonce));

  // A crowd writes faster than a screen changes, so only the newest list is drawn.
  cancelAnimationFrame(frame);
  frame = requestAnimationFrame(() => {
    const isHeld = isBeingRead(scroller);
    const first = comments.findIndex(({ id }) => id === shown[0]?.id);
    shown = comments.slice(isHeld ? Math.max(first, 0) : -20);
    keepPlace(scroller, () => drawList(byID("comments"), markOwn(shown), createRow), isHeld);
    drawOutbox();
  });
}

/** @param {Outbox} given */
export function sendCommentsWith(given) {
  outbox = given;
  byID("send").removeAttribute("disabled");
  byID("write").onsubmit = (event) => {
    event.preventDefault();
    const text = input.value;
    if (outbox.posts.some((post) => post.state === "pending" && post.text === text)) {
      input.setCustomValidity("This comment is still being sent.");
      return void input.reportValidity();
    }
    input.value = "";
    outbox.remove(({ state }) => state === "sent");
    outbox.send(text).then((post) => {
      input.setCustomValidity("");
      drawOutbox();
      if (post.state === "refused") scrollOutboxTo(post);
    });
    drawOutbox();
    scrollOutboxTo(outbox.posts.at(-1));
    scroller.scrollTop = 0;
  };
  input.oninput = () => input.setCustomValidity("");
}

/** @param {Outbox["posts"][number] | undefined} post */
function scrollOutboxTo(post) {
  const list = byID("outbox");
  const row = post && list.children[outbox.posts.indexOf(post)];
  if (row)
    list.scrollTop += row.getBoundingClientRect().bottom - list.getBoundingClientRect().bottom;
}

/** Draws the user's comments that the room's list has not shown. A slow link may skip them. */
function drawOutbox() {
  drawList(byID("outbox"), outbox.posts, ({ nonce, text, state, error }) => {
    const reason = error?.code === "refused" ? Object(error.cause).message : ""; // from the hook
    const note = { pending: "Sending…", sent: "Sent", refused: `Not sent. ${reason}` }[state];
    const parts = [make("bdi", "", text), make("small", "", note)];
    if (state === "refused") {
      parts.push(createTakeBack("Edit", nonce, text), createTakeBack("Discard", nonce, ""));
    }
    return make("li", state, ...parts);
  });
}

/**
 * Returns a button that removes a refused comment, and adds a text to the field.
 * @type {(label: string, nonce: string, text: string) => HTMLElement}
 */
function createTakeBack(label, nonce, text) {
  const button = make("button", "", label);
  button.onclick = () => {
    input.value = [text, input.value].filter(Boolean).join(" ");
    input.focus();
    outbox.remove((post) => post.nonce === nonce);
    drawOutbox();
  };
  return button;
}

// The header

/** @param {unknown} count */
export function drawViewers(count) {
  drawText(byID("viewers"), `${count} watching`);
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
      ownBid = undefined;
      drawUser();
      signedIn();
    };
  }
}
