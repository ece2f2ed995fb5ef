// The scheduled pushes of a key.

import {h, panel, table} from "./dom.js";
import {PagedList, upToLimit} from "./pages.js";
import {duration, now, when} from "./words.js";

/**
 * Returns the panel with the scheduled pushes, or null if the key has none.
 * @param {{scheduled?: {time: string, text: string}[], more_scheduled?: boolean}} why
 * @param {number} limit with which why was requested
 * @param {(limit: number) => Promise<object>} fetchWhy
 * @returns {HTMLElement | null}
 */
export function scheduledPanel(why, limit, fetchWhy) {
  if (!why.scheduled) return null;
  const toPage = ({scheduled = [], more_scheduled: more}, limit) => upToLimit(scheduled, more, limit);
  const [list, rows] = table([["When"], ["Due in", "w2"], ["Push"]]);
  const pages = new PagedList({rows, row, fetchPage: async limit => toPage(await fetchWhy(limit), limit), nouns: ["push", "pushes"]});
  return panel("Scheduled pushes", null, list, pages.begin(toPage(why, limit)));
}

function row({time, text}) {
  const at = Date.parse(time), isDue = at <= now();
  return h("tr", {}, h("td", {class: "nowrap", title: time}, when(at)), h("td", {class: "nowrap w2"}, isDue ? "now" : duration(at - now())),
    h("td", {class: isDue ? "wrap warn" : "wrap"}, text));
}
