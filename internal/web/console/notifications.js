// The notifications of a user: what became of each, and what keeps them from the user.

import {get, userPath} from "./api.js";
import {empty, h, keyLink, panel, table} from "./dom.js";
import {upToLimit} from "./pages.js";
import {me} from "./state.js";
import {time, when} from "./words.js";

const firstLimit = 25;

/** Returns the report about the notifications of a user. */
export const fetchReport = async (user, signal, limit = firstLimit) => ({limit, ...await get(userPath(user, "/notifications"), {limit, titles: String(Boolean(me.admin))}, signal)});

/**
 * Returns the panels about a user's ban, notifications and mutes. Some of them may be null.
 * @param {object} report the result of fetchReport, or {error}
 * @param {{user: string, signal: AbortSignal, lists: Function}} screen lists is the result of keptLists
 * @returns {(HTMLElement | null)[]}
 */
export function notificationPanels(report, screen) {
  if (report.error) return [panel("Notifications", null, empty("Not known", report.error.message))];
  if (!report.keys.length) return [erasurePanel(report), banPanel(report)];
  return [erasurePanel(report), banPanel(report), messagePanel(report, screen), schedulePanel(report, screen), mutePanel(report, screen.user)];
}

function erasurePanel({erased}) {
  if (!erased) return null;
  const text = `The user was erased (${when(time(erased))}), which deletes the earlier personal messages.`;
  return panel("Erased", null, h("div", {class: "hint"}, text));
}

function banPanel({banned}) {
  if (!banned) return null;
  const text = `The user's tokens were revoked (${when(time(banned))}). Nothing notifies the user until the next sign-in.`;
  return panel("Banned or signed out everywhere", null, h("div", {class: "hint"}, h("span", {class: "warn"}, text)));
}

const timeCell = text => h("td", {class: "nowrap", title: text}, when(time(text)));

// On a narrow screen, the cells of such a table stand below each other.
// The table has the items of those lists of the report that the function listsOf returns.
function cards({columns, row, nouns, listsOf}, report, {user, signal, lists}) {
  const toPage = r => upToLimit(listsOf(r).flat(), r.more && listsOf(r).some(list => list.length >= r.limit), r.limit);
  const pages = lists(nouns[0], toPage(report), {row, nouns, fetchPage: limit => fetchReport(user, signal, limit).then(toPage)});
  return [h("div", {class: "cards"}, pages.table(columns)), pages.foot()];
}

const sights = {
  unseen: "Not seen", delivered: "Delivered, not seen", seen: "Seen", read: "Read", archived: "Archived", unknown: "Not known",
};

// Each state of a notification has a label and the class of its marker.
const states = {
  sent: ["Sent", ""],
  backend: ["Passed to the backend", ""],
  seen_in_time: ["Not needed", ""],
  waiting: ["Waiting", "off"],
  silent: ["No wake-up", "off"],
  gone: ["Message gone", "off"],
  omitted: ["Newer ones shown", "off"],
  unknown: ["Not known", "off"],
  muted: ["Muted", "warn"],
  signed_out: ["Signed out", "warn"],
  no_phone: ["No phone", "warn"],
  outdated: ["Outdated", "warn"],
  failing: ["Failing", "bad"],
  failed: ["Failed", "bad"],
};

function stateCell(state, text, advice) {
  const [label, marker] = states[state] ?? states.unknown;
  return h("td", {class: "wrap"},
    h("strong", {class: `state ${marker}`}, label),
    h("div", {class: "muted small"}, text),
    advice ? h("div", {class: "small"}, advice) : null);
}

function messagePanel(report, screen) {
  const {notifications, more} = report;
  if (!notifications.length) {
    return panel("Notifications", null, empty("No notifications", "The user's inboxes are empty. For the messages of another key, open that key's page."));
  }
  const row = ({key, id, time: pushed, title, name, sight, state, text, do: advice}) => h("tr", {"data-id": `${key} ${id}`},
    timeCell(pushed),
    h("td", {class: "wrap"}, h("div", {}, h("bdi", {}, title ?? name)), keyLink(key, {id, user: screen.user})),
    h("td", {class: "nowrap"}, sights[sight] ?? sights.unknown),
    stateCell(state, text, advice));
  const note = more && notifications.length < firstLimit ? h("span", {class: "muted small"}, "the pages of the keys may have more") : null;
  return panel("Notifications", note, cards({columns: [["Pushed"], ["Message"], ["In the inbox"], ["Notification"]], row, nouns: ["notification", "notifications"], listsOf: r => [r.notifications]}, report, screen));
}

function schedulePanel(report, screen) {
  if (!report.scheduled.length && !report.cancelled.length) return null;
  const row = ({key, time: due, text}) => h("tr", {"data-id": `${key} ${due}`},
    timeCell(due),
    h("td", {class: "wrap"}, keyLink(key, {user: screen.user})),
    h("td", {class: "wrap"}, text));
  return panel("Scheduled and cancelled", null, cards({columns: [["Due"], ["Key"], ["Push"]], row, nouns: ["push", "pushes"], listsOf: r => [r.scheduled, r.cancelled]}, report, screen));
}

function mutePanel({keys}, user) {
  const rows = keys.map(({key, muted_until: end}) => h("tr", {"data-id": key},
    h("td", {class: "wrap"}, keyLink(key, {user})),
    h("td", {class: end ? "warn" : "muted"}, describeMute(end))));
  return panel("Inboxes and mutes", null, table([["Key"], ["Mute"]], rows)[0]);
}

function describeMute(end) {
  if (!end) return "not muted";
  return end.startsWith("9999") ? "muted without an end" : `muted until ${when(time(end))}`;
}
