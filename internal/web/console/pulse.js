// Knows whether the node answers, and what all nodes do now. The page never claims that something works without an answer.

import {get, listen, onAnswer, Refusal} from "./api.js";
import {me} from "./state.js";
import {now, setClock} from "./words.js";

// The node sends something every second, and counts as lost after this many checks without an answer. Checks are counted instead of time,
// so that a browser that was suspended or busy reads its waiting answers before it blames the node.
const silence = 4;
let silentChecks = 0;

// pulse is what is known. lost: the node does not answer. heard: when it last did.
// restarts: the nodes that have restarted while this page was open, with the time of each.
export const pulse = {lost: false, heard: now(), latest: null, restarts: new Map()};

const watchers = new Set();

// watch calls f whenever the pulse has changed, until signal ends.
export function watch(f, signal) {
  watchers.add(f);
  signal?.addEventListener("abort", () => watchers.delete(f));
}

const tell = () => { for (const f of [...watchers]) f(pulse); };

function hear() {
  pulse.heard = now();
  silentChecks = 0;
  if (pulse.lost) {
    pulse.lost = false;
    tell();
  }
}

const starts = new Map(); // when each node has started, by its name

// getStatus returns the status report, and notes which nodes there are and which have restarted.
export async function getStatus(signal) {
  const status = await get("/v1/status", {}, signal);
  setClock(status.time);
  me.nodes = status.nodes;
  for (const {name, started} of status.nodes) {
    if (Date.parse(started) > starts.get(name)) pulse.restarts.set(name, Date.parse(started));
    starts.set(name, Date.parse(started));
  }
  return status;
}

const pause = ms => new Promise(done => setTimeout(done, ms));
const visible = () => document.hidden ? new Promise(done => document.addEventListener("visibilitychange", done, {once: true})) : null;
const signedIn = async () => { while (document.body.dataset.signedin !== "yes") await pause(500); };

// beat listens as long as the page is looked at: a tab that was forgotten costs the node nothing.
async function beat() {
  for (;;) {
    await visible();
    await signedIn();
    const looked = new AbortController(), hidden = () => document.hidden && looked.abort();
    document.addEventListener("visibilitychange", hidden);
    let knowsStarts = false; // A restart may have ended the last stream. At first, a new node's status lists no nodes.
    try {
      await listen("/v1/stats/live", {}, looked.signal, ({data}) => {
        pulse.latest = JSON.parse(data);
        setClock(pulse.latest.time);
        hear();
        tell();
        if (!knowsStarts) getStatus().then(({nodes}) => { knowsStarts = nodes.length > 0; }, () => {});
      });
    } catch (error) {
      if (error instanceof Refusal) await poll(); // too many pages have such a stream
    } finally {
      document.removeEventListener("visibilitychange", hidden);
    }
    await pause(1000);
  }
}

async function poll() {
  await pause(1000);
  const status = await getStatus().catch(() => null);
  if (!status) return;
  const sum = name => status.nodes.reduce((total, node) => total + node[name], 0);
  pulse.latest = {time: status.time, connections: sum("connections"), pushes: sum("pushes"), deliveries: sum("deliveries"), problems: status.problems.length};
  tell();
}

// start begins to listen.
export function start() {
  onAnswer(hear);
  document.addEventListener("visibilitychange", hear); // nobody asked while the page was hidden
  beat();
  setInterval(() => {
    const isAsking = !document.hidden && document.body.dataset.signedin === "yes";
    if (!isAsking || ++silentChecks <= silence) return;
    pulse.lost = true;
    tell();
  }, 1000);
}
