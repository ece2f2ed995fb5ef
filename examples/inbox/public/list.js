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
