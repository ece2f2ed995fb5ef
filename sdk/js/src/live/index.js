// The element <gopush-live> keeps its content equal to what the backend would render now. The
// backend only reports that a key has changed, and the page then fetches itself again.
//
//   node ── stream.js ── link.js ── signal ──> region.js ──> source.js ── fetch ──> backend
//                                                  ^         (schedule.js, activity.js)  │
//                            page <── morph.js ────┴───────────── rendering ─────────────┘
//
// A region is the state of one element. The regions of a page share a link to the node, and a
// source for each URL. A morph compares the new rendering with the previous one (baseline.js,
// match.js), and applies only the difference, so that the changes of users and scripts stay.
//
// A node serves these files as one script. The file live.go has the rules that this needs.

import { defineElement } from "./element.js";

/** @typedef {import("./types.js").GopushLiveElement} GopushLiveElement */
/** @typedef {import("./types.js").StaleReason} StaleReason */

// A bundled script cannot tell the node's address from its own, so it assumes the manual's proxy.
// On a server, importing this module does nothing.
if (typeof customElements !== "undefined") defineElement("/gopush/");
