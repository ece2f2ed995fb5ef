// Receives the messages of a key over a WebSocket. See docs/start/clients.md.

function subscribe({
  url, key, token = "", last = 0, onMessage,
  onGap = () => console.warn("missed messages have expired: load the current state from your backend"),
  onRefused = (reason) => console.error("the subscription has ended:", reason),
}) {
  let patience = 1; // how many heartbeats may stay unanswered
  let reportedGap; // The node repeats a gap notice at each reconnect, until a message follows.
  (function connect() {
    const ws = new WebSocket(`${url}?${new URLSearchParams({ key, token, mid: last, ver: 1, heartbeat: 120 })}`);
    let unanswered = 0, beat;
    ws.onopen = () => {
      beat = setInterval(() => {
        if (unanswered++ < patience) return ws.send("h");
        // The connection is dead, or a large message needs more time on a slow link.
        patience = Math.min(4 * patience, 16);
        clearInterval(beat);
        ws.close();
      }, 25_000);
    };
    ws.onmessage = ({ data }) => {
      if (unanswered) patience = 1;
      unanswered = 0;
      if (data.startsWith("+g") && data !== reportedGap) {
        onGap();
        reportedGap = data;
      }
      if (data[0] !== "{") return;
      const { msg, mid } = JSON.parse(data);
      if (mid <= last) return;
      last = mid;
      reportedGap = undefined;
      onMessage(msg, mid);
    };
    ws.onclose = ({ code, reason }) => {
      clearInterval(beat);
      if (/^(token_refused|disconnected|bad_command)/.test(reason)) return onRefused(reason);
      console.warn("reconnecting after", code, reason);
      const told = /retry-after-ms=(\d+)/.exec(reason); // the server is restarting or busy
      setTimeout(connect, told ? Number(told[1]) : 1000 + 4000 * Math.random());
    };
  })();
}

subscribe({ url: "ws://127.0.0.1:6969/sub", key: "scores:final", onMessage: (msg, id) => console.log(id, msg) });
