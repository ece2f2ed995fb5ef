// These tests of users and error codes run as a part of streams.test.js, and share its node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fromCentrifuge } from "../../dist/browser/error.js";
import { connect } from "../../dist/browser/index.js";
import { readUser } from "../../dist/browser/session.js";
import { connect as connectBackend, node } from "../server/support.js";

const backend = connectBackend();

for (const [name, user, userClaim, wrong, right] of [
  ["a user", "ada", undefined, ["ben"], ["ada"]],
  ["an anonymous visitor", "", undefined, ["ben"], [""]],
  ["a user in userClaim", 42, "id", ["42", { claims: { id: 7 } }], ["7", { claims: { id: 42 } }]],
]) {
  test(`the client of ${name} does not connect with another user's token`, async (t) => {
    const tokens = [wrong];
    const token = () => backend.signToken(...(tokens.shift() ?? right));
    const client = connect({
      url: node.public,
      userClaim,
      token,
      centrifuge: { timeout: 60000, minReconnectDelay: 1 },
    });
    t.after(() => client.close());
    client.setUser(user);
    const outcomes = [];
    await new Promise((resolve) =>
      client.connection.watch(({ status, error }) => {
        if (error || status === "live") outcomes.push(error?.code ?? status);
        if (status !== "loading" || outcomes.length > 1) resolve();
      }),
    );
    assert.deepEqual(outcomes, ["token_failed", "live"]);
  });
}

test("a numeric user ID is not rounded", () => {
  const claims = String.raw`{"info":["\"1\\",true,-1.5e+3],"sub":9007199254740993}`;
  assert.equal(readUser({}, `.${Buffer.from(claims).toString("base64url")}.`), "9007199254740993");
});

test("the codes of a hook are not taken for those of a stream", () => {
  const convert = (method) => [404, 410].map((code) => fromCentrifuge({ code }, method).code);
  assert.deepEqual(convert("findOrder"), ["refused", "refused"]);
  assert.deepEqual(convert("gopush.read_stream"), ["not_found", "data_lost"]);
});
