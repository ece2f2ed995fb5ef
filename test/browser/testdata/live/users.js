// These morph cases say, for each kind of field, what a refresh does with the user's work.

import { describeLiveForm, findSentForm, keepRefusal, mayBeRefused } from "../../../../sdk/js/src/live/refusal.js";
import { $, all, content, create, expect, list, notices, parse, render, root, start, type } from "./stage.js";
import { choose, hidden, sent, table } from "./table.js";

const options = (names, chosen) => list(names, (name) => `<option ${chosen.includes(name) ? "selected" : ""}>${name}</option>`);
const enterForm = () => type($("[name=title]"), "a").blur();
const title = `<input name="title" value="a">`;

/** Each kind has a field's markup for the states "a" and "b", and lets the user choose a third one. */
const kinds = {
  text: [(x) => `<input name="f" value="${x}">`, () => type($("[name=f]"))],
  number: [(x) => `<input type="number" name="f" value="${x.charCodeAt()}">`, () => type($("[name=f]"), "5")],
  range: [(x) => `<input type="range" name="f" min="97" max="199" value="${x.charCodeAt()}">`, choose("[name=f]", "value", 150)],
  checkbox: [(x) => `<input type="checkbox" name="f" ${x === "b" ? "checked" : ""}>`, choose("[name=f]", "checked", true)],
  select: [(x) => `<select name="f">${options("abc", x)}</select>`, choose("select", "value", "c")],
  "select of several": [(x) => `<select name="f" multiple>${options("abcd", x + "d")}</select>`, choose("select", "value", "c")],
  "list without a choice": [(x) => `<select name="f" size="3">${options("abc", x === "a" ? "" : x)}</select>`, choose("select", "value", "a")],
};

customElements.define("choice-field", class extends HTMLElement {
  static observedAttributes = ["value"];
  field = this.attachShadow({ mode: "closed" }).appendChild(document.createElement("input"));
  value = "";

  attributeChangedCallback(name, old, value) {
    this.value = value;
    this.field.oninput = () => (this.value = this.field.value);
  }
});

/** Shows the page that has followed its last form, and then a fresh rendering. */
function arrive(page, fresh) {
  start(page);
  keepRefusal(content.baseline, parse(fresh), describeLiveForm(all("form").at(-1)));
  render(fresh);
}

