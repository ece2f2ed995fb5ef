// The phones of a user, with a button that sends them a test notification.

import {call, describeFailure, userPath} from "./api.js";
import {empty, h, panel, table, toast} from "./dom.js";
import {me} from "./state.js";
import {time, when} from "./words.js";

const services = {apns: "APNs", fcm: "FCM", expo: "Expo", webpush: "Web Push"};

/**
 * Returns a function that draws the panel with the phones of a user, or null if the user has none.
 * @param {string} user
 * @param {() => void} redraw
 * @returns {(list: {phones?: object[], error?: Error}) => HTMLElement | null}
 */
export function phonesPanel(user, redraw) {
  let tested = [], isTesting = false; // tested has the phones of the last test, each with its outcome
  const test = async () => {
    if (isTesting) return;
    tested = [];
    isTesting = true;
    redraw();
    try {
      tested = (await call("POST", userPath(user, "/phones/test"))).results;
    } catch (failure) {
      toast(describeFailure(failure));
    }
    isTesting = false;
    redraw();
  };

  return ({phones, error}) => {
    if (error) return panel("Phones", null, empty("Not known", error.message));
    // A test removes a phone that its service no longer knows. The user must still see that outcome.
    const removed = tested.filter(phone => phone.outcome === "gone" && !phones.some(({id}) => id === phone.id));
    const all = [...phones, ...removed].sort((a, b) => a.id < b.id ? -1 : 1);
    if (!all.length) return null;
    const [list, rows] = table([["App"], ["Service", "w2"], ["Token"], ["Registered", "w2"], ["Test"]], all.map(phone => phoneRow(phone, tested.find(({id}) => id === phone.id))));
    rows.setAttribute("aria-live", "polite");
    // A disabled button would lose the focus.
    return panel("Phones", h("button", {type: "button", class: "act", disabled: !me.admin, "aria-disabled": isTesting && "true", onclick: test}, "Send a test notification"), list);
  };
}

function phoneRow(phone, result) {
  return h("tr", {"data-id": phone.id},
    h("td", {}, phone.app ?? "browser"),
    h("td", {class: "w2"}, services[phone.service] ?? h("span", {class: "warn"}, "not configured")),
    h("td", {class: "mono"}, phone.token),
    h("td", {class: "nowrap w2", title: `expires ${when(time(phone.expires))}`}, when(time(phone.renewed))),
    h("td", {class: "wrap"}, result ? describeResult(result) : h("span", {class: "muted"}, "not tested")));
}

function describeResult({outcome, error, remedy}) {
  return [h("div", {class: error ? "warn" : ""}, error ? `${outcome}: ${error}` : outcome), remedy ? h("div", {class: "muted"}, remedy) : null];
}
