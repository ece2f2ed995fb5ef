// Overview: is it well, what is wrong, and what to do.

import {choice, empty, h, icons, keyLink, meter, panel, refill, table, toast} from "./dom.js";
import {call, get} from "./api.js";
import {ask} from "./ask.js";
import {charts, History} from "./chart.js";
import {follow} from "./follow.js";
import {ago, bytes, capital, count, duration, many, millis, now, rate, since, time, why} from "./words.js";
import {getStatus, pulse, watch} from "./pulse.js";
import {link, me, node as thisNode} from "./state.js";
import {firstDay} from "./try.js";

let minutes = 15; // that the charts show

const newsAfter = 2100; // ms until all nodes tell of a change: they look at themselves every second, and are asked as often

export async function overview({signal, show}) {
  const first = await getStatus(signal);
  if (await isFirstDay(first, signal)) return firstDay({signal, show});

  const read = async previous => {
    const [status, slow, past] = await Promise.all([previous ? getStatus(signal) : first, get("/v1/connections", {show: "slow", limit: 5}, signal), get("/v1/stats", {minutes}, signal)]);
    return {status, slow, past};
  };
  const live = await follow({read, changed: () => draw(), signal});

  const verdict = h("div"), incomplete = h("span", {class: "muted small"}), problems = h("div"), nodes = nodeTable(() => setTimeout(live.update, newsAfter)), clients = h("div"), needs = h("tbody"), ends = h("div");
  const history = new History(live.data.past), lines = charts(history);
  const draw = () => {
    const {status, slow, past} = live.data;
    refill(verdict, sayHowItIs(status));
    refill(problems, listProblems(status.problems));
    nodes.draw(status);
    refill(clients, listSlow(slow.connections));
    refill(ends, listEnds(past.closed));
    refill(incomplete, past.missing.length ? `Charts without ${past.missing.join(", ")}` : "");
    refill(needs, status.needs.map(need => h("tr", {}, h("td", {}, h("span", {class: `state ${need.state === "working" ? "" : "bad"}`}, capital(need.name))),
      h("td", {class: need.state === "working" ? "muted" : "bad"}, need.text || need.state))));
  };
  watch(({lost, latest}) => {
    if (latest && !lost) history.add(latest);
    lines.draw(latest);
    const {status} = live.data;
    if (latest && !lost && latest.problems !== status.problems.length) live.update(); // not in 5 s: a problem is new, or over
    if (lost || verdict.dataset.lost === "yes") refill(verdict, sayHowItIs(status));
    verdict.dataset.lost = lost ? "yes" : "no";
  }, signal);
  draw();

  const range = choice("Time shown", [[15, "15 min"], [60, "1 h"], [1440, "24 h"]], minutes, chosen => {
    minutes = chosen;
    show();
  }, "small");
  return {title: "Overview", command: "gopush top", body: [
    h("div", {class: "verdict"}, verdict, h("div", {class: "end"}, incomplete, range)), problems, lines.node, nodes.node,
    h("div", {class: "thirds"}, panel("Slowest clients", h("a", {href: link("connections", "", {show: "slow"})}, "See all slow clients"), clients),
      panel("Why connections ended", h("span", {class: "muted small"}, `last ${duration(minutes * 6e4)}`), ends),
      panel("Dependencies", null, h("table", {}, needs)))]};
}

// isFirstDay reports whether the user may try it, nothing is wrong, no message was stored, and no client has ever connected, as far as is known. This page itself connects for moments.
async function isFirstDay({nodes, problems, missing}, signal) {
  if (!me.admin || nodes.length !== 1 || problems.length || missing.length) return false;
  const [{connections}, day, {keys}] = await Promise.all([get("/v1/connections", {limit: 10}, signal), get("/v1/stats", {minutes: 1440}, signal), get("/v1/keys", {limit: 3}, signal)]);
  return !connections.some(c => c.keys.length) && day.connections.filter(n => n > 1).length <= 1 && keys.length < 3 && !keys.some(k => k.last);
}

// sayHowItIs answers the first question in a sentence.
function sayHowItIs(status) {
  const {problems, nodes, missing} = status;
  const toLookAt = problems.length === 1 ? "1 thing to look at" : `${problems.length} things to look at`;
  const sentence = status.state !== "working" ? `Failing, with ${toLookAt}` : problems.length ? `Working, with ${toLookAt}` : "Working";
  if (pulse.lost) return [h("h1", {}, "Not known: the node does not respond"), h("p", {}, `${duration(now() - pulse.heard)} ago: ${sentence}.`)];
  const serving = nodes.filter(n => n.state === "serving").length, all = nodes.length + missing.length;
  const connections = nodes.reduce((sum, n) => sum + n.connections, 0);
  const text = !serving ? "No node is serving." : all === 1 ? `The node serves ${many(connections, "connection")}.` : `${serving} of ${many(all, "node")} ${serving === 1 ? "serves" : "serve"} ${many(connections, "connection")}.`;
  return [h("h1", {class: status.state === "working" ? "" : "bad"}, sentence), h("p", {}, text, sayWhoStarted(nodes, all))];
}

// sayWhoStarted names the nodes that have started within the time that the charts show.
function sayWhoStarted(nodes, all) {
  const recent = nodes.filter(n => now() - time(n.started) < minutes * 6e4);
  if (recent.length > 1) return ` ${count(recent.length)} nodes started in the last ${duration(minutes * 6e4)}.`;
  return recent.map(n => ` ${all === 1 && n.state === "serving" ? "It" : n.name} started ${ago(time(n.started))}.`);
}

// The screen that shows more about a problem, by its code.
const details = {slow_clients: {show: "slow"}, memory_near_limit: {show: "slow"}};

