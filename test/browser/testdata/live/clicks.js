// These morph cases say which press of the mouse or a finger is ignored after a change under the
// pointer.

import { Aim } from "../../../../sdk/js/src/live/aim.js";
import { collect, expect, render, start } from "./stage.js";
import { table } from "./table.js";

const aim = new Aim();
const point = (target, type, options) =>
  target.dispatchEvent(new PointerEvent(type, { bubbles: true, pointerType: "mouse", clientX: 50, clientY: 10, ...options }));

// Each part fills a line, so the first part is under the pointer.
const style = `<style>#screen { position: fixed; inset: 0 } #screen * { display: block; width: 200px; min-height: 30px; margin: 0; padding: 0 }</style>`;
const screen = (html) => `${style}<nav id="screen">${html}</nav>`;

/** Shows the pages under a resting pointer, and reports whether a press then reaches the page. */
function isPressed([first, ...pages], { from = {}, tap, moves = [], press = {}, delay = 0 } = {}) {
  let now = 0;
  performance.now = () => now; // A busy machine must not press too late.
  try {
    start(screen(first));
    point(document.body, "pointermove", from);
    for (const type of tap ?? []) point(document.body, type, { pointerType: "touch" });
    for (const page of pages) {
      const checkAim = aim.beginChange();
      render(screen(page));
      checkAim();
    }
    for (const [type, options] of moves) point(document.body, type, options);
    now += delay;
    return collect("pointerdown", () => point(document.elementFromPoint(50, 10), "pointerdown", press)).length > 0;
  } finally {
    delete performance.now;
    start("");
  }
}

const row = (id, control = "<button>Close</button>") => `<li id="row-${id}">${control}</li>`;
const finger = { from: { clientX: -50 }, press: { pointerType: "touch" } };
const shift = (part) => [part(1), part(2) + part(1)];
const card = (tag, name) => (n) => `<${tag} class="${name ?? "c" + n}"><button>Close</button><p>Card ${n}</p></${tag}>`;
const shiftCards = (part) => [part(1) + part(3), part(2) + part(1) + part(3)];

export const cases = {
  ...table("press", {
    "of a resting mouse": [{}, false],
    "after the mouse has trembled": [{ moves: [["pointermove", { clientX: 52 }]] }, false],
    "after the mouse has trembled downwards": [{ moves: [["pointermove", { clientY: 12 }]] }, false],
    "after a move to the same place": [{ moves: [["pointermove", {}]] }, true],
    "after the mouse has left its place": [{ moves: [["pointermove", { clientX: 90 }]] }, true],
    "after the mouse was outside the window": [{ from: { clientX: -50 } }, true],
    "of a finger that taps again": [{ ...finger, tap: ["pointerdown", "pointerout"] }, false],
    "of a finger elsewhere": [{ ...finger, tap: ["pointerdown"], press: { pointerType: "touch", clientX: 90 } }, true],
    "of a finger that has scrolled": [{ ...finger, tap: ["pointerdown", "pointercancel"] }, true],
    "of a finger that has not tapped": [finger, true],
    "of the right button": [{ press: { button: 2 } }, true],
    "after the time to react": [{ delay: 501 }, true],
  }, (options, want) => expect(isPressed(shift(row), options), want)),

  ...table("press on", {
    "another row's link": [shift((n) => row(n, `<a href="#">Open</a>`)), false],
    "another row's part with a hand as its cursor": [shift((n) => row(n, `<b style="cursor: pointer">Open</b>`)), false],
    "another row's text": [shift((n) => row(n, "<b>Text</b>")), true],
    "another row's text field": [shift((n) => row(n, "<input>")), true],
    "another row without an ID": [shift((n) => `<li><button>Close</button>Row ${n}</li>`), false],
    "another row without an ID or a text": [shift((n) => `<li><button name="id" value="${n}"></button></li>`), false],
    "another row that looks the same": [shift((n) => `<li title="${n}"><button>Close</button></li>`), false],
    "another card": [shiftCards((n) => `<div class="card"><button>Close ${n}</button></div>`), false],
    "a part whose neighbours have other classes": [shiftCards(card("div")), true],
    "a part of the layout": [shiftCards(card("aside", "box")), true],
    "a part whose neighbour has another tag": [[`<div><button>a</button></div><aside><button></button></aside>`, `<div><button>b</button></div><aside><button></button></aside>`], true],
    "a part whose neighbour has no controls": [[`<div><button>a</button></div><div></div>`, `<div><button>b</button></div><div></div>`], true],
    "a form that now has another record": [[1, 2].map((n) => `<form action="/tickets/${n}"><button>Close</button></form>`), false],
    "a button of no record": [[row(1), "<button>Undo</button>"], true],
    "a row where nothing was": [["", row(1)], true],
    "a row where a row's text was": [[row(1, "<b>Text</b>"), row(2)], false],
    "the same row with another text": [[row(1), row(1, "<button>Open</button>")], true],
    "the same record in a new element": [[row(1), `<article id="row-1"><button>Close</button></article>`], true],
    "the same row, which has returned": [[row(1), row(2) + row(1), row(1)], true],
    "another row, after two changes": [[row(1), row(2) + row(1), row(3) + row(2) + row(1)], false],
  }, (pages, want) => expect(isPressed(pages), want)),
};
