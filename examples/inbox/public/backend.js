// The overview: it sends notifications through the backend, shows what the backend knows about
// them, and opens and closes the two apps.

import { drawList, make } from "../../lib/public/draw.js";
import { byID, callBackend, showProblem, sleep } from "../../lib/public/page.js";

byID("notify").onsubmit = (event) => {
  event.preventDefault();
  callBackend("/api/notify", { text: /** @type {HTMLInputElement} */ (byID("text")).value }).then(
    () => showProblem(null),
    showProblem,
  );
};

for (const action of ["like", "correct", "remind", "announce"]) {
  byID(action).onclick = () =>
    callBackend(`/api/${action}`, {}).then(() => showProblem(null), showProblem);
}

/**
 * Opens the app of a device in a frame, or closes it.
 * @param {HTMLElement} section
 */
function toggleApp(section) {
  const device = section.dataset.device;
  const screen = /** @type {HTMLElement} */ (section.querySelector(".screen"));
  const opens = !screen.querySelector("iframe");
  const frame = Object.assign(document.createElement("iframe"), {
    src: `device.html?device=${device}`,
    title: `The app on the ${device}`,
  });
  screen.replaceChildren(opens ? frame : "The app is closed.");
  Object.assign(/** @type {HTMLElement} */ (section.querySelector("button")), {
    textContent: opens ? "Close app" : "Open app",
    ariaLabel: `${opens ? "Close" : "Open"} app on the ${device}`,
    onclick: () => toggleApp(section),
  });
}

/**
 * Returns a list item with a text and a smaller detail.
 * @param {string} text
 * @param {string} detail
 */
function listItem(text, detail) {
  return make("li", "", make("span", "", text), make("small", "", detail));
}

/** @param {{device?: string, unread: number}} receipt a receipt without a device is the read marker */
function receiptItem({ device, unread }) {
  if (!device) {
    return listItem("Ada", unread === 0 ? "has read everything" : `has not read ${unread}`);
  }
  return listItem(
    `Ada's ${device}`,
    unread === 0 ? "has everything" : `has not received ${unread}`,
  );
}

async function showReport() {
  /** @type {{receipts: {device?: string, unread: number}[], fallbacks: {text: string, time: string}[]}} */
  const { receipts, fallbacks } = await callBackend("/api/report");
  drawList(
    byID("receipts"),
    receipts.map(({ device, unread }) => ({ device, unread })),
    receiptItem,
  );
  drawList(byID("fallbacks"), fallbacks.reverse(), ({ text, time }) =>
    listItem(text, new Date(time).toLocaleTimeString()),
  );
}

document
  .querySelectorAll("section")
  .forEach((section) => section.dataset.device && toggleApp(section));
for (;;) {
  await showReport().catch((error) =>
    drawList(byID("receipts"), [error.message], (text) => listItem(text, "")),
  );
  await sleep(500);
}
