// A key: its messages, what became of each, who is present, its receipts, and its connections.

import {drawFoot, empty, exact, h, keyLink, panel, reveal, table, userLink} from "./dom.js";
import {findUsersByName, get, isKnownUser, keyPath, maybe, Refusal} from "./api.js";
import {nameOf, withNames} from "./names.js";
import {ask} from "./ask.js";
import {asOf, follow} from "./follow.js";
import {keptLists, upToLimit} from "./pages.js";
import {getStatus} from "./pulse.js";
import {ago, capital, commandOf, compareIDs, count, duration, many, now, speaks, time, timeOfID, trim, when, without, apart, why as whyEnded} from "./words.js";
import {link, me} from "./state.js";
import {scheduledPanel} from "./scheduled.js";
import {timeline} from "./timeline.js";

const shownMessages = 50;
const shownMembers = 50;
const shownReceipts = 50;
const shownConnections = 100;
const longBacklog = 1000;
const shownRows = 10; // A longer table or list has a button that shows the rest.

// Words for the outcomes of docs/reference/http.md, and whether they mean "look here".
const outcomes = {
  delivered: ["delivered", ""], late: ["late", ""], signal: ["signal", ""], unconfirmed: ["not confirmed", "warn"], waiting: ["waiting", "warn"], gone: ["gone", "warn"], not_stored: ["not stored", "warn"], never_pushed: ["never pushed", "warn"], unknown: ["not known", "muted"],
};

// Words for the states of a message for a user or device, and whether they mean "look here".
const states = {
  read: ["read", ""], acknowledged: ["acknowledged", ""], sent: ["sent, not acknowledged", "warn"], waiting: ["waiting", "warn"], missed: ["missed", "warn"], unknown: ["not known", "muted"],
};

