// The guide of version 0.10.0 told users to paste this script, so it has to keep working.

/* global Turbo */

// Replaces the elements that have the same IDs as those in html, and appends the new ones.
function show(html) {
  if (html.trimStart().startsWith("<turbo-stream")) {
    return customElements.whenDefined("turbo-stream").then(() => Turbo.renderStreamMessage(html));
  }
  const template = document.createElement("template");
  template.innerHTML = html;
  for (const element of [...template.content.children]) {
    const old = document.getElementById(element.id);
    if (old) old.replaceWith(element);
    else document.getElementById(element.dataset.appendTo)?.append(element);
    if (element.isConnected) window.htmx?.process(element);
  }
}

// The node sends an event every 25 seconds, so a longer silence means that the connection is dead.
const maxSilence = 45_000;

class LiveUpdates extends HTMLElement {
  async connectedCallback() {
    this.id = `live-${Math.random()}`; // Morphing then replaces this element, so it starts again.
    this.position = this.getAttribute("after");
    this.failures = 0;
    this.controller = new AbortController();
    const { signal } = this.controller;
    while (!signal.aborted) {
      await this.listen(signal).catch(console.warn);
      if (++this.failures > 3) this.hidden = false;
      const seconds = Math.min(2 ** this.failures, 30) * Math.random();
      await new Promise((resolve) => setTimeout(resolve, 1000 * seconds));
    }
  }

  disconnectedCallback() {
    this.controller.abort();
  }

  // Fetches a token, and shows messages until the token expires or the connection breaks.
  async listen(signal) {
    const keys = this.getAttribute("keys");
    const tokenURL = `/live-token?keys=${encodeURIComponent(keys)}`;
    const response = await fetch(tokenURL, { signal: AbortSignal.timeout(maxSilence) });
    if (!response.ok) throw new Error(`/live-token has the status ${response.status}`);
    const { token } = await response.json();
    if (signal.aborted) return;

    const query = new URLSearchParams({ bare: 1, token, lastEventId: this.position });
    for (const key of keys.split(" ")) query.append("key", key);
    const source = new EventSource(`${this.getAttribute("url")}/v1/sub?${query}`);
    const start = Date.now();
    await new Promise((resolve) => {
      let timer = setTimeout(resolve, maxSilence);
      const onEvent = ({ type, data, lastEventId }) => {
        if (type === "message") show(data);
        this.position = lastEventId;
        this.hidden = true;
        // A node that refuses the page for now also sends an event, but then ends the connection.
        if (Date.now() - start > 5000) this.failures = 0;
        clearTimeout(timer);
        timer = setTimeout(resolve, maxSilence);
      };
      source.addEventListener("message", onEvent);
      source.addEventListener("position", onEvent);
      source.addEventListener("gap", () => this.reloadOnce());
      source.addEventListener("end", resolve);
      source.onerror = signal.onabort = resolve;
    });
    source.close();
  }

  // The node no longer has the missed messages. If a reload has not helped, the user is told.
  reloadOnce() {
    this.controller.abort();
    this.hidden = false;
    if (Date.now() - sessionStorage.liveReloadedAt < 60_000) return;
    sessionStorage.liveReloadedAt = Date.now();
    location.reload();
  }
}

customElements.define("live-updates", LiveUpdates);
