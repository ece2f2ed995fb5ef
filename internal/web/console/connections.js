// Connections: who is connected, and who is slow. The node searches and sorts; the browser has one page.
// A user's page shows the connections of that user.

import {choice, drawFoot, empty, exact, h, keyLink, meter, panel, userLink} from "./dom.js";
import {get, keyPath, maybe, userPath} from "./api.js";
import {ask} from "./ask.js";
import {ago, apart, bytes, commandOf, count, duration, isAddress, many, now, protocols, speaks, time, timeOfID, trim, when, without} from "./words.js";
import {asOf, follow} from "./follow.js";
import {nameOf} from "./names.js";
import {fetchReport, notificationPanels} from "./notifications.js";
import {keptLists} from "./pages.js";
import {phonesPanel} from "./phones.js";
import {getStatus, pulse} from "./pulse.js";
import {link, me} from "./state.js";

const perPage = 50;
const manyInboxes = 3; // The report about a user reads the connection records of each inbox.

const withFirst = (key, keys) => [...new Set([key, ...keys])];

export async function connections({query, signal, redraw}) {
  if (!me.nodes.length) await getStatus(signal);
  const wanted = {find: query.get("address") ?? query.get("key") ?? "", user: query.get("user") ?? query.get("name") ?? "", node: query.get("node") ?? "", speaks: query.get("speaks") ?? "", show: query.get("show") ?? "all", sort: query.get("sort") ?? "pending"};
  let isName = query.has("name"); // the field for the user has a part of a name, and no ID
  let places = [""], page, failure; // where each page begins, up to the one that is shown
  let requests = 0;
  const isByAddress = () => isAddress(trim(wanted.find)) && wanted.find !== query.get("key");
  const filter = () => ({...isByAddress() ? {address: trim(wanted.find)} : {key: wanted.find}, ...isName ? {name: trim(wanted.user)} : {user: wanted.user}, node: wanted.node, speaks: wanted.speaks, show: wanted.show === "slow" ? "slow" : "", sort: wanted.sort === "connected" ? "connected" : ""});
  const command = () => {
    const {show, sort, ...flags} = filter();
    return commandOf("connections", [], {...flags, slow: Boolean(show), newest: Boolean(sort)});
  };

  const details = new Details({redraw, signal});
  // load shows the page that begins at the last of the given places. Until the node has responded, the old page and its buttons stay.
  const load = async (wantedPlaces = places) => {
    const request = ++requests;
    let found = await get("/v1/connections", {...filter(), limit: perPage, after: wantedPlaces.at(-1)}, signal), named;
    if (wanted.user && !isName && !found.connections.length && wantedPlaces.length === 1) {
      named = await get("/v1/connections", {...filter(), user: "", name: trim(wanted.user), limit: perPage}, signal);
    }
    if (request !== requests) return; // a newer search is on its way
    if (!found.connections.length && wantedPlaces.length > 1) return load([""]); // The list has shrunk, so its pages begin elsewhere.
    if (named?.connections.length) {
      [found, isName] = [named, true];
      showFilter();
    }
    const {key} = filter(); // A row is about its first key.
    if (key) for (const c of found.connections) c.keys = withFirst(key, c.keys);
    [page, places, failure] = [{...found, readAt: now(), total: pulse.latest?.connections}, wantedPlaces, null];
    redraw();
    details.update(page.connections);
  };
  const showFilter = () => {
    history.replaceState(null, "", link("connections", "", {...filter()}));
    drawFoot(command());
  };
  const sorted = (title, order, css) => h("th", {class: css, "aria-sort": wanted.sort === order ? "descending" : null}, h("button", {type: "button", onclick: () => change("sort", order)}, title));
  const list = () => {
    const notice = failure ? empty("Not known", failure.message) : !page.connections.length && nobody(wanted, page.missing);
    return h("div", {class: "scroll"}, h("table", {},
      h("thead", {}, h("tr", {}, h("th", {}, "Key"), h("th", {}, "User"), h("th", {class: "w2"}, "Address"), h("th", {class: "w3"}, "Protocol"), h("th", {class: "w2"}, "Node"), sorted("Connected", "connected", "num w2"),
        sorted("Queued", "pending", "num"), h("th", {class: "num w3"}, "Sent up to"), h("th", {class: "w2"}, h("span", {class: "hidden"}, "Actions")))),
      h("tbody", {}, notice ? h("tr", {}, h("td", {colspan: 9}, notice)) : page.connections.map(c => row(c, details, () => load())))));
  };
  const pager = () => {
    const first = (places.length - 1) * perPage;
    return h("div", {class: "pager", hidden: Boolean(failure)}, h("span", {}, page.connections.length ? `${count(first + 1)} to ${count(first + page.connections.length)}` : "None"),
      page.missing.length ? h("span", {class: "warn"}, `· ${without(page.missing)}`) : null,
      h("span", {class: "end"}, h("button", {type: "button", disabled: places.length === 1, onclick: () => load(places.slice(0, -1))}, "Previous"),
        h("button", {type: "button", disabled: !page.next, onclick: () => load([...places, page.next])}, "Next")));
  };

  let typing;
  const change = (name, value) => {
    wanted[name] = value;
    requests++;
    if (name === "user") isName = false;
    showFilter();
    clearTimeout(typing);
    typing = setTimeout(() => load([""]).catch(error => {
      [failure, places] = [error, [""]];
      redraw();
    }), name === "find" || name === "user" ? 250 : 0);
  };
  const select = (name, all, options) => h("select", {"aria-label": all, onchange: e => change(name, e.target.value)}, h("option", {value: ""}, all),
    options.map(([value, text]) => h("option", {value, selected: wanted[name] === value}, text)));
  await load();
  return {title: "Connections", command: command(), body: () => [h("h1", {}, "Connections"), h("section", {class: "panel", "aria-label": "Connections"},
    h("div", {class: "tools"}, h("input", {type: "search", "aria-label": "Key, address or network", placeholder: "Key, address or network", value: wanted.find, oninput: e => change("find", e.target.value)}),
      h("input", {type: "search", class: "short", "aria-label": "User", placeholder: "User ID or name", value: wanted.user, spellcheck: "false", oninput: e => change("user", e.target.value)}),
      choice("Which", [["all", page.total ? `All ${count(page.total)}` : "All"], ["slow", "Slow"]], wanted.show, value => change("show", value)),
      select("node", "All nodes", me.nodes.map(n => [n.name, n.name])), select("speaks", "All protocols", Object.entries(protocols)), asOf(page.readAt, () => load())),
    list(), pager())]};
}

