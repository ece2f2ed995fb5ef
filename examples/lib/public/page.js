// Helpers that the pages of all examples use.

/** @param {string} id */
export function byID(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/** @param {number} milliseconds */
export const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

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
 * @param {AbortSignal} [signal]
 */
export async function callBackend(path, body, signal) {
  const options = body
    ? {
        method: "POST",
        headers: { "Content-Type": "application/json" },
        body: JSON.stringify(body),
      }
    : {};
  const response = await fetch(path, { ...options, signal }).catch(() =>
    Promise.reject(new Error(offline)),
  );
  const result = await response.json();
  if (!response.ok) {
    throw Object.assign(new Error(result.error), { temporary: response.status >= 500 });
  }
  return result;
}

/**
 * The second click of a double click would act again, or hit the button that has taken this place.
 * It would also take the focus back from a field. The bell has its own guard, and a button with the
 * attribute "data-repeats" counts every click.
 * @param {MouseEvent} event
 */
function ignoreSecondClick(event) {
  const button = /** @type {Element} */ (event.target).closest(
    "button:not(.gopush-inbox *, [data-repeats])",
  );
  if (!button || event.detail < 2) return;
  event.preventDefault();
  event.stopPropagation();
}
addEventListener("mousedown", ignoreSecondClick, true);
addEventListener("click", ignoreSecondClick, true);

// A key that is held down would press a button again and again.
addEventListener("keydown", (event) => {
  const isButton = event.target instanceof HTMLButtonElement;
  if (isButton && event.repeat && event.key === "Enter") event.preventDefault();
});

// All tabs of a browser share the session, so each of them starts again after a sign-in.
const signIns = new BroadcastChannel("sign-in");
signIns.onmessage = () => location.reload();

export function reloadAllTabs() {
  signIns.postMessage(null);
  location.reload();
}
