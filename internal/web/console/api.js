// Sends all requests, only to the node that the page comes from.

import {guessClock, time} from "./words.js";
import {learnNames, usersNamed} from "./names.js";
import {base} from "./state.js";

// Refusal is an answer that says why not. code is one of docs/reference/http.md, "Errors".
export class Refusal extends Error {
  constructor(status, {code, message}) {
    super(message);
    Object.assign(this, {status, code});
  }
}

// lacksKey reports whether an error of the node says that the API key is missing or wrong.
export const lacksKey = error => error?.code === "api_key_missing" || error?.code === "api_key_wrong";

// Unreachable says that the node has not answered at all.
export class Unreachable extends Error {}

// describeFailure says what became of an action that has failed with error.
export const describeFailure = error => `${error.mayBeDone ? "Not known whether it was done" : "Not done"}: ${error.message}.`;

// parseJSON is like JSON.parse, but JSON.stringify gets back the digits of numbers that JavaScript would change, such as large IDs.
export const parseJSON = text => JSON.parse(text, (_, value, context) =>
  value && typeof value === "number" && context && context.source !== String(value) ? JSON.rawJSON(context.source) : value);

// The API key stays in this tab: it is no cookie, so no other page can use it.
const stored = `gopush-api-key ${base}`; // a host may have the consoles of several clusters
export const apiKey = () => sessionStorage.getItem(stored);
export const keep = secret => secret ? sessionStorage.setItem(stored, secret) : sessionStorage.removeItem(stored);

// heard is called whenever the node itself answers, with whatever status.
let heard = () => {};
export const onAnswer = f => { heard = f; };

// refused is called whenever the node answers that the API key is none.
let refused = () => {};
export const onRefusal = f => { refused = f; };

// proxy.wantsSignIn is true if a proxy has answered the last request by asking the user to sign in.
export const proxy = {wantsSignIn: false};

const lists = ["problems", "nodes", "needs", "missing", "connections", "keys", "groups", "messages", "events", "entries", "clients"];

const patience = 10_000; // ms that an answer may take

// toUnreachable returns the error for a request that has ended without a whole response, unless the page has cancelled it.
const toUnreachable = (error, signal) => signal?.aborted && signal.reason?.name !== "TimeoutError" ? error : new Unreachable("the node does not respond", {cause: error});

const readText = (answer, signal) => answer.text().catch(error => { throw toUnreachable(error, signal); });

async function send(method, path, {query, body, signal, headers} = {}) {
  const given = Object.entries(query ?? {}).filter(([, value]) => value !== "" && value !== undefined && value !== null && value !== false);
  const secret = String.fromCharCode(...new TextEncoder().encode(apiKey() ?? "")); // fetch takes a header as bytes
  let answer;
  try {
    // A proxy in front of the node may need its cookies and the header Authorization.
    answer = await fetch(base + path + (given.length ? "?" + new URLSearchParams(given) : ""),
      {method, body, signal, headers: {...headers, "Gopush-Console": "1", ...(secret ? {"X-API-Key": secret} : {})}, credentials: "same-origin", redirect: "manual", cache: "no-store"});
  } catch (error) {
    throw toUnreachable(error, signal);
  }
  if (answer.ok) {
    proxy.wantsSignIn = false;
    guessClock(answer.headers.get("Date"));
    heard();
    return answer;
  }
  const text = await readText(answer, signal);
  let problem;
  try { problem = JSON.parse(text).error; } catch { /* not of gopush: a proxy on the way */ }
  if (typeof problem?.code !== "string") problem = undefined;
  proxy.wantsSignIn = !problem && (answer.type === "opaqueredirect" || answer.status === 401);
  if (proxy.wantsSignIn) throw new Unreachable("your session at the proxy has ended; reload the page to sign in again");
  if (!problem && answer.status >= 502) throw new Unreachable(`the node does not respond; the proxy reports ${answer.status}`);
  if (problem) heard();
  if (lacksKey(problem)) refused();
  if (problem?.code === "unavailable") problem.message = `messages cannot be read or stored: ${problem.message.replace(/^.*store unavailable: /s, "").replace(/; (nothing was stored, )?try again later$/, "")}`;
  throw new Refusal(answer.status, problem ?? {code: "", message: `${answer.status} ${text.slice(0, 200)}`});
}