export async function key({name, query, signal, redraw}) {
  if (!name) return {title: "Key", command: "gopush keys", body: [h("section", {class: "panel"}, empty("Which key?", "Type a key into the search field above, or choose one of ", h("a", {href: link("keys")}, "all keys")))]};
  const user = query.get("user") ?? "", subject = {name, user, signal}; // the outcomes may be those of one user
  const fetchers = fetchersOf(subject);
  let chosen = query.get("id"), answer; // the message that is explained, and its explanation
  let questions = 0, hasUsers = Boolean(user);
  const command = () => commandOf("why", [name, chosen], {user});

  const read = async previous => {
    const asked = questions;
    const [data, explained] = await Promise.all([readKey(subject, fetchers, previous), previous && chosen && fetchExplanation(subject, chosen, previous.newest.items)]);
    return {...data, explained, asked};
  };
  const changed = () => {
    const {explained, asked, newest} = live.data;
    if (explained && asked === questions) answer = {...explained, opened: answer?.opened ?? new Set(), isUpdate: true};
    if (!chosen && newest.items.length) tell(newest.items[0].id);
    redraw();
  };
  // The node examines each connection and each position of the key, up to 10,000. The store counts the backlog of each group.
  const isCostly = ({past, receipts, groups, info}) => Boolean(past.more || receipts.next || groups.items?.length && info.stored > longBacklog);
  const live = await follow({read, changed, isCostly, signal});
  const lists = keptLists(live, redraw);

  const tell = async id => {
    const question = ++questions;
    chosen = id;
    drawFoot(command());
    redraw();
    const explained = await fetchExplanation(subject, id, live.data.newest.items);
    if (question !== questions) return;
    answer = {...explained, opened: new Set()};
    redraw();
  };
  const choose = async id => {
    history.replaceState(null, "", link("key", name, {id, user})); // a reload shows it again, and a colleague who gets the link sees it, too
    await tell(id); // The explanation changes the page's height, which would disturb the scrolling.
    if (innerWidth <= 900 && chosen === id && !signal.aborted) document.querySelector(".why").scrollIntoView();
  };
  const row = m => {
    const [words, css] = m.receipt === "sent" ? ["sent", "warn"] : states[m.receipt] ?? outcomes[m.outcome] ?? [m.outcome, ""];
    return h("li", {}, h("button", {type: "button", "aria-current": String(m.id === chosen), onclick: () => choose(m.id)},
      h("span", {class: "text"}, senderOf(m.stored), eventOf(m.stored), preview(m.stored) ?? m.id), h("time", {}, when(time(m.time) ?? timeOfID(m.id), true)), h("span", {class: `out ${css}`}, words)));
  };
  chosen ??= live.data.newest.items[0]?.id;
  if (chosen) tell(chosen);

  const body = () => {
    const {info, newest, past, groups, owner, presence, isUserToo, receipts, browsers, similar} = live.data;
    const {why, items: messages} = newest, connections = past.connections ?? [], missing = past.missing ?? [];
    const older = lists("messages", newest, {row, fetchPage: fetchers.messages, nouns: ["message", "messages"], idOf: m => m.id, isScrolled: areMessagesScrolled});
    hasUsers ||= [...connections, ...receipts.receipts ?? []].some(c => c.user); // The field stays, because the user may be typing.
    const clients = info.subscribers ? many(info.subscribers, "connection") : "No client is connected";
    const facts = [why.stream ? `Stream (${why.stream})` : "", missing.length ? `${clients}, ${without(missing)}` : clients, many(info.stored, "stored message"), info.last ? `last stored ${ago(timeOfID(info.last))}` : "nothing was ever stored", owner.node ? `owned by ${owner.node}` : ""].filter(Boolean).join(" · ");
    return [
      h("div", {class: "title"}, h("h1", {}, exact(name)), h("div", {class: "end"}, actions(name, live.refresh, Boolean(why.stream), signal)), h("p", {}, facts, " · ", h("a", {href: link("audit", "", {key: name})}, "audit log of this key"),
        isUserToo ? [" · ", h("a", {href: link("user", name)}, "the user with this name")] : null, asOf(live.readAt, live.refresh))),
      me.admin ? null : h("p", {class: "muted"}, "Your API key is read-only: payloads are hidden, and you cannot push, disconnect, revoke or delete."),
      h("div", {class: "split"},
        h("div", {class: "stack"},
          h("section", {class: "panel", "aria-label": "Messages"}, h("header", {}, h("h2", {}, "Was a message delivered?")), hasUsers ? askForUser(name, user) : null, h("ul", {class: "messages"}, older.rows()), older.foot(),
            h("div", {class: "hint"}, h("p", {}, why.note ? `${why.note} Ask about a message:` : messages.length ? "Ask about any message, even one that was not stored, was replaced or has expired:" : why.error ? `The messages are not known: ${why.error.message}.` : ["No message is stored. ", me.admin ? [h("a", {href: link("try", "", {key: name})}, "Push one"), ", or ask"] : "Ask", " about a message that has expired:"]), askAbout(choose),
            info.last || info.subscribers ? null : h("p", {}, similar.length ? ["Did you mean ", links(similar), "? "] : "Not the right key? ", "See ", h("a", {href: link("keys", "", {prefix: name})}, "the keys that begin with this name"), "."))),
          scheduledPanel(why, shownMessages, fetchers.why, lists), groupsPanel(groups, fetchers.groups, lists)),
        h("div", {class: "stack"},
          // A screen reader announces the answer to a question, but not each update.
          h("section", {class: "panel why", hidden: !chosen, "aria-live": answer?.isUpdate && answer.id === chosen ? "off" : "polite", "aria-label": "Delivery of the message"},
            answer && explain(answer, connections, Boolean(why.stream), redraw)),
          receiptsPanel(receipts, fetchers.receipts, lists), webPushPanel(browsers, fetchers.browsers, lists),
          presence.error?.code === "no_presence" ? null : presencePanel(presence, fetchers.presence, lists), membersPanel(past, fetchers.past, lists), connectionsPanel(past, fetchers.past, lists, user))),
    ];
  };
  return {title: name, command: command(), body};
}

/** Reports whether the user has scrolled into the list of messages. On a phone, the list scrolls with the page. */
function areMessagesScrolled() {
  const list = document.querySelector(".messages");
  if (!list) return false;
  const {top, bottom} = list.getBoundingClientRect();
  return list.scrollTop > 0 || top < 0 && bottom > 0;
}