export async function user({name, signal, show, redraw}) {
  if (!name) return {title: "User", command: "gopush connections", body: [h("section", {class: "panel"}, empty("Which user?", "Type the ID or the name of a user into the search field above."))]};
  const fetchPage = async after => {
    const page = await get("/v1/connections", {user: name, sort: "connected", limit: perPage, after}, signal);
    return {...page, items: page.connections};
  };
  const read = async () => {
    const [state, page, phones, report] = await Promise.all([get(userPath(name), {}, signal), fetchPage(), maybe(get(userPath(name, "/phones"), {}, signal)), maybe(fetchReport(name, signal))]);
    return {state, page, phones, report};
  };
  const details = new Details({redraw, signal}), drawPhones = phonesPanel(name, redraw);
  const changed = () => {
    redraw();
    details.update(live.data.page.connections);
  };
  const live = await follow({read, changed, isCostly: ({page, report}) => Boolean(page.next) || report.keys?.length > manyInboxes, signal});
  const lists = keptLists(live, redraw);

  const columns = [["Key"], ["User"], ["Address", "w2"], ["Protocol", "w3"], ["Node", "w2"], ["Connected", "num w2"], ["Queued", "num"], ["Sent up to", "num w3"], ["Actions", "w2", true]];
  const body = () => {
    const {state, page, phones, report} = live.data;
    const pages = lists("connections", {...page, missing: []}, {fetchPage, row: c => row(c, details, show), nouns: ["connection", "connections"], idOf: c => c.id});
    const seen = time(state.last_seen), missing = [...new Set([...page.missing, ...state.missing ?? []])];
    const counted = state.connections ? state : page; // The user's own response lists more connections.
    return [
      h("div", {class: "title"}, h("h1", {}, h("span", {class: "muted"}, "User "), h("bdi", {}, nameOf(name) ?? exact(name)), nameOf(name) ? [" ", h("bdi", {class: "muted"}, exact(name))] : null), h("div", {class: "end"}, userActions(name, show)),
        h("p", {}, h("span", {class: state.online ? "state" : "state off"}, state.online ? "Online" : missing.length ? "Not known" : "Offline"), " · ",
          state.online ? `${counted.next ? "more than " : ""}${many(counted.connections.length, "connection")}` : seen ? `last seen ${ago(seen)}, at ${when(seen)}` : "not seen recently",
          " · ", h("a", {href: link("audit", "", {user: name})}, "audit log of this user"), asOf(live.readAt, live.refresh))),
      notificationPanels(report, {user: name, signal, lists}),
      panel("Connections of this user", missing.length ? h("span", {class: "warn small"}, without(missing)) : null,
        page.connections.length ? [pages.table(columns), pages.foot()]
          : empty(missing.length ? "No open connections on the other nodes" : "No open connections", "To see whether this user received a message, open the page of its key and enter the user there.")),
      drawPhones(phones)];
  };
  return {title: `User ${name}`, command: commandOf("why", [], {user: name}), body};
}

