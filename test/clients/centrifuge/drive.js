// drive has a client of centrifuge-js do what a test asks, and tells the test what happens to it. internal/testkit/centrifuge_sdk.go has both as Go types.

// The client backs off for milliseconds, where users' clients do for seconds. Its timeout includes
// the time that a request waits behind others, so it is longer than a test's wait for one event.
const patient = { timeout: 120_000, minReconnectDelay: 5, maxReconnectDelay: 100 };

export function drive(Centrifuge, protobuf, more, tell) {
  const pack = (text) => (text === undefined ? undefined : protobuf ? new TextEncoder().encode(text) : JSON.parse(text));
  const unpack = (data) => (data === undefined ? "" : protobuf ? new TextDecoder().decode(data) : JSON.stringify(data));
  const positioned = (p) => (p ? { offset: String(p.offset), epoch: p.epoch } : {});
  const info = (i) => i && { user: i.user, client: i.client, connInfo: unpack(i.connInfo), chanInfo: unpack(i.chanInfo) };
  const publication = (p) => ({ data: unpack(p.data), offset: String(p.offset ?? 0), info: info(p.info), tags: p.tags });
  let client;

  // token returns the callback that gives one token after the other, and none at the end.
  const token = (tokens, channel) => tokens && (async () => (tell({ event: "token", channel }), tokens.shift() ?? ""));

  // answer tells how a request ended.
  const answer = (event, promise, result = () => ({})) =>
    promise.then(
      (value) => tell({ event, ...result(value) }),
      (error) => tell({ event, code: error.code, reason: error.message }),
    );

  function connect({ url, transports, emulation = url, token: first, tokens, data, cookie }) {
    const config = { ...patient, ...more, token: first, getToken: token(tokens), data: pack(data) };
    if (cookie) {
      config.websocket = class extends more.websocket {
        constructor(address, protocols) {
          super(address, protocols, { headers: { cookie } });
        }
      };
    }
    if (transports) config.emulationEndpoint = `http://${emulation}/emulation`;
    const endpoint = transports
      ? transports.map((transport) => ({ transport, endpoint: `${transport === "websocket" ? "ws" : "http"}://${url}/connection/${transport}` }))
      : `ws://${url}/connection/websocket`;
    client = new Centrifuge(endpoint, config);
    client.on("connecting", ({ code, reason }) => tell({ event: "connecting", code, reason }));
    client.on("connected", (c) => tell({ event: "connected", reason: c.transport, client: c.client, data: unpack(c.data) }));
    client.on("disconnected", ({ code, reason }) => tell({ event: "disconnected", code, reason }));
    client.on("error", ({ error }) => tell({ event: "error", code: error.code, reason: error.message }));
    client.on("message", (m) => tell({ event: "message", data: unpack(m.data) }));
    tellOf(client); // of the subscriptions that the server makes
    client.connect();
  }

  // tellOf tells what happens to a subscription, or to all of those whose events name their channel.
  function tellOf(source, own) {
    source.on("subscribing", ({ channel = own, code, reason }) => tell({ event: "subscribing", channel, code, reason }));
    source.on("subscribed", ({ channel = own, recovered, wasRecovering, streamPosition, data }) =>
      tell({ event: "subscribed", channel, recovered, was_recovering: wasRecovering, data: unpack(data), ...positioned(streamPosition) }),
    );
    source.on("unsubscribed", ({ channel = own, code, reason }) => tell({ event: "unsubscribed", channel, code, reason }));
    source.on("publication", (p) => tell({ event: "publication", channel: p.channel ?? own, ...publication(p) }));
    for (const event of ["join", "leave"]) source.on(event, (e) => tell({ event, channel: e.channel ?? own, info: info(e.info) }));
  }

  function subscribe({ channel, token: first, tokens, since, data, join_leave: joinLeave, delta, filter: tagsFilter }) {
    const config = { ...patient, minResubscribeDelay: 5, maxResubscribeDelay: 100, token: first, getToken: token(tokens, channel) };
    Object.assign(config, { joinLeave, delta, tagsFilter, data: pack(data) });
    if (since) config.since = { offset: Number(since.offset), epoch: since.epoch };
    const sub = client.newSubscription(channel, config);
    tellOf(sub, channel);
    sub.on("error", ({ error }) => tell({ event: "error", channel, code: error.code, reason: error.message }));
    sub.subscribe();
  }

  const requests = {
    connect,
    subscribe,
    disconnect: () => client.disconnect(),
    reconnect: () => client.connect(),
    unsubscribe: ({ channel }) => client.getSubscription(channel).unsubscribe(),
    resubscribe: ({ channel }) => client.getSubscription(channel).subscribe(),
    publish: ({ channel, data }) => answer("published", client.publish(channel, pack(data))),
    rpc: ({ method, data }) => answer("rpc", client.rpc(method, pack(data)), (r) => ({ data: unpack(r.data) })),
    presence: ({ channel }) =>
      answer("presence", client.presence(channel), (r) => ({
        clients: Object.fromEntries(Object.entries(r.clients).map(([id, i]) => [id, info(i)])),
      })),
    presence_stats: ({ channel }) =>
      answer("presence_stats", client.presenceStats(channel), (r) => ({ num_clients: r.numClients, num_users: r.numUsers })),
    history: ({ channel, limit, since, reverse }) =>
      answer(
        "history",
        client.history(channel, { limit, reverse, since: since && { offset: Number(since.offset), epoch: since.epoch } }),
        (r) => ({ offset: String(r.offset), epoch: r.epoch, publications: r.publications.map(publication) }),
      ),
  };
  return (request) => requests[request.do](request);
}
