// Scenarios for pusher-js and Laravel Echo, which run in Node.js and in browsers. A scenario throws
// an error if it fails. Its clients are spread over the nodes, which may all be the same one.
// App 1 has client events, counts and webhooks. App 2 keeps events for clients that reconnect.

// run runs the named scenario. The settings are the classes Pusher and Echo, the URL of backend.js,
// and the public ports of three nodes.
export async function run(name, settings) {
  const app = new App(settings);
  try {
    await scenarios[name](app);
  } finally {
    for (const client of app.clients) client.disconnect();
  }
}

function expect(what, got, want) {
  [got, want] = [JSON.stringify(got), JSON.stringify(want)];
  if (got !== want) throw new Error(`${what}: got ${got}, want ${want}`);
}

// until waits until the function "get" returns the wanted value.
async function until(what, get, want = true) {
  let got = await get();
  for (const end = Date.now() + 100_000; Date.now() < end && JSON.stringify(got) !== JSON.stringify(want); got = await get()) {
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  expect(what, got, want);
}

// record returns a list that gets the data of each event with the given name.
function record(emitter, event, pick = (data) => data) {
  const list = [];
  emitter.bind(event, (...args) => list.push(pick(...args)));
  return list;
}

async function subscribe(client, name) {
  const channel = client.subscribe(name);
  await until(`subscribed to ${name}`, () => channel.subscribed);
  return channel;
}

class App {
  id = "1";
  clients = [];

  constructor(settings) { Object.assign(this, settings); }

  async ask(action, input = {}) {
    const response = await fetch(`${this.backend}/${action}`, { method: "POST", body: JSON.stringify(input) });
    if (!response.ok) throw new Error(`${action} ${JSON.stringify(input)}: ${await response.text()}`);
    return response.json();
  }

  // call calls a method of the backend's library.
  call(method, ...args) { return this.ask("call", { app: this.id, port: this.ports[0], method, args }); }

  // options returns the options of a client that connects only to the given port.
  options(port, user, more) {
    const authorize = (method, args) => ({
      customHandler: (request, done) => this.call(method, request.socketId, ...args(request)).then((answer) => done(null, answer), done),
    });
    const member = (name) => name.startsWith("presence-") ? [{ user_id: user.id, user_info: user.user_info }] : [];
    return {
      cluster: "none", wsHost: "127.0.0.1", wsPort: port, wssPort: port, forceTLS: false, enabledTransports: ["ws"], enableStats: false,
      // The backend signs the channel "private-forbidden" with the wrong name.
      channelAuthorization: authorize("authorizeChannel", ({ channelName }) => [channelName.replace("forbidden", "other"), ...member(channelName)]),
      userAuthentication: authorize("authenticateUser", () => [user]),
      ...more,
    };
  }

  connect(port, user, more) {
    const client = new this.Pusher(`key-${this.id}`, this.options(port, user, more));
    this.clients.push(client);
    return client;
  }

  connectEcho(port, user, more) {
    const echo = new this.Echo({
      broadcaster: "reverb", key: `key-${this.id}`, Pusher: this.Pusher, withoutInterceptors: true, ...this.options(port, user, more),
    });
    this.clients.push(echo);
    return echo;
  }

  // webhooks waits until the backend has got exactly the given webhooks of a channel, in any order.
  webhooks(channel, want) {
    const describe = (e) => [e.name, e.user_id, e.event].filter(Boolean).join(" ");
    const get = async () => (await this.ask("webhooks")).filter((e) => e.channel === channel && e.name !== "subscription_count");
    return until(`webhooks of ${channel}`, async () => (await get()).map(describe).sort(), want.toSorted());
  }
}

// resumeFromID is the snippet of the manual.
function resumeFromID(pusher) {
  const ids = {}, sockets = [];
  pusher.connection.bind("state_change", ({ current }) => {
    if (current !== "connected") return;
    for (const name in ids) if (name[0] !== "#" && !pusher.channel(name)) delete ids[name];
    pusher.send_event("gopush:resume", { ids, sockets: sockets.slice(-10) });
    sockets.push(pusher.connection.socket_id);
    pusher.connection.connection.transport.bind("message", (message) => {
      const { channel, id } = JSON.parse(message.data);
      if (id) ids[channel] = id;
    });
  });
}

// Reader is a client of app 2 behind a proxy. It resumes with wsPath, or with the snippet and Echo.
class Reader {
  static async open(app, channel, usesSnippet) {
    const r = new Reader();
    r.port = await app.ask("proxy", { target: app.ports[2] });
    r.usesSnippet = usesSnippet;
    if (usesSnippet) {
      r.client = app.connectEcho(r.port).connector.pusher;
      resumeFromID(r.client);
    } else {
      r.client = app.connect(r.port, null, { wsPath: `/s/${Date.now()}-${crypto.randomUUID()}` });
    }
    const subscription = await subscribe(r.client, channel);
    [r.got, r.gaps] = [record(subscription, "n", (data) => data.n), record(subscription, "pusher:gap")];
    return r;
  }

  // check waits for the last of the wanted events, and checks the others. The events in "unknown"
  // may have been sent or not. Without the snippet, events may be repeated.
  async check(want, unknown = []) {
    const what = this.usesSnippet ? "events with the snippet" : "events with wsPath";
    await until(`last of the ${what}`, () => this.got.at(-1), want.at(-1));
    const got = this.usesSnippet ? this.got : [...new Set(this.got)];
    expect(what, got.filter((n) => !unknown.includes(n)), want);
    expect(`gaps in the ${what}`, this.gaps, []);
  }
}

const scenarios = {
  async channels(app) {
    const [a, b] = [app.connect(app.ports[1]), app.connect(app.ports[2])];
    for (const name of ["news", "private-orders;a=1", "private-encrypted-secrets"]) {
      const [ofA, ofB] = [record(await subscribe(a, name), "e"), record(await subscribe(b, name), "e")];
      await app.call("trigger", name, "e", { n: 1, text: "é\"\\\n😀" }, { socket_id: a.connection.socket_id });
      await app.call("triggerBatch", [{ channel: name, name: "e", data: { n: 2 } }]);
      await until(`events of ${name}`, () => ofB, [{ n: 1, text: "é\"\\\n😀" }, { n: 2 }]);
      await until(`events of ${name} for the excluded client`, () => ofA, [{ n: 2 }]);
    }
    const errors = record(a.subscribe("private-forbidden"), "pusher:subscription_error", (error) => error.status);
    await until("errors of a wrong signature", () => errors, [401]);
    expect("info", await app.call("trigger", "news", "e", "x", { info: "subscription_count" }), { channels: { news: { subscription_count: 2 } } });
    const found = await app.call("get", { path: "/channels", params: { filter_by_prefix: "private-orders;" } });
    expect("occupied channels", found, { channels: { "private-orders;a=1": {} } });
  },

  async cache(app) {
    const misses = record(app.connect(app.ports[1]).subscribe("cache-price"), "pusher:cache_miss", () => "miss");
    await until("cache misses", () => misses, ["miss"]);
    for (const price of [1, 2]) await app.call("trigger", "cache-price", "price", { price });
    const prices = record(app.connect(app.ports[2]).subscribe("cache-price"), "price");
    await until("cached events", () => prices, [{ price: 2 }]);
    await app.webhooks("cache-price", ["cache_miss", "channel_occupied"]);
  },

  async presence(app) {
    const name = "presence-room", ann = { id: 7, user_info: { name: "Ann" } }, bob = { id: "8", user_info: { name: "Bob" } };
    const first = await subscribe(app.connect(app.ports[0], ann), name);
    const [added, removed] = [record(first, "pusher:member_added"), record(first, "pusher:member_removed", (m) => m.id)];
    const tabs = [app.connect(app.ports[1], bob), app.connect(app.ports[2], bob)];
    for (const tab of tabs) {
      const { members } = await subscribe(tab, name);
      expect("members", [members.count, members.get("7")?.info, members.me.id], [2, ann.user_info, "8"]);
    }
    const { users } = await app.call("get", { path: `/channels/${name}/users` });
    expect("users", users.map((user) => user.id).sort(), ["7", "8"]);

    const typing = (channel) => record(channel, "client-typing", (data, metadata) => [data, metadata.user_id]);
    const [heard, echoed] = [typing(first), typing(tabs[1].channel(name))];
    tabs[0].disconnect();
    await until("subscribers", async () => (await app.call("get", { path: `/channels/${name}`, params: { info: "subscription_count" } })).subscription_count, 2);
    tabs[1].channel(name).trigger("client-typing", { key: "b" });
    await until("client events", () => heard, [[{ key: "b" }, "8"]]);
    expect("leaves while a tab is open", removed, []);
    first.trigger("client-typing", { key: "a" });
    await until("client events of the first sender", () => echoed, [[{ key: "a" }, "7"]]);
    tabs[1].unsubscribe(name);
    await until("leaves", () => removed, ["8"]);
    expect("joins", added, [{ id: "8", info: bob.user_info }]);
    first.pusher.disconnect();
    await app.webhooks(name, ["channel_occupied", "channel_vacated", "member_added 7", "member_added 8", "member_removed 7", "member_removed 8",
      "client_event 7 client-typing", "client_event 8 client-typing"]);
  },

  async counts(app) {
    const counts = record(app.connect(app.ports[0]).subscribe("viewers"), "pusher:subscription_count", (data) => data.subscription_count);
    await until("counts", () => counts, [1]);
    const other = app.connect(app.ports[1]);
    const ofOther = record(other.subscribe("viewers"), "pusher:subscription_count", (data) => data.subscription_count);
    await until("counts of both", () => [counts, ofOther], [[1, 2], [2]]);
    other.disconnect();
    await until("counts", () => counts, [1, 2, 1]);
  },

  async users(app) {
    const watcher = app.connect(app.ports[1], { id: "w", watchlist: ["u"] }), states = [];
    for (const state of ["online", "offline"]) watcher.user.watchlist.bind(state, (event) => states.push(`${event.user_ids} ${state}`));
    watcher.signin();
    await until("states", () => states, ["u offline"]);
    const user = app.connect(app.ports[2], { id: "u" }), notes = record(user.user, "note");
    user.signin();
    await until("states", () => states, ["u offline", "u online"]);
    await until("subscribed to the user's channel", () => user.user.serverToUserChannel?.subscribed);
    await app.call("sendToUser", "u", "note", { n: 1 });
    await until("messages to the user", () => notes, [{ n: 1 }]);
    await app.call("terminateUserConnections", "u");
    await until("state of the terminated client", () => user.connection.state, "disconnected");
    await until("states", () => states, ["u offline", "u online", "u offline"]);
  },

  async echo(app) {
    const [a, b] = [1, 2].map((id) => app.connectEcho(app.ports[id], { id, user_info: { name: `user ${id}` } }));
    const log = [], note = (what) => (data) => log.push([what, data]), next = (...want) => until("Echo's callbacks", () => log[0], want).then(() => log.shift());
    a.join("chat").here(note("here")).joining(note("joining")).leaving(note("leaving"))
      .listen("MessageSent", note("sent")).listenForWhisper("typing", note("whisper"));
    await next("here", [{ name: "user 1" }]);
    const ofB = b.join("chat");
    await next("joining", { name: "user 2" });
    await until("subscribed", () => ofB.subscription.subscribed);
    ofB.whisper("typing", { on: true });
    await next("whisper", { on: true });
    await app.call("trigger", "presence-chat", "App\\Events\\MessageSent", { n: 1 }, { socket_id: a.socketId() });
    await app.call("trigger", "presence-chat", "App\\Events\\MessageSent", { n: 2 }, { socket_id: b.socketId() });
    await next("sent", { n: 2 });
    b.leave("chat");
    await next("leaving", { name: "user 2" });
    a.private("forbidden").error((error) => log.push(["error", error.status]));
    await next("error", 401);
  },

  async resume(app) {
    app.id = "2";
    const name = "private-resume", want = [];
    await app.call("trigger", name, "n", { n: "before the first subscription" });
    const readers = await Promise.all([false, true].map((usesSnippet) => Reader.open(app, name, usesSnippet)));
    const send = () => app.call("trigger", name, "n", { n: want.push(want.length + 1) });
    const authors = readers.map((r) => record(r.client.channel(name), "own", (data) => data.author));
    for (const target of app.ports) {
      for (const r of readers) await app.ask("lose", { port: r.port });
      await send();
      for (const [author, r] of readers.entries()) await app.call("trigger", name, "own", { author }, { socket_id: r.client.connection.socket_id });
      for (const r of readers) await app.ask("route", { port: r.port, target }).then(() => app.ask("cut", { port: r.port }));
      await send();
      for (const r of readers) await r.check(want);
      await send();
      for (const r of readers) await r.check(want);
    }
    expect("authors of the replayed events", authors.map((list) => [...new Set(list)]), [[1], [0]]);
  },

  // The last node is killed while events are sent. Its readers reconnect to another node.
  async crash(app) {
    const watcher = app.connect(app.ports[0], { id: "stays", watchlist: ["dies"] }), offline = record(watcher.user.watchlist, "offline");
    const lost = app.connect(app.ports[2], { id: "dies" }), twice = [1, 2].map((i) => app.connect(app.ports[i], { id: "twice" }));
    lost.signin();
    for (const client of [lost, ...twice]) await subscribe(client, "presence-crash");
    await until("signed in", () => lost.user.user_data?.id, "dies");
    const room = await subscribe(watcher, "presence-crash"), removed = record(room, "pusher:member_removed", (m) => m.id);
    const online = record(watcher.user.watchlist, "online");
    watcher.signin();
    await until("online users", () => online.length, 1);

    app.id = "2";
    const readers = await Promise.all([false, true].map((usesSnippet) => Reader.open(app, "private-crash", usesSnippet)));
    for (const r of readers) await app.ask("route", { port: r.port, target: app.ports[1] });
    const want = [], unknown = [];
    const send = (n) => app.call("trigger", "private-crash", "n", { n }).then(() => want.push(n), () => unknown.push(n));
    let n = 0;
    while (n < 5) await send(++n);
    await app.ask("kill");
    await until("the dead node's members have left", () => send(++n).then(() => removed.length > 0 && want.at(-1) === n));
    for (const r of readers) await r.check(want, unknown);
    await until("offline users", () => offline.map((event) => event.user_ids), [["dies"]]);
    expect("leaves and members", [removed, room.members.count], [["dies"], 2]);
    await app.webhooks("presence-crash", ["channel_occupied", "member_added dies", "member_added stays", "member_added twice", "member_removed dies"]);
  },
};