function userActions(name, show) {
  const again = text => { show(); return text; }, who = `user ${apart(name)}`;
  const button = (text, question) => h("button", {type: "button", class: "act", disabled: !me.admin, onclick: () => ask(question)}, text);
  return [
    button("Disconnect…", {title: `Disconnect ${who}?`, action: "Disconnect", request: ["DELETE", userPath(name, "/connections")],
      will: ["All connections of this user will be closed, on all nodes.", "The user's tokens stay valid, so the user can connect again.", "To keep the user out, revoke the tokens instead."],
      done: ({closed}) => again(`Disconnected ${who}: ${many(closed, "connection")} closed.`)}),
    button("Revoke tokens…", {title: `Revoke the tokens of ${who}?`, action: "Revoke", request: ["DELETE", userPath(name, "/tokens")],
      will: ["All tokens of this user stop working, including the JWTs that were issued until now.", "All connections of this user will be closed.", "The user can connect again with a token that your backend issues later."],
      done: () => again(`Revoked the tokens of ${who}.`)})];
}

function nobody({find, user, show}, missing) {
  if (missing.length) return empty("Not known", `${missing.join(", ")} did not respond. No connection of the other nodes matches.`);
  if (user) return empty(`No connection of user ${apart(user)} matches`, h("a", {href: link("user", user)}, "See when the user was last online"));
  if (find && !isAddress(trim(find))) return empty(`No client is connected for ${apart(find)}`, "A client may have been connected earlier: ", h("a", {href: link("key", find)}, "see the history of the key"));
  if (show === "slow") return empty("No slow clients", "No connection that matches has queued messages.");
  return empty("No connections", "Remove a filter to see more, or connect a client: ", h("a", {href: link("try")}, "Try it"), " has example code.");
}

