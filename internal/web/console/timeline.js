// The timeline of a message: which connections its key had when it was pushed and after, and which of them got it.

import {h} from "./dom.js";
import {nameOf} from "./names.js";
import {clock, compareIDs, time, timeOfID} from "./words.js";

const maxLanes = 8;
const maxTicks = () => innerWidth < 1300 ? 4 : 8;

// lanesOf returns the connections that matter for a message, the oldest first, and when the first of them had it.
function lanesOf({id, time: at, outcome}, connections) {
  const pushed = time(at) ?? timeOfID(id), lanes = [], isDelivered = outcome === "delivered" || outcome === "late";
  const wasKept = isDelivered || outcome === "waiting" || outcome === "unconfirmed";
  let arrived = null, before = null;
  for (const c of [...connections].sort((a, b) => Date.parse(a.connected) - Date.parse(b.connected))) {
    const from = Date.parse(c.connected), to = c.ended ? Date.parse(c.ended) : null;
    if (to !== null && to < pushed && !c.refused) {
      before = c;
      continue;
    }
    if (from < pushed && c.refused || arrived && from > arrived) continue;
    // A later connection may have got only newer messages: it may not have resumed, or the message may have been gone.
    const couldGetIt = from <= pushed || c.sent_up_to === id || c.resumed_after && wasKept;
    const sent = couldGetIt && c.sent_up_to && compareIDs(c.sent_up_to, id) >= 0 && !(c.resumed_after && compareIDs(c.resumed_after, id) >= 0);
    const confirmed = [c.acknowledged_up_to, c.confirmed_up_to].some(upTo => upTo && compareIDs(upTo, id) >= 0);
    const at = sent ? Math.max(from, pushed) : null;
    if (sent && confirmed) arrived ??= at;
    lanes.push({c, from, to, at, lost: sent && !confirmed});
  }
  // A receipt can prove an arrival that no connection shows, for example behind a proxy.
  const lastSent = lanes.findLast(l => l.lost);
  if (isDelivered && !arrived && lastSent) [lastSent.lost, arrived] = [false, lastSent.at];
  if (before && !lanes.some(l => l.from <= pushed)) lanes.unshift({c: before, from: Date.parse(before.connected), to: Date.parse(before.ended), at: null});
  return {lanes, arrived};
}

// timeline draws them; nothing if there were none. The steps of the answer say the same in words.
export function timeline(why, connections, until) {
  const {lanes, arrived} = lanesOf(why, connections);
  if (!lanes.length) return null;
  const pushed = time(why.time) ?? timeOfID(why.id), end = arrived ?? until, start = lanes[0].to !== null && lanes[0].to < pushed && pushed - lanes[0].to < 2 * (end - pushed) ? lanes[0].to : pushed;
  const length = Math.max(end - start, 10_000), from = start - length * 0.14, to = Math.min(until, start + length * 1.14);
  const part = ms => Math.min(100, Math.max(0, (ms - from) / (to - from) * 100)), x = ms => `${part(ms).toFixed(2)}%`;
  const step = [1e3, 2e3, 5e3, 15e3, 3e4, 6e4, 12e4, 3e5, 6e5, 18e5, 36e5, 72e5, 216e5, 864e5].find(v => (to - from) / v <= maxTicks()) ?? 7 * 864e5;
  const ticks = [];
  for (let t = Math.ceil(from / step) * step; t < to; t += step) if (part(t) > 3 && part(t) < 97) ticks.push(t);

  const lane = ({c, from: began, to: ended, at, lost}) => [h("div", {class: "who", title: [c.user, c.address].filter(Boolean).join(" at ")}, c.user ? h("bdi", {}, nameOf(c.user) ?? c.user) : c.address), h("div", {class: "lane"},
    c.refused ? h("i", {class: "mark no", "--from": x(began)}) : h("i", {class: `span${ended === null ? " live" : ""}`, "--from": x(began), "--for": `${(part(ended ?? to) - part(began)).toFixed(2)}%`}),
    h("i", {class: "when", "--from": x(pushed)}), at === null ? null : h("i", {class: `mark${lost ? " lost" : ""}`, "--from": x(at)}))];
  return [
    h("div", {class: "lanes", role: "img", "aria-label": "The key's connections over time; the list below contains the same information"}, lanes.slice(0, maxLanes).map(lane),
      h("div", {class: "corner"}), h("div", {class: "ticks"}, ticks.map(t => h("span", {"--from": x(t)}, clock(t).slice(0, step < 6e4 ? 8 : 5))))),
    h("div", {class: "legend", "aria-hidden": "true"}, h("span", {class: "pushed"}, "pushed"), h("span", {class: "open"}, "connected"), lanes.some(l => l.lost) ? h("span", {class: "lost"}, "sent, not acknowledged") : null,
      lanes.some(l => l.c.refused) ? h("span", {class: "no"}, "refused") : null, arrived ? h("span", {}, "arrived") : null, lanes.length > maxLanes ? "and more connections" : null)];
}
