// Numbers and times for people. Times are UTC, as in message IDs and most logs.

const whole = new Intl.NumberFormat("en", {maximumFractionDigits: 0});

export const count = n => whole.format(n);
export const many = (n, one, more = one + "s") => `${count(n)} ${n === 1 ? one : more}`;

export const capital = text => text.charAt(0).toUpperCase() + text.slice(1);

// trim removes blanks that come along when text is copied. Keys may have any other character.
export const trim = text => text.replace(/^[ \t]+|[ \t]+$/g, "");

// rate is a number of events a second.
export const rate = n => n > 0 && n < 10 ? String(Number(n.toPrecision(2))) : count(n);
export const millis = n => n === null || n === undefined ? "–" : n < 10 ? n.toFixed(1) : count(n);

// bytes has the units of the settings and of the commands.
export function bytes(n) {
  const units = ["bytes", "KiB", "MiB", "GiB", "TiB"];
  while (n >= 1024 && units.length > 1) {
    n /= 1024;
    units.shift();
  }
  return `${n.toFixed(1).replace(".0", "")} ${units[0]}`;
}

// The node's clock is what counts: its times are compared with it. The browser's may differ.
// Responses take a while, so the quickest one tells the difference best. Only the last few count, because either clock may be set.
let leads = [], guessedLead = 0;
export const setClock = time => { leads = [...leads.slice(-4), Date.parse(time) - Date.now()]; };
export const now = () => Date.now() + (leads.length ? Math.max(...leads) : guessedLead);

// guessClock takes the header Date of a response, which counts until the node has reported its exact time.
export const guessClock = date => { guessedLead = Date.parse(date) - Date.now() || 0; };

// time accepts what the API answers: a date as text. The zero time of Go means that there is none.
export const time = text => text && !text.startsWith("0001") ? Date.parse(text) : null;

export const clock = (ms, withMillis) => new Date(ms).toISOString().slice(11, withMillis ? 23 : 19);
const year = ms => new Date(ms).getUTCFullYear();
const dayOfYear = new Intl.DateTimeFormat("en-GB", {day: "numeric", month: "short", timeZone: "UTC"});
const day = ms => year(ms) === year(now()) ? dayOfYear.format(ms) : `${dayOfYear.format(ms)} ${year(ms)}`;
export const when = (ms, withMillis) => day(ms) === day(now()) ? clock(ms, withMillis) : `${day(ms)}, ${clock(ms).slice(0, 5)}`;
export const since = ms => day(ms) === day(now()) ? `since ${clock(ms).slice(0, 5)}` : `since ${day(ms)}`;

export function duration(ms) {
  const t = Math.round(ms / 1000);
  if (ms < 1000) return `${Math.max(1, Math.round(ms))} ms`;
  if (t < 60) return `${t} s`;
  if (t < 3600) return `${Math.floor(t / 60)} min${t < 600 && t % 60 ? ` ${t % 60} s` : ""}`;
  if (t < 172800) return `${Math.floor(t / 3600)} h${t < 36000 && t % 3600 >= 60 ? ` ${Math.floor(t % 3600 / 60)} min` : ""}`;
  return `${Math.floor(t / 86400)} days`;
}

export const ago = ms => now() - ms < 2000 ? "just now" : `${duration(now() - ms)} ago`;

// An ID of a message begins with its time: 1797964219429-7236.
export const timeOfID = id => id ? Number(id.split("-")[0]) : null;
export function compareIDs(a, b) {
  const [aTime, aNumber] = a.split("-").map(Number), [bTime, bNumber] = b.split("-").map(Number);
  return aTime - bTime || aNumber - bNumber;
}

// oddBlanks matches the blanks of a name that one would not see: all but a single space between two words.
export const oddBlanks = /(^ | $| (?= )|(?<= ) |[^\S ]|[\u200b\u2060])/;

// apart returns a text of users for the middle of a sentence, so that one from right to left does not turn the rest around.
export const apart = text => oddBlanks.test(text) ? `“\u2068${text}\u2069”` : `\u2068${text}\u2069`;

// why says in words why a connection has ended, or was refused. docs/reference/protocol.md explains the reasons.
export const why = reason => reasons[reason] ?? reason.replaceAll("_", " ");

const reasons = {
  peer_closed: "The client closed it", unsubscribed: "The client unsubscribed", heartbeat_timeout: "No heartbeat in time", failed: "The network failed", slow: "Too slow", max_memory: "Memory limit reached",
  token_malformed: "Token malformed", token_no_key: "Unknown signing key", token_signature: "Wrong signature", token_audience: "Wrong audience",
  token_issuer: "Wrong issuer", token_too_early: "Token not valid yet", token_wrong_kind: "Wrong kind of token", token_other_key: "Token of another key",
  token_other_user: "Token of another user", token_no_user: "Token without a user", token_withdrawn: "Signing key withdrawn", key_set_unavailable: "Signing keys not available",
  token_refused: "Token expired or refused", token_missing: "No token sent", token_expired: "Token expired", not_allowed: "Not allowed by rules", key_unknown: "The key has no tokens", auth_failed: "Token check failed", resume_failed: "Store read failed", missed_message: "Had to resume", kicked: "Closed on request", draining: "The node was stopped, drained or replaced",
  namespace_refused: "Not allowed by the namespace", user_revoked: "The user's tokens were revoked", backend_refused: "Refused by the backend", backend_failed: "The backend's hook failed", disconnected: "Disconnected by the backend",
  other_owner: "The key of another user", other_key_refused: "Another key of the request was refused",
  shutdown: "The node stopped", killed: "The node was killed", busy: "The node was busy", bad_command: "Invalid request", first_packet_timeout: "No request in time", tls_handshake_failed: "TLS failed",
  origin_refused: "Web page not allowed", max_connections: "Too many connections", max_connections_per_address: "Too many connections from one address", max_connections_per_user: "Too many connections of one user", max_subscribers_per_key: "Too many subscribers of one key", lingered: "Last data not read in time",
};

// protocols are the words of the API for what connections speak.
export const protocols = {tcp: "TCP", websocket: "WebSocket", centrifuge: "Centrifuge", pusher: "Pusher", redis: "Redis", stream: "HTTP stream", live: "Live page", http: "HTTP"};
export const speaks = c => protocols[c] ?? (c || "–");

// without says which nodes a response lacks.
export const without = missing => `without ${missing.join(", ")}, which did not respond`;

// isAddress tells an IP address, with a port or a network's bits if there are some, from a key.
export function isAddress(text) {
  const v4 = /^(\d{1,3}(?:\.\d{1,3}){3})(?::\d+|\/\d+)?$/.exec(text), v6 = /^\[?([0-9a-f:.]+)(?:%\w+)?(?:\]:\d+|\]|\/\d+)?$/i.exec(text);
  return Boolean(v4 ? URL.canParse(`http://${v4[1]}`) : v6 && URL.canParse(`http://[${v6[1]}]`));
}

// quoted returns text as one word of a shell.
export const quoted = text => /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;

// commandOf returns a command of gopush without its empty operands and flags. An operand that looks like a flag must follow "--".
export function commandOf(name, operands, flags = {}) {
  const words = operands.filter(Boolean).map(quoted);
  const options = Object.entries(flags).filter(([, value]) => value).map(([flag, value]) => value === true ? `--${flag}` : `--${flag}${value.startsWith("-") ? "=" : " "}${quoted(value)}`);
  return ["gopush", name, ...operands.some(text => text?.startsWith("-")) ? [...options, "--", ...words] : [...words, ...options]].join(" ");
}
