import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, refuse, serve, startProxy, uniqueKey } from "./support.js";

test("position returns the position of the key", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] }); // A busy machine may need more than a second.
  const gopush = connect();
  const key = uniqueKey();
  const { id } = await gopush.push(key, 1);
  assert.equal(await gopush.position(key), id);
  assert.equal((await gopush.keyInfo(key)).position, id);
});

test("after a failure, position returns the time of a minute ago", async (t) => {
  const failures = [
    "hang",
    "lose",
    refuse(503, "unavailable"),
    refuse(403, "api_key_rights"),
    new Response("<html>"),
    Response.json({ key: "k", last: "5-0" }), // This response lacks the position.
  ];
  for (const failure of failures) {
    const { url, requests } = await startProxy(t, () => failure);
    const start = Date.now();
    const [, time] = /^(\d+)-0$/.exec(await connect({ url }).position("k"));
    assert.ok(start - 60_000 <= time && time <= Date.now() - 60_000, `${time} at ${start}`);
    assert.ok(requests.length <= 1);
  }
});

test("position moves on from a node that hangs", async (t) => {
  const urls = [await serve(t, () => {}), "http://second.invalid"];
  const second = async () => Response.json({ position: "7-4" });
  const gopush = connect({
    url: urls,
    fetch: (url, init) => (url.startsWith(urls[0]) ? fetch(url, init) : second()),
  });
  await gopush.position("k");
  assert.equal(await gopush.position("k"), "7-4");
});
