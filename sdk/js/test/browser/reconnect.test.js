import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { describe, test } from "node:test";
import { connect } from "../../dist/browser/index.js";
import { connect as connectBackend, node, range, uniqueKey, until } from "../server/support.js";

const clients = new URL("../../../../test/clients/centrifuge/", import.meta.url);
const WebSocket = createRequire(clients)("ws");
const backend = connectBackend();

/** Opens a live value on a connection of its own, and counts its bytes and requests for lists. */
async function openPage(t, user, open, options) {
  const page = { bytes: 0, lists: 0 };
  class websocket extends WebSocket {
    constructor(...parameters) {
      super(...parameters);
      this.on("message", (frame) => (page.bytes += frame.length));
    }
    send(frame) {
      page.bytes += frame.length;
      page.lists += frame.match(/"history"|"gopush\.inbox"/g)?.length ?? 0;
      super.send(frame);
    }
  }
  const network = new EventTarget();
  const hour = 3600000;
  const delays = { timeout: hour, minReconnectDelay: hour, maxReconnectDelay: hour };
  page.client = connect({
    url: node.public,
    token: () => backend.signToken(user),
    centrifuge: { websocket, networkEventTarget: network, ...delays },
    ...options,
  });
  t.after(() => page.client.close());
  page.go = (type) => network.dispatchEvent(new Event(type));
  page.value = open(page.client);
  page.value.watch(() => {});
  await becomesLive(page);
  return page;
}

const becomesLive = ({ value }) => until(() => value.state.status === "live");

/** Takes the pages offline during a function, and resets their counters. */
async function miss(pages, change) {
  pages.forEach((page) => page.go("offline"));
  await change();
  pages.forEach((page) => Object.assign(page, { bytes: 0, lists: 0 }).go("online"));
  await Promise.all(pages.map(becomesLive));
}

/** Pushes messages, and returns their IDs. */
async function fill(key, count, size) {
  await backend.pushBatch(
    range(count).map((i) => ({ key, data: `${i}`.padEnd(size, "x"), tags: { i: `${i}` } })),
  );
  const { messages } = await backend.messages(key, { limit: 1000 });
  return messages.slice(-count).map(({ id }) => id);
}

describe("after a reconnect", { concurrency: true }, () => {
  for (const prefix of ["own:#", "room:"]) {
    for (const [loaded, missed, size] of [
      [0, 50, 1200],
      [50, 50, 1200],
      [70, 20, 1200],
      [20, 300, 300],
    ]) {
      test(`${missed} messages after ${loaded} arrive once in ${prefix}`, async (t) => {
        const user = uniqueKey("user");
        const key = prefix + user;
        if (loaded) await fill(key, loaded, size);
        const plain = await openPage(t, user, (client) => client.lastMessage(key, {}));
        const inbox = await openPage(t, user, (client) => client.inbox(key));
        const feed = await openPage(t, user, (client) => client.feed(key));
        let ids;
        await miss([plain, inbox, feed], async () => (ids = await fill(key, missed, size)));
        await until(() => plain.value.state.last?.id === ids.at(-1));
        // The inbox learns of this change in a load, which follows all loads for the reconnect.
        await plain.client.inbox(key).markSeen(ids.at(-1));
        await until(() => inbox.value.state.unseen === 0);

        for (const { value, bytes } of [inbox, feed]) {
          assert.equal(value.state.messages.length, Math.min(loaded, 50) + missed);
          assert.equal(value.state.hasMore, loaded > 50);
          t.diagnostic(`${bytes} bytes, and ${plain.bytes} for a plain subscription`);
          assert.ok(bytes <= 1.3 * plain.bytes, "too many bytes");
        }
      });
    }

    // The large messages exceed the size of one answer.
    for (const [watched, missed, size, maxLists] of [
      [250, 0, 100, 1],
      [250, 30, 100, 2],
      [0, 400, 100, 2],
      [130, 0, 8000, 5],
    ]) {
      test(`lists of ${prefix} with ${watched} watched and ${missed} missed messages need few requests`, async (t) => {
        const user = uniqueKey("user");
        const key = prefix + user;
        const pushed = [];
        const push = async (count) => {
          for (let left = count; left > 0; left -= 50) {
            const numbers = range(Math.min(left, 50)).map((i) => pushed.length + i);
            pushed.push(...numbers);
            await backend.pushBatch(numbers.map((n) => ({ key, data: `${n}`.padEnd(size) })));
          }
        };
        await push(40);
        const pages = [
          await openPage(t, user, (client) => client.feed(key, { pageSize: 20 })),
          await openPage(t, user, (client) => client.inbox(key, { pageSize: 20 })),
        ];
        await push(watched);
        await until(() => pages.every(({ value }) => value.state.messages.length === 20 + watched));

        await miss(pages, () => push(missed));
        const [feed, inbox] = pages.map(({ value }) =>
          value.state.messages.map(({ data }) => +data),
        );
        assert.deepEqual(feed, pushed.slice(20));
        assert.deepEqual(inbox.reverse(), pushed.slice(20));
        const lists = pages.map((page) => page.lists);
        t.diagnostic(`the feed and the inbox have made ${lists.join(" and ")} requests`);
        assert.ok(Math.max(...lists) <= maxLists, "too many requests");
      });
    }

    for (const hasGap of [false, true]) {
      test(`lists of ${prefix} equal new ones ${hasGap ? "after" : "without"} a gap`, async (t) => {
        const user = uniqueKey("user");
        const key = prefix + user;
        const lists = [
          ...["inbox", "unread", "archived"].map((view) => (client) => client.inbox(key, { view })),
          (client) => client.feed(key),
        ];
        const openAll = () => Promise.all(lists.map((open) => openPage(t, user, open)));
        const old = await fill(key, 10, 10);
        await backend.push(key, "one like", { replace: "likes" });
        const { value: other } = await openPage(t, user, lists[0]);
        await other.mark([old[3], old[4], old[7]], "archived");
        const pages = await openAll();

        await miss(pages, async () => {
          const missed = await fill(key, 30, 5000);
          await backend.push(key, null);
          await backend.push(key, "two likes", { replace: "likes" });
          await backend.push(key, "edited", { edit: old[5] });
          await backend.deleteMessages(key, hasGap ? [old[6], missed[0], missed[25]] : [old[6]]);
          await other.markRead(old[1]);
          await other.mark([old[0]], "unread");
          await other.mark([old[5], missed[1]], "read");
          await other.mark([old[2], missed[29]], "archived");
          await other.mark([old[3], old[4], old[7]], "unarchived");
        });
        const own = { hasGap: undefined, listedAt: undefined };
        const summarize = ({ value }) => ({ ...value.state, ...own });
        const wanted = (await openAll()).map(summarize);
        assert.deepEqual(pages.map(summarize), wanted);
      });
    }
  }
});
