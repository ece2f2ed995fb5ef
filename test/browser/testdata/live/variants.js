// Each of these morph cases tries one rule with all of its variants: each kind of field, each place
// of a copy, or each order of some siblings.

import { Notice } from "../../../../sdk/js/src/live/notice.js";
import { $, collect, create, expect, notices, parse, render, root, start, type } from "./stage.js";
import { choose, hidden, sent } from "./table.js";

/** Returns all orders of the given number of items. */
const arrangements = (items, length) =>
  length === 0 ? [[]] : items.flatMap((item) => arrangements(items.filter((other) => other !== item), length - 1).map((rest) => [item, ...rest]));

customElements.define("open-field", class extends HTMLElement {
  field = this.attachShadow({ mode: "open" }).appendChild(document.createElement("input"));
});

// This component shows its state only in its own property.
customElements.define("closed-field", class extends HTMLElement {
  field = this.attachShadow({ mode: "closed" }).appendChild(document.createElement("input"));
  value = "";

  connectedCallback() {
    this.field.oninput = () => (this.value = this.field.value);
  }
});

export const cases = {
  "typing locks a form in each kind of field"() {
    for (const field of ["<input>", "<textarea></textarea>", "<open-field></open-field>", "<closed-field></closed-field>"]) {
      const form = (version) => `<form>${field}${hidden("version", version)}<button></button></form>`;
      start(form(1));
      const element = $("form").firstChild;
      type(element.field ?? element);
      render(form(2));
      expect(sent(), "1");
    }
  },
  "focus alone makes no draft of a script's text"() {
    for (const field of ["<div contenteditable>old</div>", "<open-field></open-field>"]) {
      start(field);
      const element = root.firstChild.field ?? root.firstChild;
      element.focus();
      element[element.isContentEditable ? "textContent" : "value"] = "by a script";
      render("");
      expect([root.innerHTML, notices()], ",");
    }
  },
  "option is known by its value"() {
    const form = (id, name) => `<form><select name="owner"><option value="1">Al</option><option value="${id}">${name}</option></select><button></button></form>`;
    start(form(2, "Bo"));
    choose("select", "value", 2)();
    render(form(2, "Bob"));
    expect([sent(), root.textContent, notices()], "2,AlBob,");
    render(form(3, "Bob"));
    expect([sent(), notices()], "2,editing");
  },
  "draft of each author stays beside its record"() {
    const authors = { editing: type, partial: (field) => (field.value = "draft") };
    for (const [reason, fill] of Object.entries(authors)) {
      const card = (x) => `<div><h3>${x}</h3><form action="/reject">${hidden("order", x)}<textarea name="why"></textarea></form></div>`;
      start(card("lamp"));
      fill($("textarea"));
      render(card("desk"));
      expect([root.textContent, sent(), notices()], `lamp,lamp,draft,${reason}`);
    }
  },
  "draft in each place to which a template is copied"() {
    for (const [attribute, place] of [["x-if", "section"], ["x-for", "section"], ["x-teleport", "body"]]) {
      const page = (n) => `<section><template ${attribute}="x"><p>${n}<input name="a"></p></template></section>`;
      start(page(1));
      const copy = $("template").closest(place).appendChild(create($("template").innerHTML));
      type(copy.lastChild);
      const result = [collect("gopush-added", () => render(page(2))), notices()];
      copy.remove();
      expect(result, ",editing");
    }
  },
  "new signature in each kind of source"() {
    for (const tag of ["img", "iframe", "audio", "video"]) {
      const page = (n) => `<${tag} src="data:,file?${n}"></${tag}>`;
      start(page(1));
      render(page(2));
      expect([$(tag).getAttribute("src"), notices()], "data:,file?2,");
    }
  },
  "outage of each kind is reported only if it lasts"() {
    const real = { setTimeout, warn: console.warn };
    for (const reason of ["offline", "backend"]) {
      for (const lasts of [true, false]) {
        start("");
        const [notice, timers, warnings] = [new Notice(root), [], []];
        window.setTimeout = (callback) => timers.push(callback);
        console.warn = (...parts) => warnings.push(parts);
        notice.report(reason, "cause");
        if (!lasts) notice.clear(reason);
        timers.forEach((callback) => callback());
        window.setTimeout = real.setTimeout;
        console.warn = real.warn;
        notice.close();
        expect([warnings.length, root.getAttribute("stale")], lasts ? `1,${reason}` : "0,");
      }
    }
  },
  "equal rendering changes nothing"() {
    const page = `<p>a<!--b--></p><template><p>c</p></template><svg><g></g></svg><script>"d"</script><select><option>e</option></select>`;
    start(page);
    const observer = new MutationObserver(() => {});
    for (const target of [...root.children, $("template").content]) {
      observer.observe(target, { subtree: true, childList: true, attributes: true, characterData: true });
    }
    render(page + "<hr>");
    expect(observer.takeRecords().length, 0);
  },
  "siblings that look alike, in each order"() {
    const pages = arrangements([`<h2 id="a">a</h2>`, `<p class="x">b</p>`, `<p class="y">b</p>`, `<i>c</i>`], 3).map((parts) => parts.join(""));
    for (const before of pages) {
      for (const after of pages) {
        start(before);
        render(after);
        expect(root.innerHTML, parse(after).innerHTML);
      }
    }
  },
};