/** Returns a function for each list of a key. It fetches the first page, or the page that its argument selects. */
function fetchersOf({name, user, signal}) {
  const withCursor = (path, field, query) => async after => {
    const page = await get(keyPath(name, path), {...query, after}, signal);
    return {...page, items: page[field] ?? []};
  };
  return {
    messages: (before, known) => fetchMessages({name, user, before, signal}, known),
    groups: withCursor("/groups", "groups", {}),
    presence: withCursor("/presence", "clients", {limit: shownMembers}),
    receipts: withCursor("/receipts", "receipts", {user, limit: shownReceipts}),
    browsers: withCursor("/webpush", "subscriptions", {user, limit: shownReceipts}),
    past: async (limit = shownConnections) => ({limit, ...await get(keyPath(name, "/connections"), {user, limit}, signal)}),
    why: limit => get("/v1/why", {key: name, limit, before: "0-1"}, signal), // without messages
  };
}

/** Returns what the screen shows about a key. It takes what rarely changes from its previous result. */
async function readKey({name, user, signal}, fetchers, previous) {
  const findOwner = async () => (me.nodes.length ? me : await getStatus(signal)).nodes.length > 1 ? get("/v1/cluster/owner", {key: name}, signal) : {};
  const [info, newest, past, groups, owner, presence, isUserToo, receipts, browsers] = await Promise.all([
    get(keyPath(name), {}, signal), fetchers.messages(undefined, previous?.newest.items), maybe(fetchers.past()), maybe(fetchers.groups()), maybe(findOwner()),
    maybe(fetchers.presence()), previous?.isUserToo ?? isKnownUser(name, signal).catch(() => null), maybe(fetchers.receipts()), maybe(fetchers.browsers()),
    maybe(get("/v1/connections", {key: name, user, sort: "connected", limit: 1000}, signal))]); // for the names of the users
  const isUnused = !info.last && !info.subscribers && !past.connections?.length; // perhaps it is a typing error: the answer about any message names similar keys
  const similar = previous?.similar ?? (isUnused ? (await maybe(get("/v1/why", {key: name, id: `${Math.floor(now())}-0`}, signal))).similar ?? [] : []);
  return {info, newest, past, groups, owner, presence, isUserToo, receipts, browsers, similar};
}

/** Returns a page of the stored messages of a key. It never fails. */
const readStored = (name, query, signal) => me.admin ? maybe(get(keyPath(name, "/messages"), query, signal)) : {}; // only these see payloads

/**
 * Returns the page with the outcomes of the newest messages before an ID. Each item has its message in the field "stored".
 * A message never changes, so the items "known" of an earlier page save reading it again.
 */
async function fetchMessages({name, user, before, signal}, known = []) {
  const read = before => readStored(name, {reverse: 1, limit: shownMessages, before}, signal);
  const why = await maybe(get("/v1/why", {key: name, user, limit: shownMessages, before}, signal));
  if (why.error) {
    const {messages, next} = why.error instanceof Refusal ? await read(before) : {}; // A silent node would make the user wait twice.
    if (before && !messages) throw why.error;
    return {why, items: (messages ?? []).map(stored => ({id: stored.id, outcome: "", stored})), next};
  }

  const byID = new Map(known.map(({id, stored}) => [id, stored]));
  const isLacking = (m, next) => !byID.get(m.id) && (!next || compareIDs(m.id, next) < 0);
  for (let next = before; why.messages.some(m => isLacking(m, next));) { // Large payloads take several pages.
    const page = await read(next);
    for (const stored of page.messages ?? []) byID.set(stored.id, stored);
    next = page.next;
    if (!next) break;
  }
  const items = why.messages.map(m => ({...m, stored: byID.get(m.id)})).concat(why.gone ?? []);
  return {why, items: items.sort((a, b) => compareIDs(b.id, a.id)), next: why.more && why.messages.at(-1)?.id};
}

/** Returns the explanation of a message, and the message if it is still stored. It never fails. */
async function fetchExplanation({name, user, signal}, id, listed) {
  const why = await maybe(get("/v1/why", {key: name, id, user}, signal));
  if (why.error) return {id, why, message: listed.find(m => m.id === id)?.stored};
  const {messages} = await readStored(name, {after: idBefore(why.id), limit: 1}, signal);
  return {id, why, message: messages?.find(m => m.id === why.id)};
}

/** Returns the highest possible message ID below id. */
function idBefore(id) {
  const [ms, number] = id.split("-").map(Number);
  return number ? `${ms}-${number - 1}` : `${ms - 1}-9999`;
}

