/** @param {string} id */
export function byID(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/**
 * Returns a list item with a text and a smaller detail.
 * @param {string} text
 * @param {string} detail
 * @param {string} [className]
 */
export function listItem(text, detail, className = "") {
  const item = Object.assign(document.createElement("li"), { className });
  item.append(
    Object.assign(document.createElement("span"), { textContent: text }),
    Object.assign(document.createElement("small"), { textContent: detail }),
  );
  return item;
}

/** @param {unknown} error null removes the previous problem */
export function showProblem(error) {
  byID("problem").textContent = Object(error).message ?? "";
}
