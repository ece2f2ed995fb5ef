// The scheduled pushes of a key.

import {h, panel} from "./dom.js";
import {upToLimit} from "./pages.js";
import {duration, now, when} from "./words.js";

/**
 * Returns the panel with the scheduled pushes, or null if the key has none.
 * @param {{scheduled?: {time: string, text: string}[], more_scheduled?: boolean}} why
 * @param {number} limit with which why was requested
 * @param {(limit: number) => Promise<object>} fetchWhy
 * @param {Function} lists the result of keptLists
 * @returns {HTMLElement | null}
 */
export function scheduledPanel(why, limit, fetchWhy, lists) {
  if (!why.scheduled) return null;
  const toPage = ({scheduled = [], more_scheduled: more}, limit) => upToLimit(scheduled, more, limit);
  const pages = lists("scheduled", toPage(why, limit), {row, fetchPage: async limit => toPage(await fetchWhy(limit), limit), nouns: ["push", "pushes"]});
  return panel("Scheduled pushes", null, pages.table([["When"], ["Due in", "w2"], ["Push"]]), pages.foot());
}

function row({time, text}) {
  const at = Date.parse(time), isDue = at <= now();
  return h("tr", {"data-id": time}, h("td", {class: "nowrap", title: time}, when(at)), h("td", {class: "nowrap w2"}, isDue ? "now" : duration(at - now())),
    h("td", {class: isDue ? "wrap warn" : "wrap"}, text));
}
