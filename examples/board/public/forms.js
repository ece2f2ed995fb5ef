// Sends the board's forms in the background. A browser would load a new page for each of them, and
// thereby drop a half-written comment and the scroll position.

import "../../lib/public/focus.js";

const board = /** @type {HTMLElement & {refresh?(): void}} */ (document.getElementById("board"));
const problem = /** @type {HTMLElement} */ (document.getElementById("problem"));
const findField = () => /** @type {HTMLInputElement} */ (board.querySelector("[name=text]"));

// The second click of a double click would send a form again. Further clicks are meant.
board.addEventListener("click", (event) => {
  const button = /** @type {Element} */ (event.target).closest("button");
  if (button && event.detail === 2) event.preventDefault();
});

board.addEventListener("submit", async (event) => {
  if (!board.refresh) return; // The element's script has not loaded.
  event.preventDefault();
  const form = /** @type {HTMLFormElement} */ (event.target);
  const body = new FormData(form);
  form.reset(); // The user can write the next comment while this one is on its way.
  problem.hidden = true;

  const options = { method: "POST", body, keepalive: true };
  const response = await fetch(form.action, options).catch(() => null);
  if (!response?.ok) {
    problem.hidden = false;
    if (form.text) form.text.value = `${body.get("text")} ${form.text.value}`.trim();
  } else if (board.getAttribute("stale") === "stopped") {
    reloadWithDraft(); // A sign-out has stopped the element, and the user has signed in again.
  }
  board.refresh(); // No signal arrives while the node is stopped.
});

function reloadWithDraft() {
  addEventListener("pagehide", () => sessionStorage.setItem("draft", findField().value));
  location.reload();
}
findField().value ||= sessionStorage.getItem("draft") ?? "";
sessionStorage.removeItem("draft");
