// Updates a page without taking a selection, the focus or a begun click from its user. A framework
// such as React does most of this for you.

/**
 * @param {string} tag
 * @param {string} className
 * @param {...(Node | string)} children strings stay text, and never become HTML
 */
export function make(tag, className, ...children) {
  const element = document.createElement(tag);
  element.className = className;
  element.append(...children);
  return element;
}

/**
 * Sets the text of an element. A selection survives if the text stays the same, or grows.
 * @param {HTMLElement} element
 * @param {string} text
 */
export function drawText(element, text) {
  const shown = element.firstChild;
  if (!(shown instanceof Text) || !text.startsWith(shown.data)) element.textContent = text;
  else if (text !== shown.data) shown.appendData(text.slice(shown.length));
}

/** @type {WeakMap<Element, string>} the JSON of the item that each row shows */
const itemOfRow = new WeakMap();

/**
 * Shows a row for each item. The row of an unchanged item stays in the page, so an item must have
 * all data that its row shows.
 * @template Item
 * @param {HTMLElement} list
 * @param {Item[]} items
 * @param {(item: Item) => Element} createRow
 */
export function drawList(list, items, createRow) {
  const unused = Map.groupBy(list.children, (row) => itemOfRow.get(row));
  const rows = items.map((item) => {
    const json = JSON.stringify(item);
    const row = unused.get(json)?.shift() ?? createRow(item);
    itemOfRow.set(row, json);
    return row;
  });
  for (const row of [...unused.values()].flat()) row.remove();

  let next = list.firstElementChild;
  for (const row of rows) {
    if (row === next) next = row.nextElementSibling;
    else list.insertBefore(row, next);
  }
}

// The functions below are for a scroller with "flex-direction: column-reverse", which stays at its
// end by itself. Its scrollTop is 0 there, and negative further up.

/** @param {HTMLElement} scroller */
const isScrolledUp = (scroller) => scroller.scrollTop < -40;

/**
 * Reports whether the user has scrolled up, or has selected text in the scroller.
 * @param {HTMLElement} scroller
 */
export function isBeingRead(scroller) {
  const selection = getSelection();
  const hasSelection = selection?.type === "Range" && selection.containsNode(scroller, true);
  return hasSelection || isScrolledUp(scroller);
}

/**
 * Calls `change`. If `isHeld` is true, the first visible row stays where it is. By default, that is
 * so if the user has scrolled up.
 * @param {HTMLElement} scroller
 * @param {() => void} change
 */
export function keepPlace(scroller, change, isHeld = isScrolledUp(scroller)) {
  const rows = isHeld ? [...scroller.querySelectorAll("li")] : [];
  const edge = scroller.getBoundingClientRect().top;
  const row = rows.find((row) => row.getBoundingClientRect().bottom > edge);
  const top = row?.getBoundingClientRect().top ?? 0;
  change();
  if (row?.isConnected) scroller.scrollTop += row.getBoundingClientRect().top - top;
}
