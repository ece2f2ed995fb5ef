// Try it: listen, push, see it arrive, and take the code along.

import {$, choice, copy, drawFoot, exact, h, isUsed, refill, toast} from "./dom.js";
import {call, describeFailure, get, keyPath, listen, parseJSON, Refusal, segment} from "./api.js";
import {clock, commandOf, compareIDs, duration, many, now, oddBlanks, timeOfID} from "./words.js";
import {watch} from "./pulse.js";
import {link, me, node} from "./state.js";
import {listening as listeningCode, pushing as pushingCode, starting as startingCode} from "./samples.js";

// Inbox receives the messages of a key while it listens, and goes on where it stopped.
class Inbox {
  constructor(key, {changed, arrived, skipped, signal}) {
    Object.assign(this, {key, changed, arrived, skipped, signal, state: "off", position: null, stopping: null, lifetime: undefined});
    signal.addEventListener("abort", () => this.stop());
  }

  // describe learns where the new messages of the key begin, and for how many seconds it stores them.
  async describe() {
    const {last, expire} = await get(keyPath(this.key), {}, this.signal);
    this.position ??= last ?? "0";
    this.lifetime = expire;
    this.become(this.state);
  }

  stop() {
    this.stopping?.abort();
    this.stopping = null;
    this.become("off");
  }

  become(state) {
    this.state = state;
    if (!this.signal.aborted) this.changed();
  }

  async start() {
    const stopping = this.stopping = new AbortController();
    this.become("connecting");
    while (!stopping.signal.aborted) {
      try {
        await this.describe();
        const began = now();
        await listen(`/v1/sub/${segment(this.key)}`, {after: this.position}, stopping.signal, event => this.take(event, began), () => this.become("listening"));
        this.reason = "";
      } catch (error) {
        if (stopping.signal.aborted) return;
        this.reason = `Not yet: ${error.message}.`;
        if (error instanceof Refusal && error.status < 500) {
          this.stop();
          toast(`Not listening: ${error.message}`);
          return;
        }
      }
      if (stopping.signal.aborted) return;
      this.become("connecting");
      await new Promise(done => setTimeout(done, 1000)); // the node may be restarting
    }
  }

  take({event, data}, began) {
    const message = parseJSON(data);
    if (event === "gap") return this.skipped();
    if (event === "end" || !message.id) return;
    if (compareIDs(message.id, this.position) > 0) this.position = message.id;
    this.arrived(message, timeOfID(message.id) < began);
  }
}

// describeLifetime says how long a key stores the messages whose pushes do not choose that.
const describeLifetime = seconds => seconds === undefined ? "The key's default" : `Default: ${seconds ? `stored for ${duration(seconds * 1000)}` : "not stored"}`;

const commandFor = key => commandOf("sub", [key || "KEY"]);