/**
 * Returns a table that shows a first page, and its footer.
 * @param {Array} columns as for the function table
 * @param {import("./pages.js").Page} page
 * @param {object} options as for PagedList, and the result of keptLists as "lists"
 */
function pagedTable(columns, page, {lists, ...options}) {
  const list = lists(options.nouns[0], page, {atFirst: shownRows, ...options});
  return [list.table(columns), list.foot()];
}

/**
 * Shortens a long table or list, and returns it with a button that shows the remaining rows.
 * @param {HTMLElement} element
 * @param {HTMLElement} body the parent of the rows
 * @param {{opened: Set<string>, redraw: () => void}} state opened has the tag names of the bodies that stay whole
 * @returns {HTMLElement[]}
 */
function shortened(element, body, {opened, redraw}) {
  const rest = [...body.children].slice(shownRows);
  if (rest.length < shownRows / 2 || opened.has(body.tagName)) return [element];
  for (const row of rest) row.remove();
  const showRest = () => {
    opened.add(body.tagName);
    redraw();
  };
  return [element, h("div", {class: "hint"}, h("button", {type: "button", onclick: e => reveal(e.currentTarget, showRest)}, `Show ${count(rest.length)} more`))];
}

// askAbout is a field for the ID of any message, also one that is not stored.
const askAbout = choose => h("form", {class: "line", onsubmit: e => { e.preventDefault(); const id = e.target.elements.id.value.trim(); if (id) choose(id); }},
  h("input", {name: "id", "aria-label": "Message ID", placeholder: "Message ID", spellcheck: "false", autocomplete: "off"}), h("button", {}, "Ask"));

// askForUser is a field that restricts the page to one user.
const askForUser = (name, user) => h("div", {class: "hint filter"}, h("form", {class: "line", onsubmit: async e => { e.preventDefault(); location.hash = link("key", name, {user: await userFor(e.target.elements.user.value)}); }},
  h("input", {name: "user", "aria-label": "User", placeholder: "All users", value: user, spellcheck: "false", autocomplete: "off"}), h("button", {}, "Filter")));

// userFor returns the ID of the only user whose name matches text, unless text is the ID of a user.
async function userFor(typed) {
  const text = trim(typed);
  if (text !== typed && await isKnownUser(typed)) return typed;
  const users = !text || await isKnownUser(text) ? [] : await findUsersByName(text);
  return users.length === 1 ? users[0] : text;
}

// membersPanel lists the members of a Pusher presence channel, or returns null for any other key.
function membersPanel(past, fetchPast, lists) {
  if (!past.members) return null;
  const toPage = ({members = [], num_members: total, limit}) => upToLimit(members, total > members.length, limit);
  return panel("Members", h("span", {class: "muted small"}, many(past.num_members, "user")),
    pagedTable([["User"]], toPage(past), {lists, fetchPage: limit => fetchPast(limit).then(toPage), nouns: ["member", "members"], row: user => h("tr", {"data-id": user}, h("td", {class: "cut user"}, userLink(user)))}));
}

function presencePanel(page, fetchPage, lists) {
  const {num_clients: total, num_users: users, missing, error} = page;
  if (error) return panel("Presence", null, empty("Not known", error.message));
  if (!total) return panel("Presence", null, missing?.length ? empty("Not known", `Nobody is present, ${without(missing)}.`) : empty("Nobody is present", "The subscribers of this key are listed here."));
  return panel("Presence", h("span", {class: "muted small"}, `${many(users, "user")}, ${many(total, "connection")}`),
    pagedTable([["User"], ["Client ID", "w2"], ["Info"]], page, {lists, fetchPage, nouns: ["client", "clients"], idOf: c => c.client,
      row: c => h("tr", {}, h("td", {class: "cut user"}, userLink(c.user)), h("td", {class: "mono w2"}, c.client), h("td", {class: "mono cut"}, c.info === undefined ? "" : JSON.stringify(c.info)))}));
}

/**
 * Returns the cell that names a user, or a token that has no user.
 * @param {{user?: string, token?: string}} holder
 * @returns {HTMLElement}
 */
const holderCell = ({user, token}) => h("td", {class: "cut user"}, user ? userLink(user) : h("span", {class: "muted"}, token ? `token ${token}` : "a token"));

/**
 * Returns the cell that names a device.
 * @param {string | undefined} device
 * @param {string} none the text if there is no device
 * @returns {HTMLElement}
 */
