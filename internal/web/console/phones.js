// The phones of a user, with a button that sends them a test notification.

import {call, describeFailure, get, userPath} from "./api.js";
import {empty, h, panel, refill, table, toast} from "./dom.js";
import {me} from "./state.js";
import {time, when} from "./words.js";

const services = {apns: "APNs", fcm: "FCM", expo: "Expo", webpush: "Web Push"};

/**
 * Returns the panel with the phones of a user, or null if the user has none.
 * @param {string} user
 * @param {AbortSignal} signal
 * @returns {Promise<HTMLElement | null>}
 */
export async function phonesPanel(user, signal) {
  const {phones, error} = await get(userPath(user, "/phones"), {}, signal).catch(error => ({error}));
  if (error) return panel("Phones", null, empty("Not known", error.message));
  if (!phones.length) return null;

  const [list, rows] = table([["App"], ["Service", "w2"], ["Token"], ["Registered", "w2"], ["Test"]]);
  rows.setAttribute("aria-live", "polite");
  const draw = results => refill(rows, phones.map(phone => phoneRow(phone, results.find(result => result.id === phone.id))));
  const test = async ({currentTarget: button}) => {
    if (button.ariaDisabled) return;
    button.ariaDisabled = "true"; // A disabled button would lose the focus.
    draw([]);
    try {
      draw((await call("POST", userPath(user, "/phones/test"))).results);
    } catch (failure) {
      toast(describeFailure(failure));
    }
    button.ariaDisabled = null;
  };
  draw([]);
  return panel("Phones", h("button", {type: "button", class: "act", disabled: !me.admin, onclick: test}, "Send a test notification"), list);
}

function phoneRow(phone, result) {
  return h("tr", {},
    h("td", {}, phone.app ?? "browser"),
    h("td", {class: "w2"}, services[phone.service] ?? h("span", {class: "warn"}, "not configured")),
    h("td", {class: "mono"}, phone.token),
    h("td", {class: "nowrap w2", title: `expires ${when(time(phone.expires))}`}, when(time(phone.renewed))),
    h("td", {class: "wrap"}, result ? describeResult(result) : h("span", {class: "muted"}, "not tested")));
}

function describeResult({outcome, error, remedy}) {
  return [h("div", {class: error ? "warn" : ""}, error ? `${outcome}: ${error}` : outcome), remedy ? h("div", {class: "muted"}, remedy) : null];
}
