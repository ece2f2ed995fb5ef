// Builds elements. Text is always a text node: nothing here parses HTML, and the page's policy forbids it.

import {nameOf} from "./names.js";
import {link, onHere} from "./state.js";
import {oddBlanks} from "./words.js";

const svg = "http://www.w3.org/2000/svg";

const handlers = new WeakMap(); // the event handlers of an element, by the type of the event

function setHandlers(node, wanted = {}) {
  for (const [type, handler] of Object.entries(handlers.get(node) ?? {})) node.removeEventListener(type, handler);
  for (const [type, handler] of Object.entries(wanted)) node.addEventListener(type, handler);
  handlers.set(node, wanted);
}

function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === undefined || value === null || value === false) continue;
    if (name.startsWith("on")) setHandlers(node, {...handlers.get(node), [name.slice(2)]: value});
    else if (name.startsWith("--")) node.style.setProperty(name, value);
    else node.setAttribute(name, value === true ? "" : value);
  }
  node.append(...texts(children));
  return node;
}

const texts = children => children.flat(Infinity).filter(c => c !== undefined && c !== null && c !== false && c !== "");

// h returns an HTML element: h("a", {href: "#/", onclick: f, "--part": "50%"}, "text", element, [more]).
export const h = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);

// s returns an element of SVG.
export const s = (tag, attributes, ...children) => fill(document.createElementNS(svg, tag), attributes, children);

export const $ = id => document.getElementById(id);

// refill makes the children of node equal to the given ones. It changes the elements that are there where it can, because they hold
// the focus, typed text, a scroll position, and a click that has begun. So the given elements may never appear in the page, and their
// handlers must not refer to them. An element that stands for an item of a list needs the attribute data-id.
export function refill(node, ...children) {
  const restoreFocus = rememberFocus(node);
  patchChildren(node, texts(children).map(child => child instanceof Node ? child : new Text(child)));
  restoreFocus();
}

// Only a node with the same identity takes the place of another.
const identityOf = node => `${node.nodeName} ${["data-id", "aria-label", "href", "class"].map(name => node.getAttribute?.(name)).find(Boolean)}`;

function patchChildren(parent, wanted) {
  const unused = Map.groupBy([...parent.childNodes], identityOf);
  const children = wanted.map(child => {
    const old = unused.get(identityOf(child))?.shift();
    if (old) patch(old, child);
    return old ?? child;
  });
  for (const old of [...unused.values()].flat()) old.remove();

  let next = parent.firstChild;
  for (const child of children) {
    if (child === next) next = next.nextSibling;
    else parent.insertBefore(child, next);
  }
}

function patch(old, wanted) {
  if (old instanceof Text) {
    if (old.data !== wanted.data) old.data = wanted.data;
    return;
  }
  // An element may have got its tabindex in order to hold the focus.
  for (const name of old.getAttributeNames()) if (!wanted.hasAttribute(name) && name !== "tabindex") old.removeAttribute(name);
  for (const {name, value} of wanted.attributes) {
    if (old.getAttribute(name) === value) continue;
    if (name === "style") old.style.cssText = value; // The page's policy forbids setting the attribute.
    else old.setAttribute(name, value);
  }
  setHandlers(old, handlers.get(wanted));
  patchChildren(old, [...wanted.childNodes]);
}

// rememberFocus returns a function to call after node has changed. If node has lost the keyboard's focus, that function
// moves the focus to the control with the same label, or else to the surrounding panel.
export function rememberFocus(node) {
  const focused = document.activeElement, label = node.contains(focused) ? labelOf(focused) : null;
  const section = focused?.closest("section");
  return () => {
    const hasFocus = node.contains(document.activeElement) && !document.activeElement.disabled;
    if (label === null || hasFocus) return;
    const around = section?.isConnected ? section : node.closest("main");
    const same = [...(around ?? node).querySelectorAll("a, button, input, select")].find(e => labelOf(e) === label && !e.disabled);
    if (!same && around) around.tabIndex = -1;
    (same ?? around)?.focus({preventScroll: true});
  };
}

// reveal calls addRows for a button that extends a list, and then moves the focus to the first new row, unless the user has moved it meanwhile.
export async function reveal(button, addRows) {
  const section = button.closest("section"), rows = () => [...section.querySelectorAll("tbody tr, li")];
  const earlier = new Set(rows());
  await addRows();
  const first = rows().find(row => !earlier.has(row));
  if (!first || ![button, section].includes(document.activeElement)) return;
  const control = first.querySelector("a, button");
  if (!control) first.tabIndex = -1;
  (control ?? first).focus();
}

const labelOf = e => `${e.tagName} ${e.getAttribute("aria-label") ?? e.textContent}`;

// isUsed reports whether the user marks text inside node, or presses something: then it must not change.
export function isUsed(node) {
  const selection = getSelection();
  return pressed || !selection.isCollapsed && node.contains(selection.anchorNode);
}