const deviceCell = (device, none) => h("td", {class: "cut user", title: device}, device ? h("bdi", {class: "mono"}, device) : h("span", {class: "muted"}, none));

/**
 * Returns the panel with the saved positions, or null if the key has none.
 * @param {{receipts?: object[], next?: string, error?: Error}} page
 * @returns {HTMLElement | null}
 */
function receiptsPanel(page, fetchPage, lists) {
  const {receipts, error} = page;
  if (error) return panel("Receipts", null, empty("Not known", error.message));
  if (!receipts.length) return null;
  return panel("Receipts", null, pagedTable([["User"], ["Device"], ["Acknowledged"], [receipts.every(r => r.device) ? "Waiting" : "Unread", "num"]], page, {
    lists, fetchPage, nouns: ["receipt", "receipts"], idOf: r => JSON.stringify([r.user, r.token, r.device]),
    row: r => h("tr", {}, holderCell(r), deviceCell(r.device, "read marker"),
      h("td", {class: "nowrap", title: r.time ? `up to the message ${r.acknowledged}` : null}, r.time ? when(time(r.time)) : h("span", {class: "muted"}, "nothing yet")),
      h("td", {class: "num"}, count(r.unread), r.more_unread ? "+" : ""))}));
}

/**
 * Returns the panel with the Web Push subscriptions, or null if the key has none.
 * @param {{subscriptions?: object[], next?: string, error?: Error}} page
 * @returns {HTMLElement | null}
 */
function webPushPanel(page, fetchPage, lists) {
  if (page.error) return panel("Web Push subscriptions", null, empty("Not known", page.error.message));
  if (!page.items.length) return null;
  return panel("Web Push subscriptions", null, pagedTable([["User"], ["Push service"], ["Expires"]], page, {
    lists, fetchPage, nouns: ["subscription", "subscriptions"], idOf: s => s.id,
    row: s => h("tr", {}, holderCell(s), h("td", {class: "cut user mono", title: s.service}, s.service),
      h("td", {class: "nowrap", title: `renewed ${when(time(s.renewed))}`}, when(time(s.expires))))}));
}

/**
 * Returns a table with the state of one message for each user and device, or null.
 * @param {{receipts?: object[], more_receipts?: boolean}} why
 * @param {object} state as for shortened
 * @returns {HTMLElement | null}
 */
function stateTable({receipts, more_receipts: more}, state) {
  if (!receipts) return null;
  // The row of a user or token comes before the rows of its devices.
  const repeatsOnlyDevice = (r, i) => !r.device && receipts[i + 1]?.device && !receipts[i + 2]?.device && receipts[i + 1].state === r.state;
  const rows = receipts.filter((r, i) => !repeatsOnlyDevice(r, i));
  return h("div", {class: "states"}, shortened(...table([["User"], ["Device"], ["State"], ["Last confirmed", "w2"]], rows.map(r => {
    const [words, css] = states[r.state] ?? [r.state, ""];
    return h("tr", {"data-id": JSON.stringify([r.user, r.token, r.device])}, holderCell(r), deviceCell(r.device, "any"), h("td", {class: `wrap ${css}`}, words), h("td", {class: "nowrap w2"}, r.time ? when(time(r.time), true) : ""));
  })), state), more ? h("p", {class: "muted small"}, "There are more users. Filter by user to see them.") : null);
}

const senderOf = m => m?.sender?.user ? [h("bdi", {class: "sender", title: m.sender.user}, nameOf(m.sender.user) ?? m.sender.user), " "] : null;

/**
 * Returns the name of a message's event, which Pusher's clients bind to, or null.
 * @param {{tags?: Record<string, string>} | undefined} m
 */
const eventOf = m => m?.tags?.event ? [h("code", {class: "event"}, h("bdi", {}, m.tags.event)), " "] : null;

// metaOf returns the rows that describe the sender and the tags of a message.
function metaOf({sender, tags = {}}) {
  return [sender ? [h("dt", {}, "Sender"), h("dd", {}, userLink(sender.user), sender.client ? h("span", {class: "muted"}, ` · client ${sender.client}`) : null, sender.info === undefined ? null : [" · ", h("code", {}, JSON.stringify(sender.info))])] : null,
    Object.keys(tags).length ? [h("dt", {}, "Tags"), h("dd", {}, Object.entries(tags).map(([tag, value], i) => [i ? ", " : "", h("code", {}, `${apart(tag)}: ${apart(value)}`)]))] : null];
}