// playground returns the parts of the screen.
function playground({signal, key = "demo"}) {
  const pushed = new Map(), early = new Map(); // pushes of this page, and messages that came before the answer to their push; by ID
  const inboxes = new Map(); // by key, so that each goes on where it stopped
  let seen = false, caughtUp = false, inbox, typing;
  let hasMissed = false; // a message is lost since the user last stopped listening
  const list = h("ul", {class: "inbox", "aria-live": "polite", "aria-label": "What arrives"}), goals = h("ol", {class: "goals"}), state = h("span", {class: "state off"});
  const keyInput = h("input", {id: "key", value: key, spellcheck: "false", autocomplete: "off", oninput: () => changeKey(), onkeydown: e => { if (e.key === "Enter" && me.admin && inbox.state === "off") begin(); }});
  const byDefault = h("option", {value: ""});
  const payload = h("textarea", {id: "payload", rows: 3, spellcheck: "false", oninput: () => drawCode()}, '{"text": "Hello"}');
  const expire = h("select", {"aria-label": "How long it is stored", onchange: () => drawCode()}, byDefault, h("option", {value: "3600"}, "Stored for an hour"), h("option", {value: "0"}, "Not stored"));
  const toggle = h("button", {type: "button", disabled: !me.admin, onclick: () => inbox.state === "off" ? begin() : stop()});
  const blanks = h("p", {class: "warn small", role: "status"});
  const chosenKey = () => keyInput.value;

  const draw = () => {
    const off = inbox.state === "off";
    toggle.textContent = off ? "Listen" : "Stop";
    toggle.className = off ? "toggle primary" : "toggle";
    byDefault.textContent = describeLifetime(inbox.lifetime);
    refill(blanks, oddBlanks.test(inbox.key) ? ["Spaces are part of the key: ", h("code", {}, exact(inbox.key))] : null);
    drawCode();
    state.className = `state ${inbox.state === "listening" ? "" : "off"}`;
    state.textContent = {off: "not listening", connecting: "connecting", listening: "listening"}[inbox.state];
    refill(goals, [["Listen to a key", seen || inbox.state === "listening"], ["Push, and see it arrive", seen], ["Stop, push, listen again: nothing is missed", caughtUp]].map(([text, done], i) => h("li", {"data-n": i + 1, class: done ? "done" : ""}, text, done ? h("span", {class: "hidden"}, " (done)") : null)));
    if (!list.querySelector(".new")) refill(list, h("li", {class: "empty"}, !me.admin ? h("p", {}, h("strong", {}, "Your API key is read-only"), "To push and to see payloads, sign in with an API key from the api_keys setting. You can still copy the example code.")
      : off ? h("p", {}, h("strong", {}, "Not listening"), "Stored messages that are pushed now will arrive when you listen again.") : h("p", {}, h("strong", {}, inbox.state === "listening" ? "Listening" : "Connecting"), inbox.state === "connecting" && inbox.reason || "Push a message, and it will appear here.")));
  };

  const times = (push, here) => `${push.stored ? "stored" : "sent"} after ${duration(push.answered - push.began)}, received after ${duration(here - push.began)}`;
  const arrived = (message, old) => {
    list.querySelector(".empty")?.remove();
    seen = true;
    const here = performance.now(), push = pushed.get(message.id), missed = push ? push.missed : old;
    caughtUp ||= missed && !hasMissed;
    const note = h("small", {}, missed ? "pushed while this page was not listening, received now" : push ? times(push, here) : "");
    if (!push) early.set(message.id, {note, here}); // the answer to a push may come after the message itself
    list.prepend(h("li", {class: "new"}, h("span", {class: "text"}, typeof message.msg === "string" ? message.msg : JSON.stringify(message.msg)), h("small", {}, clock(timeOfID(message.id), true)), note));
    while (list.children.length > 100) list.lastChild.remove();
    draw();
  };
  const miss = () => {
    hasMissed = true;
    caughtUp = false;
    draw();
  };
  const skipped = () => {
    list.querySelector(".empty")?.remove();
    const isRepeated = list.firstChild?.classList.contains("gap"); // The notice comes with each subscription, until a message follows.
    if (!isRepeated) list.prepend(h("li", {class: "new gap"}, h("span", {class: "warn"}, "Gap: messages have expired or were deleted before this page received them. A client gets a gap notice here.")));
    miss();
  };
  const stop = () => {
    hasMissed = false;
    inbox.stop();
  };
  const inboxOf = key => inboxes.get(key) ?? inboxes.set(key, new Inbox(key, {changed: draw, arrived, skipped, signal})).get(key);
  const describe = () => { if (inbox.key) inbox.describe().catch(() => {}); }; // A push or a subscription reports the failure.
  const changeKey = () => {
    if (inbox.key === chosenKey()) return;
    stop();
    inbox = inboxOf(chosenKey());
    list.replaceChildren();
    drawFoot(commandFor(chosenKey()));
    draw();
    clearTimeout(typing);
    typing = setTimeout(describe, 250);
  };
  const lacksKey = () => {
    if (inbox.key) return false;
    toast("Enter a key.");
    keyInput.focus();
    return true;
  };
  const begin = () => {
    if (lacksKey()) return;
    if (location.hash.startsWith("#/try")) history.replaceState(null, "", link("try", "", {key: chosenKey()}));
    inbox.start();
  };
  const push = async () => {
    if (lacksKey()) return;
    const target = inbox, missed = inbox.state === "off";
    try {
      if (target.position === null) await target.describe(); // Otherwise it would begin after this message.
      const began = performance.now();
      const {id, stored, subscribers} = await call("POST", `/v1/push/${segment(target.key)}`, {query: {expire: expire.value}, body: payload.value, signal});
      const push = {began, missed, answered: performance.now(), stored}, came = early.get(id);
      pushed.set(id, push);
      if (came) came.note.textContent = times(push, came.here);
      if (missed && !stored) miss();
      if (target.state !== "listening") toast(stored ? "Stored. It arrives when you listen again." : subscribers ? "Sent, and not stored." : "The message was dropped, because it was not stored and no client was listening.");
    } catch (error) {
      if (!signal.aborted) toast(describeFailure(error));
    }
  };
  payload.addEventListener("keydown", e => { if (e.key === "Enter" && (e.ctrlKey || e.metaKey) && !e.repeat && me.admin) push(); });

  const first = codePanel("Add it to your app"), backend = codePanel("Push from your backend"), app = codePanel("Other clients");
  const drawCode = () => {
    const key = inbox.key || "KEY";
    first.draw(startingCode({key}));
    backend.draw(pushingCode({key, payload: payload.value, expire: expire.value, lifetime: inbox.lifetime}));
    app.draw(listeningCode({key}));
  };
  inbox = inboxOf(chosenKey());
  draw();
  if (me.admin && inbox.key) inbox.start();
  else describe();
  return [goals, h("div", {class: "try"},
    h("section", {class: "panel", "aria-label": "Listen and push"}, h("header", {}, h("h2", {}, "Listen and push"), h("span", {class: "end small"}, state)),
      h("div", {class: "field"}, h("label", {for: "key"}, "Key"), h("div", {class: "line"}, keyInput, toggle), blanks),
      h("div", {class: "field"}, h("label", {for: "payload"}, "Message"), payload, h("div", {class: "line"}, expire, h("button", {type: "button", class: "primary act", disabled: !me.admin, onclick: push}, "Push"), h("span", {class: "muted small w2"}, h("kbd", {}, "Ctrl"), " ", h("kbd", {}, "Enter")))),
      list),
    h("div", {class: "stack"}, first.node, backend.node, app.node))];
}

