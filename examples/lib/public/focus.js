// When the focused button disappears, a browser drops the focus, and a user of the keyboard or of a
// screen reader loses their place. This module moves the focus to the closest element around the
// button. It never picks another button, because the user's next key would press that one.

/** @type {HTMLElement[]} the focused element, and the elements around it */
let path = [];

function noteFocus() {
  path = [];
  let element = /** @type {HTMLElement | null} */ (document.activeElement);
  for (; element && element !== document.body; element = element.parentElement) path.push(element);
}
addEventListener("focusin", noteFocus);
addEventListener("click", noteFocus, true); // A click on the background also ends the focus.

new MutationObserver(() => {
  const visible = path.find((element) => element.checkVisibility());
  const hasMovedOn = document.activeElement !== path[0] && document.activeElement !== document.body;
  if (!visible || visible === path[0] || hasMovedOn) return;
  path = [];
  if (!visible.hasAttribute("tabindex")) visible.tabIndex = -1;
  visible.focus({ preventScroll: true });
}).observe(document, { subtree: true, childList: true, attributes: true });