// mayBeDone reports whether a request may have changed something, although it has failed with error.
function mayBeDone(method, path, error) {
  const isUnstoredPush = path.startsWith("/v1/push/") && error.code === "unavailable";
  return method !== "GET" && !(error.status < 500) && !proxy.wantsSignIn && !isUnstoredPush;
}

// call returns the JSON that the node answers.
export async function call(method, path, options = {}) {
  const late = AbortSignal.timeout(patience);
  const signal = options.signal ? AbortSignal.any([options.signal, late]) : late;
  let value;
  try {
    value = parseJSON(await readText(await send(method, path, {...options, signal}), signal));
  } catch (error) {
    throw Object.assign(error, {mayBeDone: mayBeDone(method, path, error)});
  }
  for (const name of lists) if (value[name] === null) value[name] = []; // as Go writes an empty list
  // The port 0 stands for a port that the client's proxy has not reported. In the data of
  // the charts, "connections" is a series of numbers with nulls.
  for (const rows of [value.connections, value.entries].filter(Array.isArray)) {
    for (const row of rows) if (row?.address) row.address = row.address.replace(/^\[?(.*?)]?:0$/, "$1");
  }
  learnNames(value);
  return value;
}

export const get = (path, query, signal) => call("GET", path, {query, signal});

// maybe turns the failure of a request into the answer {error}.
export const maybe = request => request.catch(error => ({error}));

// segment returns a key or a user's ID as a part of a path. Browsers cannot send "." and "..", so a name that has only dots
// gets two more, which the node removes.
export const segment = name => /^\.+$/.test(name) ? `${name}..` : encodeURIComponent(name);

// keyPath returns the path of a key, whatever characters it has.
export const keyPath = (key, more = "") => `/v1/keys/${segment(key)}${more}`;

// userPath returns the path of a user, whatever characters the user's ID has.
export const userPath = (user, more = "") => `/v1/users/${segment(user)}${more}`;

// lookUp is like get for a name that the user has typed. If the node refuses the name, nothing has that name.
const lookUp = (path, query, signal) => get(path, query, signal).catch(error => error.status < 500 ? {} : Promise.reject(error));

// isKnownKey reports whether a key has had a stored message, or has subscribers.
export const isKnownKey = key => lookUp(keyPath(key)).then(info => Boolean(info.last || info.subscribers));

// isKnownUser reports whether a user with this ID has been online, or has a key or a phone. It fails only if that remains unknown.
export async function isKnownUser(user, signal) {
  const ask = (path, query) => lookUp(userPath(user, path), query, signal);
  const answers = await Promise.allSettled([ask("", {}), ask("/keys", {limit: 1}), ask("/phones", {})]);
  const [state, {keys}, {phones}] = answers.map(({value = {}}) => value), failed = answers.find(({reason}) => reason);
  const isKnown = Boolean(state.online || time(state.last_seen) || keys?.length || phones?.length);
  if (!isKnown && failed) throw failed.reason;
  return isKnown;
}

// findUsersByName returns the IDs of the users whose names match text.
export const findUsersByName = text => lookUp("/v1/connections", {name: text, limit: 100}).then(() => usersNamed(text));

// listen calls each({event, id, data}) for each Server-Sent Event of path until the stream ends. EventSource cannot send the API key.
// https://html.spec.whatwg.org/multipage/server-sent-events.html#event-stream-interpretation
export async function listen(path, query, signal, each, opened = () => {}) {
  const answer = await send("GET", path, {query, signal, headers: {Accept: "text/event-stream"}});
  opened();
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "", event = {};
  for (;;) {
    const {done, value} = await reader.read();
    if (done) return;
    heard();
    const lines = (rest + value).split("\n");
    rest = lines.pop();
    for (const line of lines.map(l => l.replace(/\r$/, ""))) {
      if (line === "") {
        if (event.data !== undefined) each(event);
        event = {};
        continue;
      }
      const [, name, text] = /^([^:]*):? ?(.*)$/s.exec(line);
      event[name] = name === "data" && event.data !== undefined ? `${event.data}\n${text}` : text;
    }
  }
}