// codePanel shows one of some samples. draw takes them by language.
function codePanel(title) {
  const code = h("pre", {tabindex: 0, "aria-label": title}), languages = h("div", {class: "end"});
  let samples = {}, chosen = "";
  const show = () => code.replaceChildren(...samples[chosen].split("\n").flatMap((line, i) => [i ? "\n" : "", /^\s*(#|\/\/|<!--)/.test(line) ? h("span", {class: "c"}, line) : line]));
  const draw = given => {
    if (JSON.stringify(given) === JSON.stringify(samples)) return; // The user may be selecting the text.
    samples = given;
    if (!chosen) {
      chosen = Object.keys(samples)[0];
      languages.append(choice(`${title}: language`, Object.keys(samples).map(name => [name, name]), chosen, name => { chosen = name; show(); }, "small"));
    }
    show();
  };
  return {draw, node: h("section", {class: "panel", "aria-label": title}, h("header", {}, h("h2", {}, title), languages),
    h("div", {class: "code"}, h("button", {type: "button", class: "quiet", "aria-label": `Copy: ${title}`, onclick: e => copy(code.textContent, e.currentTarget)}, "Copy"), code))};
}

export function tryIt({query, signal}) {
  const key = query.get("key") ?? "demo";
  return {title: "Try it", command: commandFor(key), body: [
    h("div", {class: "verdict"}, h("div", {}, h("h1", {}, "Try it"), h("p", {}, "This page pushes real messages, which all subscribers of the key receive."))), ...playground({signal, key})]};
}

// firstDay is the overview until the first client connects: push something, see it arrive.
export function firstDay({signal, show}) {
  const ready = "Running, and ready for a first message";
  // The announcement has its place from the start. Otherwise it would move the buttons below it, and
  // a click on one of them could be lost.
  const news = h("span", {}, "A client has connected. ");
  const next = h("p", {class: "pending"}, news, h("button", {type: "button", class: "quiet", onclick: () => show({focus: true})}, "See the overview"));
  const where = node.clients ? `Clients connect to ${node.clients.host}, backends to ${node.backends.replace("http://", "")}.` : "";
  const heading = h("h1", {}, ready);
  let isTouched = false; // The overview then does not take this screen's place by itself, because that would lose what the user has typed.
  $("main").addEventListener("focusin", e => { isTouched ||= e.target !== $("main"); }, {signal});
  watch(async ({latest, lost}) => {
    const problems = !lost && latest?.problems;
    refill(heading, lost ? "Not known: the node does not respond" : problems ? `Running, with ${many(problems, "thing")} to look at` : ready);
    if (problems) {
      if (!isTouched && !isUsed($("main"))) return show();
      if (next.classList.contains("pending")) refill(news);
      return next.classList.remove("pending");
    }
    if (!next.classList.contains("pending") || !(latest?.connections > 1)) return;
    // That count includes backends and the spare connections of browsers, so look for subscribers.
    // This page is one of them.
    const found = await get("/v1/connections", {limit: 100}, signal).catch(() => null);
    if (found?.connections.filter(c => c.keys.length).length > 1) next.classList.remove("pending");
  }, signal);
  return {title: "Overview", command: "gopush sub demo", body: [
    h("div", {class: "verdict"}, h("div", {}, heading, h("p", {}, where), next)), ...playground({signal})]};
}
