// Receives the messages of a key with fetch, which sends the token in a header. See docs/start/clients.md.

async function subscribe({
  url, key, token, last = "0", onMessage,
  onGap = () => console.warn("missed messages have expired: load the current state from your backend"),
  onRefused = (reason) => console.error("the subscription has ended:", reason),
}) {
  let reportedGap; // The node repeats a gap notice at each reconnect, until a message follows.
  for (;;) {
    let pause = 1000 + 4000 * Math.random();
    const dead = new AbortController();
    let timer = setTimeout(() => dead.abort(), 60_000);
    try {
      const response = await fetch(`${url}/v1/sub/${encodeURIComponent(key)}?after=${last}`, {
        headers: { Authorization: `Bearer ${token}` }, signal: dead.signal,
      });
      if (response.status === 400 || response.status === 403) return onRefused(await response.text());
      if (!response.ok) throw new Error(await response.text());
      const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
      for (let text = ""; ;) {
        const { value, done } = await reader.read();
        if (done) break;
        clearTimeout(timer);
        timer = setTimeout(() => dead.abort(), 60_000);
        const lines = (text + value).split("\n");
        text = lines.pop(); // the rest comes later
        for (const line of lines.filter(Boolean)) {
          const { id, msg, gap, end, retry_after } = JSON.parse(line);
          if (gap && line !== reportedGap) {
            onGap();
            reportedGap = line;
          }
          if (end === "token_refused" || end === "disconnected") return onRefused(end);
          if (retry_after) pause = retry_after * 1000; // the server is restarting or busy
          if (!id) continue;
          onMessage(msg, id);
          last = id;
          reportedGap = undefined;
        }
      }
    } catch (error) {
      console.warn(error); // no connection, or onMessage has failed
    } finally {
      clearTimeout(timer);
      dead.abort();
    }
    await new Promise((resume) => setTimeout(resume, pause));
  }
}

subscribe({ url: "http://127.0.0.1:6969", key: "scores:final", token: "TOKEN", onMessage: (msg, id) => console.log(id, msg) });
