// These morph cases say what the user has changed, which record is which, what scripts have done, and
// when the page shows the notice. Most of them stand beside their opposite case.

import { describeLiveForm, keepRefusal } from "../../../../sdk/js/src/live/refusal.js";
import { $, all, collect, content, create, expect, list, notices, parse, render, root, start, type } from "./stage.js";

const sent = (form = $("form")) => [...new FormData(form).values()].join();
const hidden = (name, value) => `<input type="hidden" name="${name}" value="${value}">`;
const options = (names, chosen) => list(names, (name) => `<option ${name === chosen ? "selected" : ""}>${name}</option>`);
const order = (selector = "ul") => all(selector).map((one) => one.textContent.replace(/\s/g, "")).join("/");
const editForm = (title, version, more = "") => `<form><input name="title" value="${title}">${hidden("version", version)}${more}<button>Save</button></form>`;

/** Sends the form of a page, and shows the next page and then its first fresh rendering. */
function arrive(page, fresh, before = fresh) {
  start(before);
  const form = describeLiveForm($("form"));
  start(page);
  keepRefusal(content.baseline, parse(fresh), form, false);
  render(fresh);
}

customElements.define("test-input", class extends HTMLElement {
  field = this.attachShadow({ mode: "open" }).appendChild(document.createElement("input"));
});