export const cases = {
  ...table("field that only one side changes", kinds, (field, act) => {
    const form = (x, version) => `<form>${field(x)}${hidden("version", version)}<button></button></form>`;
    const shown = (html) => sent(parse(html).firstChild);
    start(form("a", 1));
    $("[name=f]").focus();
    render(form("b", 2));
    expect([sent(), notices()], [shown(form("b", 2)), ""]);
    render(form("a", 3));
    expect([sent(), notices()], [shown(form("a", 3)), ""]);

    act();
    const own = sent();
    render(form("a", 4));
    expect([sent(), notices()], [own, ""]);
    render("");
    expect([sent(), notices()], [own, "editing"]);
  }),

  ...table("removed option", { "that the user has chosen": ["c", "editing", 3], "that the user has not chosen": ["b", "", 2] }, (removed, notice, count) => {
    const form = (names) => `<form><select name="f">${options(names, "")}</select><button></button></form>`;
    start(form("abc"));
    choose("select", "value", "c")();
    render(form("abc".replace(removed, "")));
    expect([sent(), notices(), all("option").length], ["c", notice, count]);
  }),

  ...table("removed form", {
    "with a choice that a script has sent": [`<input type="checkbox">`, choose("input", "checked", true), ""],
    "with a changed editor": [`<div contenteditable>a</div>`, () => type($("div")), "editing"],
    "with a changed hidden field": [title + hidden("f", 1) + "<button></button>", () => (enterForm(), ($("[name=f]").value = 2)), ""],
    "with a field that a script has filled": [`<input name="f"><button></button>`, () => ($("input").value = "x"), ""],
  }, (fields, act, want) => {
    start(`<form>${fields}</form>`);
    act();
    render("");
    expect([notices(), !!$("form")], [want, !!want]);
  }),

  ...table("version of a form", {
    "whose token a script has renewed": [hidden("csrf", 1), () => (enterForm(), ($("[name=csrf]").value = "x")), "2,"],
    "whose hidden field a script has filled before the user came": [hidden("f", 1), () => (($("[name=f]").value = "x"), enterForm()), "2,"],
    "whose hidden field has returned to its default": [hidden("f", 1), () => (($("[name=f]").value = "x"), enterForm(), ($("[name=f]").value = 1)), "2,"],
    "whose nested field a widget has written": [`<p>${hidden("f", 1)}</p>`, () => (enterForm(), ($("[name=f]").value = "x")), "1,"],
    "whose visible field was filled before the user came": [`<input name="f">`, () => (($("[name=f]").value = "x"), enterForm()), "1,"],
    "whose field a script has filled with an event": [`<input name="f">`, () => Object.assign($("[name=f]"), { value: "x" }).dispatchEvent(new Event("input", { bubbles: true })), "1,partial"],
    "whose default a script has set": [`<input name="f">`, () => $("[name=f]").setAttribute("value", "x"), "2,"],
    "with a widget's field for display": ["", () => ($("form").appendChild(create("<input>")).value = "x"), "2,"],
    "with a script's own field": ["", () => ($("form").appendChild(create(`<input name="f">`)).value = "x"), "1,partial"],
    "with a filled field without a name": ["<input>", () => ($("input:not([name])").value = "x"), "1,partial"],
    "with a checkbox that the user has cleared": [`<input type="checkbox" name="f" checked>`, choose("[name=f]", "checked", false), "1,"],
    "beside a draft in another form": ["", () => type(root.appendChild(create("<form><input></form>")).firstChild), "2,"],
  }, (fields, act, want) => {
    const form = (version) => `<form>${title}${fields}${hidden("version", version)}</form>`;
    start(form(1));
    act();
    render(form(2));
    expect([$("[name=version]").value, notices()], want);
  }),

  ...table("attribute beside a draft", { action: ["action", 1], "hx-post": ["hx-post", 1], "hx-vals": ["hx-vals", 1], title: ["title", 2] }, (name, want) => {
    const form = (n) => `<form ${name}="/a?v=${n}"><input></form>`;
    start(form(1));
    type($("input"));
    render(form(2));
    expect($("form").getAttribute(name).at(-1), want);
  }),

  ...table("typed number and the backend's", {
    "spelling, after the focus has left": ["15", "15.00", true, "15.00,"],
    "spelling, while the field has the focus": ["15", "15.00", false, "15,"],
    "zero for an empty field": [" ", "0", true, " ,editing"],
    "other number": ["15", "16", true, "15,editing"],
  }, (typed, rendered, hasLeft, want) => {
    start(`<input value="5">`);
    type($("input"), typed);
    if (hasLeft) $("input").blur();
    render(`<input value="${rendered}">`);
    expect([$("input").value, notices()], want);
  }),

  ...table("component and the backend's", {
    "value, without a change by the user": ["", "b", "b,"],
    "same value": ["b", "b", "b,"],
    "other value": ["c", "b", "c,editing"],
  }, (typed, rendered, want) => {
    start(`<choice-field value="a" title="a"></choice-field>`);
    if (typed) type($("choice-field").field, typed);
    render(`<choice-field value="${rendered}" title="b"></choice-field>`);
    expect([$("choice-field").value, notices(), $("choice-field").title], [want, "b"]);
  }),

  ...table("hidden field that a widget has written, and the backend's", { "same value": [5, ""], "other value": [3, "editing"] }, (vote, want) => {
    const form = (value) => `<form id="f">${title}${hidden("last_vote", value)}</form>`;
    start(form(1));
    enterForm();
    $("[name=last_vote]").value = 5;
    render(form(vote));
    expect([$("[name=last_vote]").value, notices()], [5, want]);
  }),

  ...table("editor and the backend's", {
    "same text in other markup": [`<p>old</p>`, "two,"],
    "saved earlier state": ["one", "two,"],
    "other text": ["other", "two,editing"],
  }, (html, want) => {
    start(`<div contenteditable>old</div>`);
    type($("div"), "one");
    type($("div"), "two");
    render(`<div contenteditable>${html}</div>`);
    expect([root.textContent, notices()], want);
  }),

  ...table("edit form, and a record that is", {
    "removed": ["", false, ",0"],
    "removed while the user has a draft": ["", true, "editing,1"],
    "changed": [`<p id="c-1">b</p>`, false, "partial,1"],
    "changed while the user has a draft": [`<p id="c-1">b</p>`, true, "editing,1"],
  }, (next, hasDraft, want) => {
    start(`<h1>a</h1><p id="c-1">a</p>`);
    $("p").outerHTML = `<form><textarea></textarea></form>`;
    if (hasDraft) type($("textarea"));
    render(`<h1>a</h1>` + next);
    expect([notices(), all("form").length], want);
    $("form")?.remove();
    render(`<h1>b</h1>`);
    expect([root.innerHTML, notices()], "<h1>b</h1>,");
  }),

  ...table("new signature of a file that", {
    "is playing": [{ currentTime: 1 }, "/a?1"],
    "has not begun": [{ currentTime: 0 }, "/a?2"],
    "has ended": [{ currentTime: 1, ended: true }, "/a?2"],
    "has failed": [{ currentTime: 1, error: {} }, "/a?2"],
  }, (state, want) => {
    const page = (n) => `<audio preload="none" src="/a?${n}" title="${n}"></audio>`;
    start(page(1));
    for (const [name, value] of Object.entries(state)) Object.defineProperty($("audio"), name, { value });
    render(page(2));
    expect([$("audio").getAttribute("src"), $("audio").title], [want, 2]);
  }),

  ...table("playing file with", {
    "a new signature": ["id=1&Expires=1700000000&Signature=a", "id=1&Expires=1700000060&Signature=b", ""],
    "another ID": ["id=1", "id=2", "partial"],
    "another name and a new signature": ["file=a&sig=a", "file=b&sig=b", "partial"],
    "another version": ["v=1", "v=2", "partial"],
  }, (first, second, want) => {
    const page = (query) => `<audio preload="none" src="/play?${query}"></audio>`;
    start(page(first));
    Object.defineProperty($("audio"), "currentTime", { value: 1 });
    render(page(second));
    expect([$("audio").getAttribute("src"), notices()], ["/play?" + first, want]);
  }),

  ...table("moved row keeps", {
    "its focus": [() => $("#b input").focus(), () => document.activeElement.parentNode.id, "b"],
    "its position downwards": [() => ($("#b pre").scrollTop = 20), () => $("#b pre").scrollTop, 20],
    "its position sideways": [() => ($("#b pre").scrollLeft = 20), () => $("#b pre").scrollLeft, 20],
  }, (act, read, want) => {
    const row = `<li id="b"><input><pre style="width: 20px; height: 20px; overflow: auto">${"long line of text\n".repeat(9)}</pre></li>`;
    start(`<ul id="p">${row}</ul><ul id="q"></ul>`);
    $("#q").moveBefore = undefined; // Safari lacks this method.
    act();
    render(`<ul id="p"></ul><ul id="q">${row}</ul>`);
    expect(read(), want);
  }),

  ...table("new order", { "last row first": ["dabc", "", "d"], "first row last": ["bcda", "", "a"], "new row": ["axbcd", "", ""], "focused row first": ["dabc", "d", "abc"] }, (order, focused, want) => {
    const rows = (ids) => [...ids].map((id) => `<li id="${id}"><input></li>`).join("");
    start(rows("abcd"));
    if (focused) $(`#${focused} input`).focus();
    const observer = new MutationObserver(() => {});
    observer.observe(root, { childList: true });
    render(rows(order));
    expect(observer.takeRecords().flatMap(({ removedNodes }) => [...removedNodes]).map(({ id }) => id).join(""), want);
  }),

  ...table("after a refused form, the first refresh", {
    "keeps an error in an empty holder": [`<div class="x">Too long</div>`, `<div class="x"></div>`, "Too long"],
    "updates a text": [`<div class="x">1</div>`, `<div class="x">2</div>`, "2"],
    "removes a record": [`<li>a</li>`, "", ""],
    "removes a text in another part": [`<aside><h2>a</h2><b>1</b></aside>`, `<aside><h2>a</h2></aside>`, "a"],
  }, (shown, fresh, want) => {
    const page = (above, text) => `<section>${above}<form><input name="text" value="${text}"></form></section>`;
    arrive(page(shown, "bad"), page(fresh, ""));
    expect([root.textContent, sent()], [want, "bad"]);
  }),

  "refused form that hides a new text"() {
    arrive(`<form><input name="text" value="bad"></form>`, `<form><p>Closed</p><input name="text"></form>`);
    expect([sent(), notices()], "bad,editing");
  },

  "refused form that the rendering lacks"() {
    arrive(`<form><input name="text" value="bad"></form>`, "");
    expect([sent(), notices()], "bad,editing");
  },

  ...table("sent form among", {
    "forms of other records": [`<form action="/a/1"><input name="t" value="x"></form><form action="/a/2" title="sent"><input name="t"></form>`, true],
    "only forms of other records": [`<form action="/a/1"><input name="t"></form><form action="/a/3"><input name="t"></form>`, false],
    "no other, with a new action": [`<form action="/a/3" title="sent"><input name="t"></form>`, true],
    "forms with other fields": [`<form action="/a/2"><input name="u"></form>`, false],
  }, (page, isFound) => {
    const found = findSentForm(parse(page), describeLiveForm(create(`<form action="/a/2"><input name="t"></form>`)));
    expect(found?.title, isFound ? "sent" : undefined);
  }),

  ...table("form that may have been refused", {
    "with a text": [`<form><input value="a"></form>`, true],
    "with an error": [`<b class="has-error">a</b><form><input></form>`, true],
    "with neither": [`<form><input></form>`, false],
  }, (page, want) => {
    start(page);
    expect(mayBeRefused(root, $("form")), want);
  }),
};
