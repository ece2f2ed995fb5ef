// The notifications of a user: what became of each, and what keeps them from the user.

import {get, userPath} from "./api.js";
import {empty, h, panel, table} from "./dom.js";
import {link, me} from "./state.js";
import {time, when} from "./words.js";

const limit = 25;

/**
 * Returns the panels about a user's ban, notifications and mutes. Some of them may be null.
 * @param {string} user
 * @param {AbortSignal} signal
 * @returns {Promise<(HTMLElement | null)[]>}
 */
export async function notificationPanels(user, signal) {
  let report;
  try {
    report = await get(userPath(user, "/notifications"), {limit, titles: String(Boolean(me.admin))}, signal);
  } catch (error) {
    return [panel("Notifications", null, empty("Not known", error.message))];
  }
  if (!report.keys.length) return [erasurePanel(report), banPanel(report)];
  return [erasurePanel(report), banPanel(report), messagePanel(report, user), schedulePanel(report, user), mutePanel(report, user)];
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

const keyLink = (key, query) => h("a", {class: "mono", href: link("key", key, query)}, h("bdi", {}, key));
const timeCell = text => h("td", {class: "nowrap", title: text}, when(time(text)));

// On a narrow screen, the cells of such a table stand below each other.
const cards = (columns, rows) => h("div", {class: "cards"}, table(columns, rows)[0]);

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

function messagePanel({notifications, more}, user) {
  if (!notifications.length) {
    return panel("Notifications", null, empty("No notifications", "The user's inboxes are empty. For the messages of another key, open that key's page."));
  }
  const rows = notifications.map(({key, id, time: pushed, title, name, sight, state, text, do: advice}) => h("tr", {},
    timeCell(pushed),
    h("td", {class: "wrap"}, h("div", {}, h("bdi", {}, title ?? name)), keyLink(key, {id, user})),
    h("td", {class: "nowrap"}, sights[sight] ?? sights.unknown),
    stateCell(state, text, advice)));
  const note = more ? h("span", {class: "muted small"}, "the pages of the keys have more") : null;
  return panel("Notifications", note, cards([["Pushed"], ["Message"], ["In the inbox"], ["Notification"]], rows));
}

function schedulePanel({scheduled, cancelled}, user) {
  const rows = [...scheduled, ...cancelled].map(({key, time: due, text}) => h("tr", {},
    timeCell(due),
    h("td", {class: "wrap"}, keyLink(key, {user})),
    h("td", {class: "wrap"}, text)));
  return rows.length ? panel("Scheduled and cancelled", null, cards([["Due"], ["Key"], ["Push"]], rows)) : null;
}

function mutePanel({keys}, user) {
  const rows = keys.map(({key, muted_until: end}) => h("tr", {},
    h("td", {class: "wrap"}, keyLink(key, {user})),
    h("td", {class: end ? "warn" : "muted"}, describeMute(end))));
  return panel("Inboxes and mutes", null, table([["Key"], ["Mute"]], rows)[0]);
}

function describeMute(end) {
  if (!end) return "not muted";
  return end.startsWith("9999") ? "muted without an end" : `muted until ${when(time(end))}`;
}