// Browsers do not report every release, for example behind an open menu, so other events correct the state.
let pressed = false;
for (const event of ["pointerdown", "pointerup", "pointercancel", "pointermove", "keydown"]) addEventListener(event, e => { pressed = e.buttons === 1; }, true);

// released waits until the user presses nothing, and the click that ends a press has been handled.
export async function released() {
  while (pressed) await new Promise(done => setTimeout(done, 50));
}

// One gesture acts once. The browser would click a button twice for a double click, and many times for a held Enter key.
// Buttons that only change the view may repeat.
const acting = "button:is(.act, .danger, .toggle)";
addEventListener("click", e => { if (e.detail > 1 && e.target.closest(acting)) e.stopPropagation(); }, true);
addEventListener("keydown", e => { if (e.repeat && e.key === "Enter" && e.target.closest(acting)) e.preventDefault(); }, true);

const icon = path => s("svg", {viewBox: "0 0 16 16", "aria-hidden": "true"}, s("path", {d: path}));
export const icons = {
  critical: () => icon("M5 1.5h6L14.5 5v6L11 14.5H5L1.5 11V5ZM8 4.5V9M8 11.4v.01"),
  warning: () => icon("M8 1.8 15 14H1ZM8 6v4M8 12v.01"),
  note: () => icon("M8 14.5a6.5 6.5 0 1 0 0-13 6.5 6.5 0 0 0 0 13ZM8 7.5V11M8 5v.01"),
  theme: () => icon("M8 2a6 6 0 1 0 0 12ZM8 2a6 6 0 0 1 0 12"),
};

// panel is a part of a screen with a title.
export const panel = (title, end, ...body) => h("section", {class: "panel", "aria-label": title},
  h("header", {}, h("h2", {}, title), end ? h("div", {class: "end"}, end) : null), ...body);

// empty says that there is nothing, and what to do next.
export const empty = (what, ...next) => h("div", {class: "empty"}, h("strong", {}, what), ...next);

// table returns a table whose columns are [title, class], and its body.
export function table(columns, ...rows) {
  const body = h("tbody", {}, rows);
  const head = columns.map(([title, css, hidden]) => h("th", {class: css}, hidden ? h("span", {class: "hidden"}, title) : title));
  return [h("div", {class: "scroll"}, h("table", {}, h("thead", {}, h("tr", {}, head)), body)), body];
}

// choice is a row of buttons of which one is pressed. options are [value, text].
export function choice(label, options, chosen, choose, css = "") {
  const buttons = options.map(([value, text]) => h("button", {type: "button", "aria-pressed": String(value === chosen), onclick: e => {
    for (const b of e.currentTarget.parentNode.children) b.setAttribute("aria-pressed", String(b === e.currentTarget));
    choose(value);
  }}, text));
  return h("div", {class: `seg ${css}`, role: "group", "aria-label": label}, buttons);
}

// exact returns a key or a user's ID with marks on those blanks that one would not see.
export const exact = name => name.split(oddBlanks).map((part, i) => i % 2 ? h("span", {class: "blank", title: "A space or an invisible character"}, part) : part);

export const keyLink = (key, query) => h("a", {class: "mono", href: link("key", key, query)}, exact(key));

// userLink links to the page of a user. The element bdi keeps an ID that is written from right to left from turning its surroundings around.
export const userLink = user => !user ? h("span", {class: "muted"}, "anonymous")
  : nameOf(user) ? [h("a", {href: link("user", user), title: user}, h("bdi", {}, nameOf(user))), " ", h("bdi", {class: "mono muted id"}, exact(user))] // several users may have one name
    : h("a", {class: "mono", href: link("user", user)}, h("bdi", {}, exact(user)));

export const meter = (part, high) => h("span", {class: `meter${high ? " high" : ""}`, "--part": `${Math.round(Math.min(1, part) * 100)}%`}, h("i"));

export async function copy(text, button) {
  try {
    await navigator.clipboard.writeText(text);
    button.textContent = "Copied";
  } catch { // the page is not served over TLS from another machine, so there is no clipboard
    button.textContent = "Select the text and press Ctrl+C";
  }
  setTimeout(() => { button.textContent = "Copy"; }, 1500);
}

// drawFoot shows the command that prints the same in a terminal.
export function drawFoot(short) {
  const command = onHere(short);
  refill($("foot"), h("span", {}, "In a terminal:"), h("code", {}, command),
    h("button", {type: "button", class: "quiet", onclick: e => copy(command, e.currentTarget)}, "Copy"), h("span", {class: "end"}, "Times are UTC"));
}

let hiding;
export function toast(text, ...more) {
  clearTimeout(hiding);
  $("toast").replaceChildren(h("p", {}, text, ...more));
  hiding = setTimeout(() => $("toast").replaceChildren(), 8000);
}