function actions(name, refresh, isStream, signal) {
  const path = (more = "") => keyPath(name, more);
  // The numbers are those of this moment, not of when the page was opened.
  const fresh = then => async () => then(await get(path(), {}, signal));
  const again = text => { refresh(); return text; };
  const kick = fresh(({subscribers}) => ask({title: `Disconnect the clients of ${apart(name)}?`, action: "Disconnect", request: ["DELETE", path("/connections")],
    will: [`${many(subscribers, "connection")} will be closed.`, "The clients may reconnect. A client that resumes gets the stored messages that it has missed.", "To keep a client out, revoke its token instead."],
    done: ({closed}) => again(`Disconnected ${apart(name)}: ${many(closed, "connection")} closed.`)}));
  const revoke = async () => {
    const [{subscribers}, {connections}] = await Promise.all([get(path(), {}, signal), get("/v1/connections", {key: name, limit: 100}, signal)]);
    const users = [...new Set(connections.map(c => c.user).filter(Boolean))];
    ask({title: `Revoke the registered tokens of ${apart(name)}?`, action: "Revoke", request: ["DELETE", path("/tokens")],
      will: ["All tokens that were registered for this key will stop working on every node.", `${many(subscribers, "connection")} will be closed.`,
        ["A client that has a JWT, or that needs no token, can reconnect. To revoke a JWT, open the page of its user",
          users.length ? [": ", users.slice(0, 5).map((user, i) => h("span", {}, i ? ", " : "", userLink(user))), users.length > 5 ? [" and ", h("a", {href: link("connections", "", {key: name})}, "others")] : null] : null, "."]],
      done: ({revoked, closed}) => again(`Revoked ${many(revoked ?? 0, "token")} of ${apart(name)}: ${many(closed ?? 0, "connection")} closed.`)});
  };
  const purge = fresh(({stored, subscribers}) => ask({title: `Delete the stored messages of ${apart(name)}?`, action: `Delete ${many(stored, "message")}`, request: ["DELETE", path("/messages")],
    will: [`${many(stored, "message")} will be deleted permanently.`, "A client that has not read them gets a gap notice when it resumes.", subscribers === 1 ? "1 connection stays open." : `${count(subscribers)} connections stay open.`],
    done: ({deleted}) => again(`Deleted ${many(deleted, "message")} of ${apart(name)}.`)}));
  const button = (text, onclick) => h("button", {type: "button", class: "act", disabled: !me.admin, onclick}, text);
  return [me.admin ? h("a", {class: "button act", href: link("try", "", {key: name})}, "Watch or push") : button("Watch or push"), button("Disconnect…", kick), button("Revoke tokens…", revoke), isStream ? null : button("Delete messages…", purge)];
}

// text returns a payload as it was pushed.
const text = m => m.type === "json" ? JSON.stringify(m.payload) : m.type === "text" ? m.text : `${many(atob(m.base64).length, "byte")} of binary data`;

// long returns text that scrolls, also by keyboard, if there is much.
const long = text => h("code", text.length < 2000 ? {} : {class: "long", tabindex: 0, role: "group", "aria-label": "Payload"}, text);

// preview is the short form for the list.
function preview(m) {
  if (!m) return null;
  const p = m.payload;
  if (m.type === "json" && p && typeof p === "object" && !Array.isArray(p) && !JSON.isRawJSON?.(p)) return Object.entries(p).map(([k, v]) => `${k}: ${typeof v === "string" ? v : JSON.stringify(v)}`).join(", ").slice(0, 200) || "{}";
  return text(m).slice(0, 200) || "(empty)";
}

const links = keys => keys.map((k, i) => [i ? ", " : "", keyLink(k)]);

