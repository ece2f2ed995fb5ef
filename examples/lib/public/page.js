// Helpers that the pages of all examples use.

/** @param {string} id */
export function byID(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

const offline = "There is no connection.";

/** @type {Record<string, string>} the message of a GopushError is meant for developers */
const textsByCode = { offline, token_failed: offline, unauthorized: "Please sign in." };

/** @param {unknown} error null or undefined removes the previous problem */
export function showProblem(error) {
  const { code, message = "" } = Object(error);
  byID("problem").textContent = code ? (textsByCode[code] ?? `That has failed: ${code}.`) : message;
}

/**
 * Calls the example's backend. A request with a body is a POST.
 * @param {string} path
 * @param {unknown} [body]
 */
export async function callBackend(path, body) {
  const options = body
    ? {
        method: "POST",
        headers: { "Content-Type": "application/json" },
        body: JSON.stringify(body),
      }
    : {};
  const response = await fetch(path, options).catch(() => Promise.reject(new Error(offline)));
  const result = await response.json();
  if (!response.ok) {
    throw new Error(result.error);
  }
  return result;
}

/**
 * The second click of a double click would act again, or hit the button that has taken this place.
 * It would also take the focus back from a field. The bell has its own guard.
 * @param {MouseEvent} event
 */
function ignoreSecondClick(event) {
  const button = /** @type {Element} */ (event.target).closest("button:not(.gopush-inbox *)");
  if (!button || event.detail < 2) return;
  event.preventDefault();
  event.stopPropagation();
}
addEventListener("mousedown", ignoreSecondClick, true);
addEventListener("click", ignoreSecondClick, true);

// All tabs of a browser share the session, so each of them starts again after a sign-in.
const signIns = new BroadcastChannel("sign-in");
signIns.onmessage = () => location.reload();

export function reloadAllTabs() {
  signIns.postMessage(null);
  location.reload();
}
