// What all screens know.

// base is the URL of the admin listener as the browser sees it, with the path prefix of a proxy and without a final slash.
export const base = location.origin + location.pathname.replace(/\/[^/]*$/, "");

// link returns the URL of a screen: link("key", "user-42", {id}).
export function link(screen, name, query) {
  const given = Object.entries(query ?? {}).filter(([, value]) => value);
  return `#/${screen}${name ? "/" + encodeURIComponent(name) : ""}${given.length ? "?" + new URLSearchParams(given) : ""}`;
}

// onHere returns a command with the address of this node, unless the command finds it by itself.
export function onHere(command) {
  const add = flag => command.includes(" -- ") ? command.replace(/^gopush \w+/, name => `${name} ${flag}`) : `${command} ${flag}`; // No flag may follow "--".
  if (command.startsWith("gopush sub ")) {
    if (node.isPublic) return add(`--addr ${node.subscriberSocket}`);
    const url = node.clients;
    return !url || url.host === "127.0.0.1:6969" ? command : add(`--addr ${url.protocol === "https:" ? "tls://" : ""}${url.hostname}:${url.port || (url.protocol === "https:" ? 443 : 80)}`);
  }
  if (node.isPublic && /^gopush (push|token) /.test(command)) return add(`--admin ${node.backends}`);
  return base === "http://127.0.0.1:6970" ? command : add(`--admin ${base === `http://${location.host}` ? location.host : base}`);
}

// me is the user's API key, and what it may do.
export const me = {
  name: "", reads: false, admin: false,
  nodes: [], // of the last GET /v1/status
  become({name = "", rights}) { Object.assign(this, {name, reads: rights.includes("read") || rights.includes("admin"), admin: rights.includes("admin")}); },
};

// node is what clients need to know: where they connect, and whether they need a token. The node writes it into the page.
export const node = {
  get clients() {
    const {clients} = document.documentElement.dataset;
    if (!clients) return null;
    const url = new URL(clients, location.href);
    if (url.hostname === "0.0.0.0" || url.hostname === "[::]") url.hostname = location.hostname;
    return url;
  },
  // isPublic reports whether a public listener serves this page. Its proxy may forward nothing but HTTP and WebSockets.
  get isPublic() { return Boolean(document.documentElement.dataset.backends); },
  get backends() { return this.isPublic ? new URL(document.documentElement.dataset.backends, location.href).href.replace(/\/$/, "") : base; },
  get subscriberSocket() { return new URL("sub", this.clients).href.replace(/^http/, "ws"); },
  get needsToken() { return document.documentElement.dataset.auth === "token"; },
};