function explain({id, why, message, opened}, connections, isStream, redraw) {
  const facts = h("dl", {class: "payload"}, message ? [h("dt", {}, "Payload"), h("dd", {}, long(text(message))), metaOf(message), h("dt", {}, "Stored until"), h("dd", {}, message.expires ? when(Date.parse(message.expires)) : isStream ? "the stream expires" : "it is trimmed")] : null,
    h("dt", {}, "ID"), h("dd", {}, h("code", {}, id)));
  if (why.error) return [h("h2", {}, "Not known"), h("p", {class: "because"}, why.error.message), facts];
  const [, title, rest] = /^(.*?[.!?])(?:\s+(.*))?$/s.exec(why.text) ?? ["", why.text, ""];
  const steps = h("ol", {class: "steps"}, why.events.map(e => h("li", {"data-id": e.time}, h("time", {}, when(Date.parse(e.time), true)), h("p", {}, capital(withNames(e.text))))));
  return [h("h2", {}, withNames(title).replace(/\.$/, "")), rest ? h("p", {class: "because"}, withNames(rest)) : null, why.do ? h("p", {class: "because"}, h("strong", {}, "What to do: "), why.do) : null,
    why.similar?.length ? h("p", {class: "because"}, "Similar keys: ", links(why.similar)) : null,
    stateTable(why, {opened, redraw}), why.outcome === "signal" ? null : timeline(why, connections, now()),
    shortened(steps, steps, {opened, redraw}),
    facts];
}

function groupsPanel(page, fetchPage, lists) {
  if (page.error) return panel("Consumer groups", null, empty("Not known", page.error.message));
  if (!page.items.length) return null;
  return panel("Consumer groups", null, pagedTable([["Group"], ["Read up to"], ["To read", "num"], ["Unacknowledged", "num"]], page, {
    lists, fetchPage, nouns: ["group", "groups"], idOf: g => JSON.stringify([g.name, g.user]),
    row: g => h("tr", {}, h("td", {class: "mono cut"}, g.user ? `${g.name} of user ${g.user}` : g.name), h("td", {class: "nowrap"}, g.read_up_to ? when(timeOfID(g.read_up_to)) : "–"),
      h("td", {class: "num"}, g.waiting < 0 ? "not known" : count(g.waiting)), h("td", {class: "num"}, count(g.pending)))}));
}

// describeEnd says why a subscription has ended. A live page reconnects each time that its token expires.
function describeEnd(c) {
  if (c.speaks === "live" && c.reason === "token_refused") return "Needed a new token";
  return c.reason ? whyEnded(c.reason) : "ended";
}

function connectionsPanel(past, fetchPast, lists, user) {
  return panel(user ? "Connections of this user to this key" : "Connections of this key", time(past.since) ? h("span", {class: "muted small"}, `since ${when(time(past.since))}`) : null,
    past.error ? empty("Not known", past.error.message) : connectionTable(past, fetchPast, lists));
}

function connectionTable(past, fetchPast, lists) {
  const {connections, missing, more} = past;
  if (!connections.length && missing.length) return empty("Not known", `${missing.join(", ")} did not respond. The other nodes have recorded no connection.`);
  if (!connections.length) return empty("No connection is recorded", "Current and past connections of this key are listed here.");
  const hasUsers = more || connections.some(c => c.user);
  const toPage = ({connections, more, limit, missing}) => upToLimit(connections, more, limit, missing);
  const columns = [...hasUsers ? [["User"]] : [], ["Address", hasUsers ? "w2" : null], ["Protocol", "w3"], ["Node", "w2"], ["Connected"], ["Duration", "num w3"], ["State"]];
  return pagedTable(columns, toPage(past), {lists, fetchPage: limit => fetchPast(limit).then(toPage), nouns: ["connection", "connections"], row: c => {
    const began = Date.parse(c.connected), ended = c.ended ? Date.parse(c.ended) : null;
    return h("tr", {"data-id": `${c.node} ${c.address} ${c.connected}`}, hasUsers ? h("td", {class: "cut user"}, c.refused && !c.user ? h("span", {class: "muted"}, "not known") : userLink(c.user)) : null, h("td", {class: hasUsers ? "nowrap w2" : "nowrap"}, c.address), h("td", {class: "w3"}, speaks(c.speaks)), h("td", {class: "w2"}, c.node), h("td", {class: "nowrap"}, when(began)), h("td", {class: "num w3"}, c.refused ? "" : duration((ended ?? now()) - began)),
      h("td", {class: "wrap"}, c.refused ? h("span", {class: "warn"}, `refused${c.refused > 1 ? ` ${count(c.refused)} times` : ""}: ${whyEnded(c.reason)}`) : ended === null ? h("span", {class: "state"}, "connected") : describeEnd(c)));
  }});
}
