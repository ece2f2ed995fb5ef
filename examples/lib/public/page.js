// Helpers that the pages of all examples use.

/** @param {string} id */
export function byID(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/** @param {unknown} error null or undefined removes the previous problem */
export function showProblem(error) {
  byID("problem").textContent = Object(error).message ?? "";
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
  const response = await fetch(path, options);
  const result = await response.json();
  if (!response.ok) {
    throw new Error(result.error);
  }
  return result;
}
