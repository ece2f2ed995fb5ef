// These morph cases say what stays of the work of scripts, also if they have run before the element.

import { parsePreview } from "../../../../sdk/js/src/live/preview.js";
import { Recording } from "../../../../sdk/js/src/live/recording.js";
import { $, all, collect, content, create, expect, list, notices, parse, render, root, start, type } from "./stage.js";
import { hidden, table } from "./table.js";

const set = (selector, name, value) => () => $(selector).setAttribute(name, value);
const add = (selector, html) => () => $(selector).insertAdjacentHTML("beforeend", html);
const rows = (ids) => [...ids].map((id) => `<li id="row-${id}">${id}</li>`).join("");

/** Returns what the recorder's list says about a region, which a step changes while it loads. */
function record(isParser, step) {
  const page = document.implementation.createHTMLDocument();
  const observer = new MutationObserver(() => {});
  observer.observe(page, { subtree: true, childList: true, attributeOldValue: true, characterDataOldValue: true });
  const append = (parent, tag) => parent.appendChild(page.createElement(tag));

  const region = append(page.body, "gopush-live");
  const first = append(region, "p");
  first.append("a");
  const last = append(region, "b");
  last.append("b");
  const batches = [{ records: observer.takeRecords(), isParser: true }];
  step({ region, first, last, append });
  batches.push({ records: observer.takeRecords(), isParser });
  return new Recording(batches).restore(region, () => {}).innerHTML;
}

