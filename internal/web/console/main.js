// The frame around the screens: which is shown, who looks, and whether the node answers.

import {$, drawFoot, empty, h, icons, refill, released, rememberFocus, toast} from "./dom.js";
import {apiKey, describeFailure, findUsersByName, get, isKnownKey, isKnownUser, keep, lacksKey, onRefusal, proxy, Refusal, Unreachable} from "./api.js";
import {capital, duration, isAddress, now, trim, when} from "./words.js";
import {pulse, start, watch} from "./pulse.js";
import {link, me, node} from "./state.js";
import {overview} from "./overview.js";
import {connections, user} from "./connections.js";
import {keys} from "./keys.js";
import {key} from "./key.js";
import {tryIt} from "./try.js";
import {audit} from "./audit.js";

// A screen gets {name, query, signal} from the URL and returns {title, command, body}. When another one is shown, signal ends what it has begun.
// show runs it again. If body is a function, redraw calls it again and updates the page with refill.
const screens = {__proto__: null, "": overview, connections, user, keys, key, try: tryIt, audit};
const menu = [["", "Overview"], ["connections", "Connections"], ["keys", "Keys"], ["try", "Try it"], ["audit", "Audit"]];

function route() {
  const [path, query = ""] = location.hash.replace(/^#\/?/, "").split("?");
  const [screen, ...rest] = path.split("/");
  let name = rest.join("/");
  try { name = decodeURIComponent(name); } catch { /* typed by hand */ }
  return {screen, name, query: new URLSearchParams(query)};
}

let current = new AbortController();
let retryAt = Infinity; // when a screen that could not be shown is tried again, by the browser's clock

export async function show({focus = false} = {}) {
  if (document.body.dataset.signedin !== "yes") return; // The form stays, and the URL's screen follows it.
  current.abort();
  const ended = current = new AbortController();
  const {screen, ...at} = route();
  chosen = screen === "key" ? "keys" : screen === "user" ? "connections" : screen;
  drawMenu();
  $("main").setAttribute("aria-busy", "true");
  let shown, isDrawn = false;
  const redraw = () => { if (isDrawn && !ended.signal.aborted) refill($("main"), shown.body()); };
  try {
    shown = await (screens[screen] ?? nowhere)({...at, signal: ended.signal, show, redraw});
    retryAt = Infinity;
  } catch (error) {
    if (ended.signal.aborted) return;
    const silent = error instanceof Unreachable, fails = error.status >= 500;
    retryAt = silent ? 0 : fails ? Date.now() + 5000 : Infinity;
    if (!(error instanceof Refusal) && !silent) console.error(error);
    shown = {title: "Not shown", command: "gopush top", body: [h("section", {class: "panel"}, empty(silent ? "The node does not respond" : fails ? "The node cannot respond now" : "The node refuses the request",
      silent ? h("p", {}, "This page will load as soon as the node responds.") : h("p", {}, `${capital(error.message)}.`),
      fails ? h("p", {}, h("a", {href: "#/"}, "The overview"), " says what to do. This page will load as soon as the node recovers.") : null))]};
  }
  await released(); // a click is lost if its button is replaced between press and release
  if (ended.signal.aborted) return;
  document.title = `${shown.title} · gopush`;
  const restoreFocus = rememberFocus($("main"));
  $("main").replaceChildren(...(Array.isArray(shown.body) ? shown.body : shown.body()).flat().filter(Boolean));
  isDrawn = true;
  restoreFocus();
  $("main").removeAttribute("aria-busy");
  drawFoot(shown.command);
  if (focus) {
    $("main").focus({preventScroll: true});
    scrollTo(0, 0);
  }
}

const nowhere = () => ({title: "Not found", command: "gopush --help", body: [h("section", {class: "panel"}, empty("There is no such screen", h("a", {href: "#/"}, "Overview")))]});

let chosen = ""; // in the menu

function drawMenu() {
  const problems = pulse.latest?.problems;
  refill($("nav"), menu.map(([path, title]) => h("a", {href: link(path), "aria-current": path === chosen ? "page" : null}, title,
    path === "" && problems ? h("b", {"aria-label": `, ${problems} to look at`}, problems) : null)));
}

// drawLink says since when the node has not answered, and where else to look.
function drawLink() {
  document.body.dataset.stale = pulse.lost;
  $("link").className = pulse.lost ? "down" : "";
  const others = node.isPublic ? [] : me.nodes.filter(n => n.address && n.address !== location.host);
  refill($("link"), !pulse.lost ? [] : [`No response for ${duration(now() - pulse.heard)}. Nothing on this page is newer than ${when(pulse.heard)}. `,
    proxy.wantsSignIn ? "Your session at the proxy has ended. Reload the page to sign in again."
      : others.length ? ["The console of another node may know more: ", others.map((n, i) => [i ? ", " : "", h("a", {href: `${location.protocol}//${n.address}/`}, n.name)]), "."]
      : "Check the node's log and its machine."]);
}

// drawRestarts says which nodes have restarted, until the user dismisses that.
function drawRestarts() {
  const text = [...pulse.restarts].map(([name, started]) => `${name} has restarted at ${when(started)}.`).join(" ");
  if (text === ($("restarts").firstChild?.textContent ?? "")) return;
  const dismiss = () => {
    pulse.restarts.clear();
    drawRestarts();
    $("main").focus({preventScroll: true});
  };
  refill($("restarts"), text ? [h("span", {}, text), h("button", {type: "button", class: "quiet", onclick: dismiss}, "Dismiss")] : []);
}

function drawMe() {
  refill($("me"), me.name ? h("span", {title: "The API key that you signed in with"}, me.name, me.admin ? "" : " · read-only") : null,
    apiKey() ? h("button", {type: "button", class: "quiet", onclick: () => { keep(""); location.reload(); }}, "Sign out") : null,
    h("button", {type: "button", class: "icon", "aria-label": "Switch theme: light, dark or system", title: "Switch theme: light, dark or system", onclick: nextTheme}, icons.theme()));
}

// signIn asks for an API key, and begins with it.
function signIn(problem = "") {
  document.body.dataset.signedin = "no";
  document.title = "Sign in · gopush";
  const key = h("input", {id: "secret", type: "password", autocomplete: "off", required: true, spellcheck: "false"});
  $("main").removeAttribute("aria-busy");
  $("main").replaceChildren(h("form", {class: "panel sign", onsubmit: e => { e.preventDefault(); keep(key.value.trim()); begin(); }},
    h("h1", {}, `gopush at ${location.hostname}`), h("p", {class: "muted"}, "This listener needs an API key."),
    h("label", {for: "secret"}, "API key"), key, problem ? h("p", {class: "bad", role: "alert"}, problem) : null,
    isSecureContext ? null : h("p", {class: "warn"}, "This connection is not encrypted: others on the network can read the API key. Use HTTPS or an SSH tunnel."), h("button", {class: "primary"}, "Sign in"),
    h("p", {class: "muted small"}, "Enter the secret of an API key. This tab remembers it until you close the tab. The API key needs full access, or the permission ",
      h("code", {}, "read"), " for read-only access.")));
  key.focus();
}

async function begin() {
  try {
    const {prefixes, ...rights} = await get("/v1/me");
    if (prefixes) {
      keep("");
      return signIn("This API key is limited to some keys. The console needs an API key without prefixes.");
    }
    me.become(rights);
  } catch (error) {
    const was = apiKey();
    if (lacksKey(error) || was && error.status < 500) {
      keep("");
      // The node's text goes on with advice for programs.
      return signIn(!was ? "" : error.code === "api_key_wrong" ? "No API key of this node has this secret." : `${capital(error.message.split(": ")[0])}.`);
    }
    const willRetry = !(error.status < 500);
    refill($("main"), h("section", {class: "panel"}, empty(willRetry ? "The node cannot respond now" : "The node refuses requests from this page", h("p", {}, `${capital(error.message)}.`),
      willRetry ? h("p", {}, "This page will load as soon as the node responds.") : null)));
    if (willRetry) setTimeout(begin, 2000);
    return;
  }
  if (!me.reads) {
    keep("");
    return signIn("This API key may only push. Use an API key that may read.");
  }
  document.body.dataset.signedin = "yes";
  document.body.dataset.rights = me.admin ? "all" : "read";
  drawMe();
  if (!begin.done) start();
  begin.done = true;
  await show();
}

// --- Light and dark, keyboard, search

const themes = ["", "light", "dark"];
function setTheme(name) {
  document.documentElement.dataset.theme = name;
  localStorage.setItem("gopush-theme", name);
}
function nextTheme() { setTheme(themes[(themes.indexOf(document.documentElement.dataset.theme) + 1) % themes.length]); }

// linkFor returns the link for a search: to a key, to the user with this ID, to the clients at this address, or to the users with this name. The page of a key links to a user with the same ID.
// It fails if the node cannot say what the text is.
async function linkFor(typed) {
  const text = trim(typed), names = [...new Set([typed, text])];
  const links = await Promise.allSettled(names.flatMap(name => [
    isKnownKey(name).then(isKey => isKey && link("key", name)), isKnownUser(name).then(isUser => isUser && link("user", name))]));
  const found = links.find(({value}) => value), failed = links.find(({reason}) => reason);
  if (found) return found.value;
  if (isAddress(text)) return link("connections", "", {address: text});
  const users = await findUsersByName(text);
  if (users.length) return users.length > 1 ? link("connections", "", {name: text}) : link("user", users[0]);
  if (failed) throw failed.reason;
  return link("key", text);
}

$("find").addEventListener("submit", async e => {
  e.preventDefault();
  const typed = $("q").value;
  if (!trim(typed)) return;
  const target = await linkFor(typed).catch(error => toast(`The search has failed: ${error.message}.`));
  if (!target || $("q").value !== typed) return;
  $("q").value = "";
  if (new URL(target, location.href).href === location.href) show({focus: true});
  else location.hash = target;
});

addEventListener("keydown", e => {
  if (e.target.closest?.("input, textarea, select, dialog") || e.ctrlKey || e.metaKey || e.altKey || document.body.dataset.signedin !== "yes") return;
  if (e.key === "/") {
    e.preventDefault();
    $("q").focus();
  }
  const screen = menu[Number(e.key) - 1];
  if (screen) location.hash = link(screen[0]);
});

$("q").addEventListener("keydown", e => { if (e.key === "Escape") e.target.blur(); }); // so that 1 to 5 choose a screen again

onRefusal(() => {
  if (document.body.dataset.signedin !== "yes") return;
  current.abort();
  const had = apiKey();
  keep("");
  $("ask").close();
  signIn(had ? "Your API key has been removed. Sign in with another one." : "");
});

$("skip").addEventListener("click", e => { // The fragment of the URL names the screen, so it must not change.
  e.preventDefault();
  $("main").focus();
});
addEventListener("hashchange", () => {
  $("ask").close();
  show({focus: true});
});
addEventListener("unhandledrejection", e => { // of what a button has begun
  if (!(e.reason instanceof Refusal || e.reason instanceof Unreachable || e.reason?.name === "AbortError")) return;
  e.preventDefault();
  if (e.reason.name !== "AbortError") toast(describeFailure(e.reason));
});
watch(({lost}) => {
  drawLink();
  drawRestarts();
  drawMenu();
  if (lost || Date.now() < retryAt || document.body.dataset.signedin !== "yes") return;
  retryAt = Infinity;
  show();
});
setTheme(localStorage.getItem("gopush-theme") ?? "");
begin();
