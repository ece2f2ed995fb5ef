// The scheduled pushes of a key.

import {h, panel, table} from "./dom.js";
import {count, duration, now, when} from "./words.js";

/**
 * Returns the panel with the scheduled pushes, or null if the key has none.
 * @param {{scheduled?: {time: string, text: string}[], more_scheduled?: boolean}} why
 * @returns {HTMLElement | null}
 */
export function scheduledPanel({scheduled, more_scheduled: more}) {
  if (!scheduled) return null;
  return panel("Scheduled pushes", more ? h("span", {class: "muted small"}, `only the first ${count(scheduled.length)} by name`) : null,
    table([["When"], ["Due in", "w2"], ["Push"]], scheduled.map(({time, text}) => {
      const at = Date.parse(time), isDue = at <= now();
      return h("tr", {}, h("td", {class: "nowrap", title: time}, when(at)), h("td", {class: "nowrap w2"}, isDue ? "now" : duration(at - now())),
        h("td", {class: isDue ? "wrap warn" : "wrap"}, text));
    }))[0]);
}