export const cases = {
  ...table("field of a widget", {
    "that is not displayed": [set("select", "style", "display: none"), "partial"],
    "that is invisible": [set("select", "style", "visibility: hidden"), "partial"],
    "that is tiny": [set("select", "style", "width: 1px; min-width: 0; padding: 0; border: 0; appearance: none"), "partial"],
    "that is hidden from screen readers": [set("select", "aria-hidden", "true"), "partial"],
    "that has lost its name": [() => $("select").removeAttribute("name"), "partial"],
    "that is visible": [() => {}, ""],
  }, (conceal, want) => {
    const page = (chosen) => `<select name="f">${list("xy", (name) => `<option ${name === chosen ? "selected" : ""}>${name}</option>`)}</select>`;
    start(page("x"));
    conceal();
    $("select").after(create("<b>x</b>"));
    render(page("y"));
    expect(notices(), want);
  }),

  ...table("widget", {
    "that shows the new value in a field": [() => ($("span > input").value = "y"), ""],
    "that renders the same text again": [() => ($("span b").innerHTML = "<i>x</i>"), ""],
    "that does nothing": [() => {}, "partial"],
  }, (follow, want) => {
    const page = (value) => `<p><input name="f" value="${value}" hidden></p>`;
    start(page("x"));
    // The widget has wrapped the field twice.
    const field = $("input");
    $("p").append(create("<span><u></u><b>x</b><input></span>"));
    $("u").append(field);
    render(page("y"), follow);
    expect(notices(), want);

    $("span b").textContent = "later";
    render(page("y"));
    expect(notices(), "");
  }),

  ...table("widget's select with", { "other options": ["xz", "", "partial"], "another attribute": ["xy", "required", ""] }, (names, attribute, want) => {
    const page = (names, attribute) => `<select name="f" hidden ${attribute}>${list(names, (name) => `<option>${name}</option>`)}</select>`;
    start(page("xy", ""));
    $("select").after(create("<b>x</b>"));
    render(page(names, attribute));
    expect(notices(), want);
  }),

  ...table("new text in", {
    "marked code": ["code", { "data-done": "" }, "own", true],
    "a time": ["time", {}, "own", true],
    "a span with only a new class": ["span", { class: "done" }, "own", false],
    "a marked span with its old text": ["span", { "data-done": "" }, "a", false],
    "a marked editor": ["span", { "data-done": "", contenteditable: "" }, "own", false],
    "a marked button": ["button", { "data-done": "" }, "own", false],
  }, (tag, attributes, text, isReplaced) => {
    start(`<${tag}>a</${tag}>`);
    for (const [name, value] of Object.entries(attributes)) set(tag, name, value)();
    $(tag).firstChild.data = text;
    expect(collect("gopush-added", () => render(`<${tag}>b</${tag}>`)), isReplaced ? tag : "");
  }),

  ...table("copy of a part", {
    "with a further class": [`<p class="a b">x</p>`, true],
    "with another style": [`<p class="a" style="color: red">x</p>`, true],
    "without its class": [`<p class="b">x</p>`, false],
    "with another attribute": [`<p class="a b" lang="de">x</p>`, false],
    "with another text": [`<p class="a b">y</p>`, false],
    "with another tag": [`<b class="a b">x</b>`, false],
  }, (html, isSame) => {
    const page = (title) => `<p class="a" lang="en" style="top: 0" title="${title}">x<input name="f"></p><p class="a">z</p>`;
    start(page(1));
    const copy = create(html);
    copy.append(create(`<input name="g">`));
    copy.lang ||= "en";
    copy.title = 1;
    $("p").replaceWith(copy);
    render(page(2));
    expect(copy.title, isSame ? 2 : 1);
  }),

  ...table("field that a widget has rebuilt in a wrapper", {
    "with its ID": [`id="f"`, `<input id="f">`, "2"],
    "with its name": [`name="f"`, `<input name="f">`, "2"],
    "with its name twice": [`name="f"`, `<input name="f"><input name="f">`, ""],
    "with another tag": [`id="f"`, `<textarea id="f"></textarea>`, ""],
  }, (attribute, fields, want) => {
    start(`<input ${attribute} title="1">`);
    root.innerHTML = `<span>${fields}</span>`;
    const field = $("span").firstChild;
    render(`<input ${attribute} title="2">`);
    expect(field.title, want);
  }),

  ...table("new row in a list with a script's", {
    "further row": [rows("1"), "partial"],
    "further rows of another kind": [`<li id="ad-1"></li><li id="ad-2"></li>`, ""],
    "copy of a rendered row": [rows("3"), ""],
    "single row without an ID": [`<li>Details</li>`, ""],
    "frame with further rows": [`<turbo-frame src="/more">${rows("1")}</turbo-frame>`, ""],
  }, (html, want) => {
    start(`<ul>${rows("32")}</ul>`);
    add("ul", html)();
    render(`<ul class="x">${rows("32")}</ul>`);
    expect(notices(), "");
    render(`<ul>${rows("432")}</ul>`);
    expect(notices(), want);
  }),

  "removed last row in a list with further rows"() {
    start(`<ul>${rows("32")}</ul>`);
    add("ul", rows("1"))();
    render(`<ul>${rows("3")}</ul>`);
    expect(notices(), "partial");
  },

  ...table("moved", {
    "row": [`<li>a</li>`, "list", "left"],
    "row in a place of another kind": [`<li>a</li>`, "trash", "right"],
    "numbered part": [`<p id="task-1">a</p>`, "list", "left"],
    "card among cards": [`<div id="help" class="card">a</div>`, "list", "left"],
    "card of another class": [`<div id="help" class="tip">a</div>`, "list", "right"],
    "part without a class": [`<div id="help">a</div>`, "list", "right"],
    "dialog": [`<dialog id="modal-1">a</dialog>`, "list", "right"],
  }, (html, kind, home) => {
    const page = (n) => `<div id="left" class="list">${html}</div><div id="right" class="${kind}"><div class="card">${n}</div><div></div></div>`;
    start(page(1));
    const moved = $("#right").appendChild($("#left").firstChild);
    render(page(2));
    expect(moved.parentNode.id, home);
  }),

  ...table("script's element with a rendered ID", {
    "beside it": ["ul", false, 1],
    "beside it, with a draft": ["ul", true, 2],
    "in another place": ["ol", false, 2],
  }, (place, hasDraft, count) => {
    const page = `<ul><li id="a"><input></li></ul><ol></ol>`;
    start(page);
    add(place, `<li id="a"><input></li>`)();
    if (hasDraft) type(all("input")[1]);
    add("ol", `<i id="clip"></i><i id="clip"></i>`)();
    render(page);
    expect([all("li").length, all("i").length], [count, 2]);
  }),

  "edit form of a record that a script has added first"() {
    start(`<ul></ul>`);
    add("ul", `<li id="c-1"><textarea>a</textarea></li>`)();
    render(`<ul><li id="c-1"><p>a</p></li></ul>`);
    expect([all("li").length, all("textarea").length], "1,1");
  },

  "attributes that the backend removes"() {
    const page = (open, style) => `<dialog ${open} title="${open}"></dialog><details ${open}></details><p ${style}></p>`;
    start(page("", `class="a" style="top: 0"`));
    $("dialog").showModal();
    render(page("open", ""));
    render(page("", ""));
    expect([$("dialog").matches(":modal"), $("details").open, $("p").attributes.length], "false,false,0");
  },

  ...table("form that a script has removed, whose link gets", { "a new time": ["since", 0], "another record": ["id", 1] }, (name, want) => {
    const page = (n) => `<form id="fallback"><a href="/?${name}=${n}">Newer</a></form>`;
    start(page(1));
    $("form").remove();
    render(page(2));
    expect(all("form").length, want);
  }),

  "tokens of new rows"() {
    const row = (n) => `<li id="row-${n}">${hidden("csrf", "t" + n)}</li>`;
    start(row(1));
    render(row(1) + row(2) + hidden("csrf", "t3"));
    render(row(1) + row(2) + hidden("csrf", "t4"));
    expect(all("input").map(({ value }) => value), "t1,t2,t4");
  },

  ...table("addition that a script may have to set up", { "text": ["<p><b>a</b></p>", 0], "text with an attribute": [`<p><b class="tip">a</b></p>`, 1] }, (html, want) => {
    start("");
    render(html);
    expect(content.additions.length, want);
  }),

  ...table("response of a library", {
    "with a spinner": [`<i>Spinner</i>`, ""],
    "with the user's text": [`<i><input value="bad"></i>`, "i"],
  }, (html, want) => {
    start(`<div></div><p></p>`);
    add("p", "<u></u>")();
    const observer = new MutationObserver(() => {});
    observer.observe(root, { subtree: true, childList: true });
    add("div", html)();
    add("u", "own")();
    content.absorb(observer.takeRecords());
    render(`<div></div><p></p>`);
    expect([$("div").firstChild?.localName, root.lastChild.textContent], [want, "own"]);
  }),

  "response of a library replaces an edit form"() {
    const view = (text) => `<section><p class="${text}">${text}</p></section>`;
    start(view("a"));
    $("p").outerHTML = `<form><textarea name="t"></textarea></form>`;
    const observer = new MutationObserver(() => {});
    observer.observe(root, { subtree: true, childList: true });
    $("form").outerHTML = "<b>Saving</b>";
    content.absorb(observer.takeRecords());
    render(view("a"));
    expect(root.innerHTML, view("a"));
  },

  ...table("preview of", {
    "a rendered part": [`<p id="a">new</p>`, "true,new,own"],
    "a part with another tag": [`<div id="a">new</div>`, "true,old,own"],
    "a script's part": [`<b id="b">new</b>`, "false,old,own"],
    "no part": [`<p id="c">new</p>`, "false,old,own"],
    "a part with a row": [`<p id="a">new</p><tr id="d"></tr>`, "true,new,own"],
  }, (html, want) => {
    start(`<p id="a">old</p>`);
    root.innerHTML = `<p id="a">old</p><b id="b">own</b>`;
    expect([content.showPart(parsePreview(html)[0]), $("#a").textContent, $("#b").textContent], want);
  }),

  ...table("parts of a preview with", {
    "a table": `<table id="a"><tbody><tr><td>1</td></tr></tbody></table><p id="b"></p>`,
    "a loose row": `<p id="a"></p><tr id="b"><td>1</td></tr>`,
    "no row": `<p id="a"><b></b></p><p id="b"></p>`,
  }, (html) => expect(parsePreview(html).map((part) => part.outerHTML).join(""), html)),

  // Without the recorder and the cache, the first rendering decides what scripts have added.
  ...table("estimate for", {
    "a chart": [`<p>a<canvas></canvas></p>`, `<p>a</p>`, "stays"],
    "an invisible part": [`<p>a<b hidden>x</b></p>`, `<p>a</p>`, "stays"],
    "a visible text": [`<p>a<b>x</b></p>`, `<p>a</p>`, "is doubtful"],
    "a part with a plain ID": [`<p>a<b id="x">x</b></p>`, `<p>a</p>`, "is doubtful"],
    "a drawing with a numbered ID": [`<p>a<svg id="chart-1"></svg></p>`, `<p>a</p>`, "is doubtful"],
    "a disabled button": [`<p>a<button disabled></button></p>`, `<p>a<button></button></p>`, "is doubtful"],
    "a class of a disabled button": [`<p>a<button disabled="" class="x"></button></p>`, `<p>a<button disabled=""></button></p>`, "stays"],
    "highlighted code": [`<pre><i>a</i> <i>b</i></pre>`, `<pre>a b</pre>`, "stays"],
    "other code": [`<pre><i>a</i> <i>b</i></pre>`, `<pre>c d</pre>`, "goes"],
    "a row": [`<ul><li>a</li><li>b</li></ul>`, `<ul><li>a</li></ul>`, "goes"],
    "a row with a chart": [`<ul><li>a</li><li><canvas></canvas></li></ul>`, `<ul><li>a</li></ul>`, "goes"],
    "a record with an ID": [`<p>a<b id="c-1">x</b></p>`, `<p>a</p>`, "goes"],
    "another text": [`<p>a<b>x</b></p>`, `<p>b</p>`, "goes"],
    "another ID": [`<p><b id="x"></b></p>`, `<p><b id="y"></b></p>`, "goes"],
    "other progress": [`<p><progress value="0.1"></progress></p>`, `<p><progress value="0.2"></progress></p>`, "goes"],
    "a chart beside the parts": [`<p>a</p><canvas></canvas>`, `<p>a</p>`, "stays"],
    "a chart in the place of a part": [`<p>a</p><canvas></canvas>`, `<p>a</p><b>x</b>`, "goes"],
    "a rendered chart": [`<canvas title="1"></canvas>a`, `<canvas title="1"></canvas>b`, "goes"],
  }, (shown, rendered, want) => {
    start(shown);
    const before = root.innerHTML;
    const doubtful = content.estimate(parse(rendered));
    render(rendered);
    expect([root.innerHTML, doubtful.length], [want === "goes" ? rendered : before, Number(want === "is doubtful")]);
  }),

  // A timer or a custom element runs while the parser is active, and a <script> while it is not.
  ...table("recording of", {
    "a text that the parser extends": [true, ({ last }) => last.firstChild.appendData("c"), "<p>a</p><b>bc</b>"],
    "a part that the parser puts before its table": [true, ({ region, append }) => {
      const table = append(region, "table");
      table.before(region.ownerDocument.createElement("u"));
      append(table, "tbody");
    }, "<p>a</p><b>b</b><u></u><table><tbody></tbody></table>"],
    "a script that changes the last text": [false, ({ last }) => last.firstChild.appendData("c")],
    "a timer that changes an earlier text": [true, ({ first }) => first.firstChild.appendData("c")],
    "a timer that replaces a text": [true, ({ last }) => (last.textContent = "c")],
    "a timer that moves a part": [true, ({ region, first }) => region.append(first)],
    "a timer that appends to an earlier part": [true, ({ first, append }) => append(first, "i")],
    "a timer that inserts a part": [true, ({ last, region, append }) => last.before(append(region.ownerDocument.createElement("div"), "i"))],
    "a timer that appends a whole part": [true, ({ region }) => region.append(create("<i>x</i>"))],
    "a script that appends a part": [false, ({ region, append }) => append(region, "i")],
    "a script that sets an attribute twice": [false, ({ first }) => ["x", "y"].forEach((title) => (first.title = title))],
  }, (isParser, step, want = "<p>a</p><b>b</b>") => expect(record(isParser, step), want)),
};