function row(c, details, load) {
  const open = details.id === c.id;
  const key = c.keys[0], more = c.subscriptions - 1, at = `${key === undefined ? "a client" : apart(key)} at ${c.address}`;
  const part = c.queued_bytes / c.queued_max_bytes, isHigh = part > 0.75;
  const disconnect = css => h("button", {type: "button", class: `quiet act ${css}`, disabled: !me.admin, "aria-label": `Disconnect ${at}`, onclick: () => ask({
    title: `Disconnect ${at}?`, action: "Disconnect", request: ["DELETE", `/v1/connections/${encodeURIComponent(c.id)}`], about: `${key ?? "no key"} at ${c.address}`,
    will: ["1 connection will be closed.", "The client may reconnect. If it resumes, it gets the stored messages that it has missed.",
      c.user ? ["To keep the client out, revoke the tokens of its user: ", userLink(c.user)] : "If the client has a token that was registered for its key, you can revoke that on the key's page."],
    done: ({closed}) => { load(); return closed ? `Disconnected ${at}.` : "The connection was already closed."; },
  })}, "Disconnect…");
  return [h("tr", {"data-id": c.id, class: `row${open ? " open" : ""}`},
    h("td", {class: "cut"}, h("span", {class: "fold"}, h("button", {type: "button", class: "twist", "aria-expanded": String(open), "aria-label": `Details of ${at}`, onclick: () => details.toggle(c)}),
      key === undefined ? h("span", {class: "muted"}, c.speaks === "http" ? "a backend" : "no key yet") : keyLink(key), more > 0 ? h("span", {class: "muted nowrap"}, `and ${count(more)} more`) : null)),
    h("td", {class: "cut user"}, userLink(c.user)), h("td", {class: "w2 nowrap"}, c.address), h("td", {class: "w3 nowrap"}, speaks(c.speaks), c.tls ? h("span", {class: "muted"}, " · TLS") : null), h("td", {class: "w2"}, c.node),
    h("td", {class: "num w2"}, duration(now() - Date.parse(c.connected))),
    h("td", {class: "num"}, c.queued_bytes ? [c.queued_max_bytes ? meter(part, isHigh) : null, h("span", {class: isHigh ? "warn" : ""}, bytes(c.queued_bytes))] : h("span", {class: "muted"}, "nothing")),
    h("td", {class: "num w3"}, c.sent_up_to ? ago(timeOfID(c.sent_up_to)) : h("span", {class: "muted"}, "nothing")), h("td", {class: "num w2"}, disconnect(""))),
  open ? h("tr", {"data-id": `${c.id} details`, class: "open"}, h("td", {colspan: 9}, facts(c, details), h("p", {class: "detail-actions"}, key === undefined ? null : h("a", {href: link("key", key, {user: c.user})}, "See which messages it missed"), disconnect("narrow")))) : null];
}

const position = id => id ? when(timeOfID(id), true) : "nothing";

// Details knows which row is open, and what the list lacks about its connection. Its positions are in the history of its key.
class Details {
  id = "";
  past = null;
  keys = null;

  constructor(screen) { Object.assign(this, screen); }

  toggle(c) {
    Object.assign(this, {id: this.id === c.id ? "" : c.id, past: null, keys: null});
    this.redraw();
    this.update([c]);
  }

  // update reads the details, if the open row is among the connections. Without them, the row says enough.
  async update(connections) {
    const c = connections.find(({id}) => id === this.id);
    if (!c) return;
    const list = async (path, query) => (await maybe(get(path, query, this.signal))).connections;
    const [ofKey, same] = await Promise.all([c.keys.length ? list(keyPath(c.keys[0], "/connections"), {user: c.user}) : null, c.subscriptions > c.keys.length ? list("/v1/connections", {id: c.id}) : null]);
    if (c.id !== this.id) return;
    this.past = ofKey?.find(p => p.address === c.address && !p.ended);
    this.keys = same?.find(({id}) => id === c.id)?.keys;
    this.redraw();
  }
}

// facts shows what is known of a connection.
function facts(c, {past, keys: allKeys}) {
  const ofKey = c.subscriptions > 1 ? " (first key)" : "";
  const keys = allKeys ? withFirst(c.keys[0], allKeys) : c.keys;
  return h("dl", {class: "facts"}, [
    ["Connected", when(Date.parse(c.connected))], ["Address", c.address], ["Protocol", speaks(c.speaks) + (c.tls ? ", TLS" : "")], ["Connection", c.id], ...c.client ? [["Client ID", c.client]] : [],
    ["Queued", c.queued_bytes ? `${many(c.queued_messages, "message")}, ${bytes(c.queued_bytes)}` : "nothing"], ["Sent up to", position(c.sent_up_to)],
    ...past ? [[`Resumed after${ofKey}`, past.resumed_after ? position(past.resumed_after) : "none (new subscription)"]] : [],
    ...past?.acknowledged_up_to ? [[`Acknowledged up to${ofKey}`, position(past.acknowledged_up_to)]] : [],
    ...c.subscriptions > 1 ? [["Keys", [keys.map((key, i) => [i ? ", " : "", keyLink(key)]), c.subscriptions > keys.length ? ` and ${count(c.subscriptions - keys.length)} more` : ""], "all"]] : [],
  ].map(([title, text, css]) => h("div", {class: css}, h("dt", {}, title), h("dd", {}, text))));
}
