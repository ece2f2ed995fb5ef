// Keys: the busiest first, or by name.

import {drawFoot, empty, h, keyLink} from "./dom.js";
import {get} from "./api.js";
import {asOf} from "./follow.js";
import {PagedList} from "./pages.js";
import {ago, apart, commandOf, count, rate, timeOfID} from "./words.js";
import {link} from "./state.js";

const perPage = 100;

export async function keys({query, signal, redraw}) {
  let prefix = query.get("prefix") ?? "";
  const command = () => commandOf("keys", [prefix]);
  const columns = [["Key"], ["Connections", "num"], ["Stored messages", "num w2"], ["Pushes per second", "num w2"], ["Last stored", "num"]];
  // The order by rate changes between two pages, so it can skip keys. The pages by name, which follow, have them all.
  const fetchPage = async ({sort, after} = {sort: "rate"}) => {
    const page = await get("/v1/keys", {prefix, sort, limit: perPage, after}, signal);
    return {items: page.keys, missing: page.missing, next: page.next ? {sort, after: page.next} : sort === "rate" && {sort: "name"}};
  };
  const none = () => prefix ? empty(`No key begins with ${apart(prefix)}`, "The search is case-sensitive, and spaces are part of a key.")
    : empty("No key is in use", "A key is created when something is pushed to it: ", h("a", {href: link("try")}, "Try it"));
  const pages = new PagedList({redraw, row, fetchPage, none, nouns: ["key", "keys"], idOf: k => k.key, atLeast: perPage});
  const find = e => {
    prefix = e.target.value;
    history.replaceState(null, "", link("keys", "", {prefix}));
    drawFoot(command());
    pages.loadSoon();
  };
  await pages.load();
  return {title: "Keys", command: command(), body: () => [h("h1", {}, "Keys"), h("section", {class: "panel", "aria-label": "Keys"},
    h("div", {class: "tools"}, h("input", {type: "search", "aria-label": "Key begins with", placeholder: "Key begins with", value: prefix, spellcheck: "false", oninput: find}), h("span", {class: "muted"}, "Busiest first"),
      asOf(pages.readAt, () => pages.load())),
    pages.table(columns), pages.foot({saysTime: false}))]};
}

const row = k => h("tr", {class: "row"}, h("td", {class: "cut"}, keyLink(k.key)), h("td", {class: "num"}, count(k.subscribers)),
  h("td", {class: "num w2"}, count(k.stored)), h("td", {class: "num w2"}, rate(k.pushes)), h("td", {class: "num age"}, k.last ? ago(timeOfID(k.last)) : h("span", {class: "muted"}, "never")));
