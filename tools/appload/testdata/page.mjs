// This script does with the real package what TestPagesSendWhatThePackageSends does with the
// imitation, and prints each request as a line of JSON.
const [folder, url, apiKey, token, key, payload] = process.argv.slice(2);
const { connect } = await import(`${folder}/dist/browser/index.js`);
const { Gopush } = await import(`${folder}/dist/server/index.js`);

const unanswered = new Set();
class RecordingSocket extends WebSocket {
  constructor(...parameters) {
    super(...parameters);
    this.addEventListener("message", ({ data }) => {
      for (const line of data.trim().split("\n")) unanswered.delete(JSON.parse(line).id);
    });
  }

  send(frame) {
    for (const line of frame.trim().split("\n")) {
      const { id, ...command } = JSON.parse(line);
      if (!id) continue; // This is a pong.
      unanswered.add(id);
      console.log(JSON.stringify(command));
    }
    super.send(frame);
  }
}

const { fetch } = globalThis;
globalThis.fetch = (target, init) => {
  console.log(JSON.stringify({ path: new URL(target).pathname, body: init.body }));
  return fetch(target, init);
};

/** Waits for a condition, and then for a silence as long as the package's 200 ms between loads. */
async function settle(isMet = () => true) {
  for (let quiet = 0; quiet < 30; quiet = isMet() && unanswered.size === 0 ? quiet + 1 : 0) {
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

const backend = new Gopush({ url: `${url}/backend`, apiKey });
const centrifuge = { websocket: RecordingSocket, timeout: 60_000 };
const client = connect({ url, token: async () => token, centrifuge });
const inbox = client.inbox(key, { view: "inbox", pageSize: 20 });
const newest = () => inbox.state.messages[0].id;
inbox.watch(() => {});
await settle(() => inbox.state.status === "live");
for (const options of [{}, { replace: "likes" }, { replace: "likes" }]) {
  const { id } = await backend.push(key, JSON.parse(payload), options);
  await settle(() => newest() === id);
}
await inbox.markSeen();
await settle();
await inbox.mark([newest()], "read");
await settle();
await inbox.markRead();
await settle();
process.exit();