export const cases = {
  // What has the user changed?
  "field that a script has filled or formatted"() {
    for (const filled of ["1,000", "by a script"]) {
      start(`<li id="a-1">${editForm(1000, 1)}</li>`);
      $("input").value = filled;
      render(`<li id="a-1">${editForm(3000, 2)}</li>`);
      expect([sent(), notices()], "3000,2,");
      $("input").value = filled;
      render("");
      expect([root.innerHTML, notices()], ",");
    }
  },
  "formatted field does not hold the version"() {
    start(editForm(1000, 1));
    $("input").value = "1,000";
    render(editForm(1000, 2));
    expect([sent(), notices()], "1,000,2,");
  },
  "draft that was restored without an event"() {
    start(editForm("a", 1, hidden("csrf", 1)));
    $("input").value = "restored";
    render(editForm("a", 1, hidden("csrf", 2)));
    expect([sent(), notices()], "restored,1,1,");
    render(editForm("a", 2, hidden("csrf", 3)));
    expect([sent(), notices()], "restored,1,1,partial");
  },
  "choice that a widget writes without an event"() {
    const form = (owner, version) => editForm("a", version, `<select name="owner" hidden>${options("xyz", owner)}</select>`);
    start(form("x", 1));
    type($("input"), "a").blur();
    $("select").value = "y";
    render(form("x", 2));
    expect([sent(), notices()], "a,1,y,");
    render(form("z", 3));
    expect([sent(), notices()], "a,1,y,editing");
    render("");
    expect(sent(), "a,1,y");
  },
  "rating that a widget writes into a hidden field"() {
    start(editForm("a", 1, hidden("stars", 1)));
    type($("input"), "a").blur();
    $("[name=stars]").value = 5;
    render(editForm("a", 2, hidden("stars", 3)));
    expect([sent(), notices()], "a,1,5,editing");
  },
  "invisible field that a script has filled before the user came"() {
    const form = (version) => editForm("a", version, `<input name="zone" hidden>`);
    start(form(1));
    $("[name=zone]").value = "UTC";
    type($("input"), "a");
    render(form(2));
    expect(sent(), "a,2,UTC");
  },
  "field in a shadow root"() {
    const form = (version) => `<form>${hidden("version", version)}<test-input></test-input></form>`;
    start(form(1));
    const field = type($("test-input").field);
    render(form(2));
    render("");
    expect([sent(), field.value, notices()], "1,draft,editing");
    field.value = "";
    render(form(2));
    expect([sent(), notices()], "2,");
  },
  "radio buttons"() {
    const slots = (hours) => `<form><ul>${list(hours, (hour, i) => `<li id="slot-${hour}"><input type="radio" name="slot" value="${hour}" ${i ? "" : "checked"}></li>`)}</ul><button></button></form>`;
    start(slots("1234"));
    render(slots("234"));
    expect([sent(), all("li").length, notices()], "2,3,");
    $("[value='4']").focus();
    $("[value='4']").click();
    render(slots("34"));
    expect([sent(), all("li").length, notices()], "4,2,editing");
  },

  // Is anything withheld?
  "field that both have changed"() {
    for (const field of [(x) => `<textarea>${x}</textarea>`, (x) => `<input value="${x}">`, (x) => `<div contenteditable>${x}</div>`]) {
      start(field("old"));
      const element = type(root.firstChild);
      render(field("other"));
      render("<p></p>" + field("other"));
      expect([element.value ?? element.textContent, notices()], "draft,editing");
      type(element, "other");
      render(field("other"));
      expect(notices(), "");
    }
  },
  "field that saves itself while the user types"() {
    start(`<textarea></textarea>`);
    type($("textarea"), "one");
    type($("textarea"), "one two");
    render(`<textarea>one</textarea>`);
    expect([$("textarea").value, notices()], "one two,");
  },
  "widget that has taken over a field"() {
    const form = (owner, version) => `<form><select name="owner">${options("xy", owner)}</select>${hidden("version", version)}</form>`;
    for (const follows of [false, true]) {
      start(form("x", 1));
      $("select").hidden = true;
      $("select").after(create("<b>x</b>"));
      render(form("x", 2));
      expect([sent(), notices()], "x,2,");
      render(form("y", 3), () => follows && ($("b").textContent = $("select").value));
      render(form("y", 3));
      expect([sent(), notices()], follows ? "y,3," : "y,2,partial");
    }
  },
  "editor with its text in a hidden field"() {
    const form = (body, version) => editForm(version, version, hidden("body", body));
    for (const follows of [false, true]) {
      start(form("Old text", 1));
      $("form").append(create("<div contenteditable>Old text</div>"));
      render(form("Old text", 2));
      expect([sent(), notices()], "2,2,Old text,");
      render(form("New text", 3), () => follows && ($("div").textContent = $("[name=body]").value));
      expect([$("[name=version]").value, notices()], follows ? "3," : "2,partial");
    }
  },
  "new token and relative time behind an edit form"() {
    const view = (n) => `<div id="c-1"><p>Text, ${n} minutes ago</p>${hidden("_token", n)}</div>`;
    start(view(2));
    $("#c-1").outerHTML = `<form><textarea></textarea></form>`;
    type($("textarea"));
    render(view(3));
    expect([$("textarea").value, notices()], "draft,");
  },
  "token that a script fills"() {
    const form = (n) => `<form>${hidden("captcha_token", "")}${hidden("csrf", n)}</form>`;
    start(form(1));
    $("input").value = "solved";
    render(form(2) + form(3));
    expect(all("form").map((one) => sent(one)).join("/"), "solved,2/,3");
  },

  // Which elements are the same?
  "draft stays beside its record"() {
    const starts = [(x) => `<form action="/reject">${hidden("order", x)}`, (x) => `<form id="f" action="/shops/7/orders/${x}/reject">`];
    starts.push((x) => `<form action="/reply.php?ticket=${x}">`, (x) => `<form>${hidden("account", x)}`, (x) => `<form action="/t/${x}"><button formaction="/preview"></button>`);
    for (const begin of starts) {
      const card = (x) => `<div><h3>${x}</h3><div>${begin(x)}<textarea></textarea></form></div></div>`;
      start(card("lamp"));
      const field = type($("textarea"));
      render(card("desk"));
      expect([root.textContent, field.isConnected, notices()], "lamp,true,editing");
      field.value = "";
      render(card("desk"));
      expect([root.innerHTML, notices()], parse(card("desk")).innerHTML + ",");
    }
  },
  "draft without a form stays beside its record"() {
    const card = (n) => `<div><h3>${n}</h3><textarea name="note" hx-post="/t/${n}/note"></textarea></div>`;
    start(card(7));
    type($("textarea"));
    render(card(8));
    expect([root.textContent, $("textarea").getAttribute("hx-post"), notices()], "7,/t/7/note,editing");
  },
  "choices whose IDs are positions"() {
    for (const [before, after] of [["<div>", "</div>"], ["", ""]]) {
      for (const kind of ["checkbox", "radio"]) {
        const page = (names) => `<form>${list(names, (x, i) => `${before}<input type="${kind}" name="u" id="u_${i}" value="${x}"><label for="u_${i}">${x}</label>${after}`)}<button></button></form>`;
        start(page("bc"));
        $("input").focus();
        $("input").click();
        render(page("abc"));
        expect([sent(), $(":checked").labels[0].textContent, all("input").length, notices()], "b,b,3,");
      }
    }
  },
  "signature in a form names no record"() {
    const page = (n) => `<div><h3>${n}</h3><form action="/c">${hidden("guard", "abcdefghijklmnop" + n)}${hidden("timestamp", n)}${hidden("after", n)}<textarea></textarea></form></div>`;
    start(page(1));
    type($("textarea"));
    render(page(2));
    expect([root.textContent, all("form").length, notices()], "2,1,");
  },
  "list in a form appears once"() {
    const page = (ids) => `<div><form id="list">${list(ids, (id, i) => hidden(`row-${i}-id`, id) + `<p><input name="row-${i}-hours"></p>`)}</form></div>`;
    start(page("21"));
    type($("p input"), "5");
    render(page("321"));
    expect([all("form").length, sent(), notices()], "1,2,5,1,,editing");
  },
  "table as layout"() {
    const page = (x) => `<table><tr><td>${x}</td><td><div></div></td></tr></table>`;
    start(page("a"));
    $("div").append(create("<canvas></canvas>"));
    render(page("b"));
    expect([root.textContent, all("canvas").length], "b,1");
  },
  "form that changes its wrapper"() {
    const form = `<form id="new"><textarea id="text"></textarea></form>`;
    start(`<div><p>No comments</p>${form}</div>`);
    const field = type($("textarea"));
    render(`<ul><li>first</li></ul>${form}`);
    expect([all("form").length, document.activeElement === field, field.value, notices()], "1,true,draft,");
  },
  "field with an ID stays in its record"() {
    const row = (id) => `<li id="post-${id}"><textarea id="reply"></textarea></li>`;
    start(row(1));
    const field = type($("textarea"));
    render(row(2));
    expect([field.parentNode.id, all("textarea").length, notices()], "post-1,2,editing");
  },
  "ignored part takes the place of no other"() {
    start(`<div data-gopush-ignore>Saved</div>`);
    render(`<div>News</div>`);
    expect(root.textContent, "News");
  },

  // What have scripts done?
  "reply form or dialog that a script has moved"() {
    const page = (ids) => `<ol>${list(ids, (id) => `<li id="c-${id}">${id}</li>`)}</ol><form id="reply">r</form><div id="modal-1">m</div>`;
    start(page("12"));
    $("#c-1").after($("form"));
    $("#c-2").append($("#modal-1"));
    render(page("123"));
    expect([order("ol"), notices()], "1r2m3,");
  },
  "row for a reply that a script has taken from a hidden table"() {
    const page = (ids) => `<table><tbody id="list">${list(ids, (id) => `<tr id="c-${id}"><td>${id}</td></tr>`)}</tbody></table>` +
      `<table hidden><tbody><tr id="reply"><td><textarea></textarea></td></tr></tbody></table>`;
    start(page("1"));
    $("#c-1").after($("#reply"));
    render(page("21"));
    expect(all("#list tr").map(({ id }) => id), "c-2,c-1,reply");
  },
  "card that a script has dropped"() {
    const board = (columns) => list(columns.split("/"), (cards, i) => `<ul id="${"pq"[i]}">${list(cards, (x) => `<li id="${x}">${x}</li>`)}</ul>`);
    for (const rendered of ["ab/c", "a/bc", "a/cb"]) {
      start(board("ab/c"));
      const card = $("#b");
      $("#c").before(card);
      render(board(rendered));
      expect([order(), $("#b") === card], rendered + ",true");
    }
  },
  "card that was dropped before the element started"() {
    const board = `<ul id="p"><li id="card-1">a</li></ul><ul id="q"><li id="card-2">b</li></ul>`;
    start(`<ul id="p"></ul><ul id="q"><li id="card-1">a</li><li id="card-2">b</li></ul>`);
    content.useOriginal(parse(board));
    render(board);
    expect([order(), notices()], "a/b,");
  },
  "table that a script has sorted"() {
    const page = (n) => `<ul>${list("ab", (x) => `<li id="${x}">${x}${n}</li>`)}</ul>`;
    start(page(1));
    $("ul").append($("#a"));
    render(page(2));
    expect(order(), "b2a2");
  },
  "rows that were loaded with other IDs, without IDs, or into a frame"() {
    const rows = [(x) => `<li id="post-01JGR${x}K9Q${"GHJKMNP"[x]}">${x}</li>`, (x) => `<li>${x}</li>`];
    for (const row of rows) {
      for (const end of ["", `<turbo-frame id="more" src="/more"></turbo-frame>`]) {
        start(`<ul>${list("543", row)}${end}</ul>`);
        ($("turbo-frame") ?? $("ul")).insertAdjacentHTML("beforeend", list("21", row));
        render(`<ul>${list("654", row)}${end}</ul>`);
        expect([order(), notices()], "54321,partial");
      }
    }
  },
  "template that a library has copied"() {
    const page = (n) => `<template x-if="open"><p>${n}<input name="a">${hidden("csrf", Math.random())}</p></template>`;
    start(page(1));
    expect(collect("gopush-added", () => render(page(1))), "");
    expect(collect("gopush-added", () => render(page(2))), "template");
    root.append($("template").content.cloneNode(true));
    type($("input"));
    expect([collect("gopush-added", () => render(page(3))), notices()], ",editing");
    $("input").value = "";
    expect([collect("gopush-added", () => render(page(3))), notices()], "template,");
  },
  "time that a script has localized"() {
    const page = (hour, text) => `<time datetime="${hour}:00">${text}</time><button>${text}</button>`;
    start(page(10, "a"));
    const button = Object.assign($("button"), { textContent: "x" });
    button.dataset.done = Object.assign($("time"), { textContent: "local" }).dataset.done = "";
    render(page(10, "b"));
    expect(root.textContent, "localb");
    render(page(12, "c"));
    expect([root.textContent, $("time[data-done]"), button.isConnected], "cc,,true");
  },
  "component of Livewire"() {
    start(`<div wire:id="a">1</div>`);
    render(`<div wire:id="b">2</div>`);
    expect([root.innerHTML, notices()], [`<div wire:id="a">1</div>`, "partial"]);
    render(`<div wire:id="c">1</div>`);
    expect(notices(), "");
    $("div").textContent = 3; // The user has acted in the component.
    render(`<div wire:id="d">3</div>`);
    expect(notices(), "");
  },

  // Has the user just sent a form?
  "refused form"() {
    const page = (n, errors = "", text = "", inForm = "") => `<h1>${n}</h1>${errors}<form>${errors}<textarea name="text">${text}</textarea><i>${inForm}</i></form>`;
    arrive(page(1, "<b>Too long</b>", "essay"), page(1));
    render(page(2));
    expect([$("h1").textContent, all("b").length, sent(), notices()], "2,2,essay,");
    render(page(2, "", "", "Closed"));
    expect([sent(), notices()], "essay,editing");
    $("textarea").value = "";
    render(page(2, "", "", "Closed"));
    expect([$("form").textContent, notices()], "Closed,");
  },
  "form that was refused for an empty field"() {
    arrive(editForm("", 1, `<p class="error">Required</p>`), editForm("", 1));
    expect([$("p")?.textContent, notices()], "Required,");
  },
  "refused change of a stored text"() {
    arrive(editForm("mine", 1), editForm("stored", 1));
    render(editForm("stored", 1));
    expect([sent(), notices()], "mine,1,");
  },
  "accepted form whose data changes at once, or in each rendering"() {
    const page = (title, at, more = "") => editForm(title, 2, `<input name="at" value="${at}">${hidden("loaded", "May " + at)}${more}`);
    arrive(page("queued", 2, "<p>Please wait</p>"), page("done", 3), page("new", 1));
    expect([sent(), $("p"), notices()], "done,2,3,May 3,,");
  },
  "accepted form"() {
    arrive(editForm("mine", 2, "<p>Sending</p>"), editForm("mine", 2));
    render(editForm("other", 3));
    expect([sent(), $("p"), notices()], "other,3,,");
  },

  // What do the app's scripts learn?
  "event for changed records"() {
    const page = (text, n, more = "") => `<ul id="list">${more}<li id="a"><b>${text}</b><time>${n}</time></li><li id="b" class="c${n}"><a>${n} minutes</a> ago</li></ul>`;
    start(page("x", 1));
    expect(collect("gopush-changed", () => render(page("x", 2, `<li id="c">new</li>`))), "");
    expect(collect("gopush-changed", () => render(page("y", 3))), "a");
    expect(collect("gopush-changed", () => render(page("", 3))), "a");
  },
  "event is not sent for the layout"() {
    const page = (n) => `<div id="content">${n} links <b id="unread">${n}</b><li>a</li></div>`;
    start(page(1));
    expect(collect("gopush-changed", () => render(page(2))), "unread");
  },
  "row with only text"() {
    start(`<ul><li>CPU 5%</li><li>RAM 7%</li></ul>`);
    expect(collect("gopush-changed", () => render(`<ul><li>CPU 6%</li><li>RAM 7%</li></ul>`)), "li");
    expect(content.additions.length, 0);
    expect(collect("gopush-added", () => render(`<ul><li>Disk</li><li>CPU 6%</li></ul>`)), "li");
  },
  "event beside a relative time"() {
    const page = (n, time) => `<table><tr id="a"><td>${n}</td><td>${time} ago</td></tr></table>`;
    start(page(5, "a few seconds"));
    expect(collect("gopush-changed", () => render(page(5, "1&nbsp;hour, 1&nbsp;minute"))), "");
    expect(collect("gopush-changed", () => render(page(6, "3 hours"))), "a");
  },
  "style of a form with a field that is called style"() {
    const page = (n) => `<form style="width: ${n}px"><input name="style"></form>`;
    start(page(1));
    $("form").setAttribute("style", "width: 1px; color: red");
    render(page(2));
    expect($("form").getAttribute("style"), "width: 2px; color: red;");
  },
  "additions that a script may have to set up"() {
    const tips = (id) => `<a id="tip-${id}-show">a</a><a id="tip-${id}-hide">a</a><script>"${id}"</script>`;
    start(tips("4f9a2c"));
    render(tips("77b01e") + `<p>More <b>text</b></p>`);
    expect(content.additions.length, 0);
    render(`<button></button>`);
    expect(content.additions.map(({ localName }) => localName), "button");
  },
};