function listProblems(problems) {
  if (!problems.length) return [];
  return h("section", {class: "panel", "aria-label": "Things to look at"}, h("ul", {class: "problems"}, problems.map(p => {
    const [, first, rest] = /^(.*?[.!?])(?:\s+(.*))?$/s.exec(p.text) ?? ["", p.text, ""];
    const where = details[p.code];
    return h("li", {class: p.level}, (icons[p.level] ?? icons.note)(), h("p", {}, h("strong", {}, first), rest ? `${rest} ` : "", p.do),
      h("time", {}, since(time(p.since) ?? now())), where ? h("a", {href: link("connections", "", {...where, node: p.node})}, "See the clients") : h("span"));
  })));
}

const states = {serving: ["", "serving"], draining: ["off", "draining"], drained: ["off", "drained"], not_ready: ["bad", "not ready"]};

function nodeTable(changed) {
  const [node, rows] = table([["Node"], ["Connections", "num"], ["Deliveries per second", "num w2"], ["99 % within", "num w2"], ["Queued", "num"], ["CPU", "num w2"],
    ["Memory", "num w2"], ["Share of keys", "num w3"], ["Version", "w3"], ["Up for", "num w3"], ["Actions", "", true]]);
  node.classList.add("nodes");
  const row = (n, alone, problems) => {
    const part = n.queued_max_bytes ? n.queued_bytes / n.queued_max_bytes : 0, high = problems.some(p => p.code === "memory_near_limit" && p.node === n.name);
    const [mark, words] = states[n.state] ?? ["bad", n.state];
    return h("tr", {"data-id": n.name, class: "row"},
      h("td", {class: "nowrap"}, h("span", {class: `state ${mark || (high ? "warn" : "")}`}, h("strong", {}, n.name), h("span", {class: `muted${mark || high ? "" : " w2"}`}, high && !mark ? "low on memory" : words))),
      h("td", {class: "num"}, count(n.connections)), h("td", {class: "num w2"}, rate(n.deliveries)), h("td", {class: "num w2"}, n.p99_ms === null ? "–" : `${millis(n.p99_ms)} ms`),
      h("td", {class: `num${high ? " warn" : ""}`}, meter(part, high), `${Math.round(part * 100)} %`),
      h("td", {class: "num w2"}, `${Math.round(n.cpu * 100)} %`), h("td", {class: "num w2"}, bytes(n.memory_bytes)), h("td", {class: "num w3"}, `${Math.round(n.share * 1000) / 10} %`),
      h("td", {class: "w3 nowrap"}, n.version), h("td", {class: "num w3"}, duration(now() - time(n.started))),
      h("td", {class: "num"}, thisNode.isPublic ? null : n.state.startsWith("drain")
        ? h("button", {type: "button", class: "quiet act", disabled: !me.admin, "aria-label": `Cancel drain of ${n.name}`, onclick: () => takeBack(n, changed)}, "Cancel drain")
        : h("button", {type: "button", class: "quiet act", disabled: !me.admin, "aria-label": `Drain ${n.name}`, onclick: () => drain(n, alone, changed)}, "Drain…")));
  };
  const missing = name => h("tr", {class: "row"}, h("td", {class: "nowrap"}, h("span", {class: "state bad"}, h("strong", {}, name), "does not respond")), h("td", {colspan: 10}));
  return {node: panel("Nodes", null, node), draw: status => refill(rows, [...status.nodes, ...status.missing.map(name => ({name, missing: true}))].sort((a, b) => a.name < b.name ? -1 : 1)
    .map(n => n.missing ? missing(n.name) : row(n, status.nodes.length === 1, status.problems)))};
}

const drainPath = (n, alone) => ["/v1/drain", alone ? {} : {node: n.name}];

async function drain(shown, alone, changed) {
  const {nodes} = await getStatus(), n = nodes.find(({name}) => name === shown.name) ?? shown; // the numbers of this moment
  const isLast = !nodes.some(other => other.name !== n.name && other.state === "serving");
  const [path, query] = drainPath(n, alone);
  ask({
    title: `Drain ${n.name}?`, action: `Drain ${n.name}`, request: ["POST", path, query],
    will: [`The node's ${many(n.connections, "connection")} will be asked to reconnect, a few at a time.`,
      isLast ? "No other node is serving. Clients can connect again after you cancel the drain or restart the node." : "The other nodes will take over this node's keys and clients.",
      "A client that resumes gets the stored messages that it has missed.", "You can cancel the drain as long as the node is running."],
    done: () => { changed(); return `${n.name} is draining.`; },
  });
}

async function takeBack(n, changed) {
  const [path, query] = drainPath(n, me.nodes.length === 1);
  await call("DELETE", path, {query});
  toast(`The drain of ${n.name} is cancelled.`);
  changed();
}

const listSlow = connections => connections.length ? h("table", {}, h("tbody", {}, connections.map(c => h("tr", {"data-id": c.id, class: "row"},
  h("td", {class: "cut"}, c.keys.length ? keyLink(c.keys[0]) : "–"), h("td", {class: "muted nowrap w2"}, c.address), h("td", {class: "muted"}, c.node),
  h("td", {class: "num"}, `${bytes(c.queued_bytes)} queued`))))) : empty("No slow clients", "No connection has queued messages.");

function listEnds(closed) {
  const all = Object.entries(closed ?? {}).filter(([, n]) => n > 0).sort(([, a], [, b]) => b - a).slice(0, 6);
  return all.length ? h("ul", {class: "bars"}, all.map(([reason, n]) =>
    h("li", {}, h("span", {}, why(reason)), h("i", {"--part": `${n / all[0][1] * 100}%`}), h("span", {class: "num"}, count(n))))) : empty("No connection has ended", "The reasons for closed connections are listed here.");
}
