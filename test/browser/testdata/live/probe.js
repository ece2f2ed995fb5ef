// The pages of the tests load this script first. It lets a test skip time, measures how long the
// page delays its refreshes, and records the element's requests and warnings.

const probe = (window.probe = { refreshes: 0, renderings: 0, pending: 0, longestDelay: 0, warnings: [], violations: [] });
const real = {
  setTimeout: setTimeout.bind(),
  clearTimeout: clearTimeout.bind(),
  fetch: fetch.bind(),
  now: performance.now.bind(performance),
};

window.$ = (selector) => document.querySelector(selector);
console.warn = (...parts) => {
  probe.warnings.push(parts[1] ?? parts[0]);
  probe.linkedNode = parts[2];
};
addEventListener("securitypolicyviolation", (event) => probe.violations.push(event.violatedDirective));

addEventListener("gopush-before-refresh", () => probe.renderings++);

probe.hide = (isHidden) => {
  Object.defineProperty(document, "hidden", { value: isHidden, configurable: true });
  document.dispatchEvent(new Event("visibilitychange"));
};

// The page's clock
//
// Once the page has loaded, only its timers and the test advance its clock. Responses and morphs
// thus take no time, and the element makes the same pauses on a busy machine as on an idle one.

const timers = new Map();
let pageTime = 0;
let followsRealTime = true;

// Each reading is a little later than the last, because the element orders events by their times.
performance.now = () => (pageTime = Math.max(pageTime + 0.001, followsRealTime ? real.now() : 0));
addEventListener("DOMContentLoaded", () => (followsRealTime = false));

// A stream's watchdog and a token's renewal run only when a test says so. A busy machine would
// trigger the first, and the second would hide a missing refresh.
window.setTimeout = (callback, delay = 0) => {
  const kind = callback.name === "abort" ? "watchdog" : delay > 350_000 ? "renewal" : "usual";
  const at = performance.now() + delay;
  const id = real.setTimeout(() => {
    if (kind !== "usual") return;
    if (probe.pending === 0) advanceClock(at);
    runTimer(id);
  }, delay);
  timers.set(id, { callback, kind, at });
  return id;
};
window.clearTimeout = (id) => timers.delete(id) && real.clearTimeout(id);

const usualTimers = () => [...timers].filter(([, timer]) => timer.kind === "usual");

function runTimer(id) {
  const timer = timers.get(id);
  clearTimeout(id);
  timer?.callback();
}

/** Advances the clock to a time, or to the next timer if that is earlier. */
function advanceClock(end) {
  pageTime = Math.max(pageTime, Math.min(end, ...usualTimers().map(([, { at }]) => at)));
  // Turbo marks the page as busy until it has rendered a visit, for which it needs real time.
  if (otherRequests > 0 || document.querySelector("[aria-busy]")) noteInput();
}

/** Advances the clock as advanceClock does, runs the timers that are due, and lets the page react. */
async function tick(end) {
  advanceClock(end);
  for (const [id, { at }] of usualTimers()) if (at <= pageTime) runTimer(id);
  await yieldToPage();
}

const yieldToPage = () => new Promise((resolve) => real.setTimeout(resolve, 5));

probe.fire = (kind) => [...timers].forEach(([id, timer]) => timer.kind === kind && runTimer(id));

/** Skips time. It waits for each refresh that begins meanwhile, but not for longer than that time. */
async function skipTime(time) {
  const end = performance.now() + time;
  const realEnd = real.now() + time;
  while (pageTime < end) {
    if (probe.pending === 0) await tick(end);
    else if (real.now() < realEnd) await yieldToPage();
    else return;
  }
}

// Firefox never answers a test that waits for a page in the cache for the Back button.
const pageIsLeft = () => new Promise((resolve) => addEventListener("pagehide", () => resolve(), { once: true }));
probe.skip = (time) => Promise.race([skipTime(time), pageIsLeft()]);

/** Skips up to the given time during a refresh, and reports whether the refresh has then ended. */
probe.outlastRefresh = async (time) => {
  const end = performance.now() + time;
  const { refreshes } = probe;
  const hasEnded = () => probe.pending === 0 || probe.refreshes > refreshes;
  while (!hasEnded() && pageTime < end) await tick(end);
  isRetrying = true;
  return hasEnded();
};

// The delay of a refresh
//
// The delay is the time on the page's clock from the last input until the refresh is applied. An
// input is anything for which the page may have had to wait: the test, an event of the node, or the
// response to another request. A slow machine makes inputs late, but makes no delay longer.

let lastInputAt = 0;
let otherRequests = 0;
/** After a failure, the page is meant to pause for longer and longer. */
let isRetrying = false;

const noteInput = () => (lastInputAt = performance.now());

// The delay leaves out the pauses after a failure, so the pause before each request is measured too.
probe.longestPauses = { refresh: 0, subscription: 0 };

function noteRequest(kind) {
  probe.longestPauses[kind] = Math.max(probe.longestPauses[kind], performance.now() - lastInputAt);
}

probe.resetDelay = () => {
  probe.longestDelay = 0;
  probe.longestPauses = { refresh: 0, subscription: 0 };
  noteInput();
};
addEventListener("pageshow", probe.resetDelay);

addEventListener("gopush-refresh", () => {
  if (isRetrying) noteInput();
  isRetrying = false;
  probe.longestDelay = Math.max(probe.longestDelay, performance.now() - lastInputAt);
});

async function awaitInput(promise) {
  otherRequests++;
  try {
    return await promise;
  } finally {
    otherRequests--;
    noteInput();
  }
}

async function fetchRefresh(url, options) {
  noteRequest("refresh");
  probe.refreshes++;
  probe.pending++;
  try {
    const response = await real.fetch(url, options);
    const body = await response.clone().arrayBuffer();
    isRetrying ||= !response.ok;
    // The clock must not advance before the element has the body.
    return Object.assign(response, { arrayBuffer: async () => body });
  } catch (error) {
    isRetrying ||= error.name !== "AbortError";
    throw error;
  } finally {
    probe.pending--;
    if (isRetrying) noteInput();
  }
}

window.fetch = async (url, options) => {
  if (options?.headers?.["Gopush-Refresh"]) return fetchRefresh(url, options);

  if (url instanceof Request) noteRequest("subscription"); // Only the element passes a Request.
  const response = await awaitInput(real.fetch(url, options));
  isRetrying ||= [400, 401, 403].includes(response.status); // The node has refused a token.
  return response;
};

{
  const { text } = Response.prototype;
  Response.prototype.text = function () {
    return awaitInput(text.call(this));
  };

  const { send } = XMLHttpRequest.prototype;
  XMLHttpRequest.prototype.send = function (body) {
    awaitInput(new Promise((resolve) => this.addEventListener("loadend", resolve)));
    send.call(this, body);
  };

  const { read } = ReadableStreamDefaultReader.prototype;
  ReadableStreamDefaultReader.prototype.read = function () {
    return read.call(this).finally(noteInput);
  };
}
