// Sends the board's forms in the background. A browser would load a new page for each of them, and
// thereby drop a half-written comment and the scroll position.

const board = /** @type {HTMLElement & {refresh?(): void}} */ (document.getElementById("board"));

board.addEventListener("submit", async (event) => {
  if (!board.refresh) return; // The element's script has not loaded.
  event.preventDefault();
  const form = /** @type {HTMLFormElement} */ (event.target);
  if (form.ariaBusy) return;

  const body = new FormData(form);
  form.ariaBusy = "true";
  const response = await fetch(form.action, { method: "POST", body }).catch(() => null);
  form.ariaBusy = null;

  // The user may have written on meanwhile.
  if (response?.ok && form.text) form.text.value = form.text.value.replace(body.get("text"), "");
  document.getElementById("problem")?.toggleAttribute("hidden", Boolean(response?.ok));
  board.refresh(); // No signal arrives while the node is stopped.
});
