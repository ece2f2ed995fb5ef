// Builds elements. Text is always a text node: nothing here parses HTML, and the page's policy forbids it.

import {nameOf} from "./names.js";
import {link, onHere} from "./state.js";

const svg = "http://www.w3.org/2000/svg";

const withHandlers = new WeakSet();
const hasHandlers = node => [node, ...node.querySelectorAll?.("*") ?? []].some(e => withHandlers.has(e));

function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === undefined || value === null || value === false) continue;
    if (name.startsWith("on")) {
      node.addEventListener(name.slice(2), value);
      withHandlers.add(node);
    } else if (name.startsWith("--")) node.style.setProperty(name, value);
    else node.setAttribute(name, value === true ? "" : value);
  }
  node.append(...texts(children));
  return node;
}

const texts = children => children.flat(4).filter(c => c !== undefined && c !== null && c !== false && c !== "");

// h returns an HTML element: h("a", {href: "#/", onclick: f, "--part": "50%"}, "text", element, [more]).
export const h = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);

// s returns an element of SVG.
export const s = (tag, attributes, ...children) => fill(document.createElementNS(svg, tag), attributes, children);

export const $ = id => document.getElementById(id);

// refill replaces those children of node that have changed. The others stay where they are, or a click that has begun on one would be lost.
// A child with an event handler always counts as changed, because a button that looks the same may do something else.
export function refill(node, ...children) {
  const restoreFocus = rememberFocus(node);
  const old = [...node.childNodes], wanted = texts(children);
  wanted.forEach((child, i) => {
    if (!old[i]) node.append(child);
    else if (!(child instanceof Node && old[i].isEqualNode(child)) || hasHandlers(child)) old[i].replaceWith(child);
  });
  for (const rest of old.slice(wanted.length)) rest.remove();
  restoreFocus();
}

// rememberFocus returns a function to call after node has changed. If node has lost the keyboard's focus, that function
// moves the focus to the control with the same label, or else to the surrounding panel.
export function rememberFocus(node) {
  const label = node.contains(document.activeElement) ? labelOf(document.activeElement) : null;
  return () => {
    if (label === null || node.contains(document.activeElement)) return;
    const same = [...node.querySelectorAll("a, button, input, select")].find(e => labelOf(e) === label && !e.disabled);
    const around = node.closest("section, main");
    if (!same && around) around.tabIndex = -1;
    (same ?? around)?.focus({preventScroll: true});
  };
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
    for (const b of buttons) b.setAttribute("aria-pressed", String(b === e.currentTarget));
    choose(value);
  }}, text));
  return h("div", {class: `seg ${css}`, role: "group", "aria-label": label}, buttons);
}

// userLink links to the page of a user. The element bdi keeps an ID that is written from right to left from turning its surroundings around.
export const userLink = user => !user ? h("span", {class: "muted"}, "anonymous")
  : nameOf(user) ? [h("a", {href: link("user", user), title: user}, h("bdi", {}, nameOf(user))), " ", h("bdi", {class: "mono muted id"}, user)] // several users may have one name
    : h("a", {class: "mono", href: link("user", user)}, h("bdi", {}, user));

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
