// Audit: who changed what, from where, and why.

import {drawFoot, empty, h, keyLink, userLink} from "./dom.js";
import {findUsersByName, get, isKnownUser} from "./api.js";
import {asOf} from "./follow.js";
import {nameOf} from "./names.js";
import {PagedList} from "./pages.js";
import {apart, capital, commandOf, count, trim, when} from "./words.js";
import {link} from "./state.js";

export async function audit({query, signal, redraw}) {
  const wanted = {key: query.get("key") ?? "", user: query.get("user") ?? ""};
  let used = {...wanted}, namesakes = []; // the filter of the entries that are shown, and the users whose names match the typed text
  const command = () => commandOf("audit", [used.key], {user: used.user});
  const columns = [["When"], ["Who"], ["From", "w2"], ["Node", "w3"], ["What"], ["Result"]];
  const read = async ({filter, after}) => {
    const page = await get("/v1/audit", {...filter, limit: 100, after}, signal);
    return {...page, filter, items: page.entries, next: page.next && {filter, after: page.next}};
  };
  // A text that finds nothing may have blanks from copying, or may be the name of a user.
  const search = async () => {
    const typed = {...wanted}, trimmed = {key: trim(typed.key), user: trim(typed.user)};
    let page = await read({filter: typed});
    if (!page.items.length && (trimmed.key !== typed.key || trimmed.user !== typed.user)) page = await read({filter: trimmed});
    const users = !page.items.length && trimmed.user && !await isKnownUser(trimmed.user, signal) ? await findUsersByName(trimmed.user) : [];
    if (users.length === 1) page = await read({filter: {...trimmed, user: users[0]}});
    if (typed.key === wanted.key && typed.user === wanted.user && !signal.aborted) {
      [used, namesakes] = [page.filter, users];
      drawFoot(command());
    }
    return page;
  };
  const pages = new PagedList({redraw, row, fetchPage: next => next ? read(next) : search(), none: () => namesakes.length > 1 ? choose(namesakes, used) : none(used), nouns: ["entry", "entries"], idOf: e => e.id});
  const field = (name, label) => h("input", {type: "search", "aria-label": label, placeholder: label, value: wanted[name], spellcheck: "false", oninput: e => {
    wanted[name] = e.target.value;
    history.replaceState(null, "", link("audit", "", wanted));
    pages.loadSoon();
  }});
  await pages.load();
  return {title: "Audit", command: command(), body: () => [h("h1", {}, "Audit log"), h("section", {class: "panel", "aria-label": "Audit log"},
    h("div", {class: "tools"}, field("key", "Key"), field("user", "User ID or name"), asOf(pages.readAt, () => pages.load())),
    h("div", {class: "cards"}, pages.table(columns)), pages.foot({saysTime: false}))]};
}

const choose = (users, {key}) => empty("Several users have this name",
  users.slice(0, 20).map(user => h("p", {}, h("a", {href: link("audit", "", {key, user})}, `${apart(nameOf(user) ?? "")} (${apart(user)})`))),
  users.length > 20 ? "Type more of the name to see the others." : null);

function none({key, user}) {
  if (!key && !user) return empty("No actions are recorded", "This page lists who deleted messages, disconnected clients, revoked tokens or drained a node.");
  const subject = [key && `the key ${apart(key)}`, user && `the user ${apart(user)}`].filter(Boolean).join(" and ");
  return empty(`No actions are recorded for ${subject}`, key ? "An action on many keys is found only by its first keys. " : "An action on a key that users share is listed under that key.",
    user ? null : h("a", {href: link("audit", "", {user: key})}, "See the actions on a user with this ID"));
}

const row = e => h("tr", {class: "row"}, h("td", {class: "nowrap"}, when(Date.parse(e.time))), h("td", {}, e.by), h("td", {class: "w2 nowrap"}, e.address || "–"), h("td", {class: "w3"}, e.node),
  h("td", {class: "wrap"}, capital(e.action), e.result?.node ? ` of node ${e.result.node}` : "", (e.keys ?? []).map((key, i) => [i ? ", " : e.action === "push a message" ? " to " : " of ", keyLink(key)]),
    e.more_keys ? ` and ${count(e.more_keys)} more` : "", e.user ? [": user ", userLink(e.user)] : null, e.reason ? h("p", {class: "muted"}, `“${e.reason}”`) : null),
  h("td", {class: "muted wrap"}, words(e.result)));

// words writes the node's answer as text: {"deleted":14} is "14 deleted".
function words(result) {
  if (result === null || typeof result !== "object") return String(result ?? "");
  const numbers = Object.entries(result).filter(([name, value]) => typeof value === "number" && ["deleted", "closed", "revoked", "disconnected", "cancelled", "tested"].includes(name));
  if (numbers.length) return numbers.map(([name, value]) => `${count(value)} ${name}`).join(", ");
  return Object.entries(result).filter(([name, value]) => typeof value === "string" && name !== "node" && name !== "phase").map(([name, value]) => `${name}: ${value}`).join(", ");
}
