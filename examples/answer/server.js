// The web server of the example. It keeps no state: each answer is a stream, and so is the list of
// a chat's questions. Pages read both directly from the node.

import { fork } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { startGopush } from "../lib/gopush.js";
import { HttpError, readJSON, serve } from "../lib/http.js";
import { findUser, loginRoutes, requireUser, user } from "../lib/login.js";

/**
 * Returns the key for the ID of a chat or an answer. The "#" reserves the key for the user.
 * @param {"chat" | "answer"} kind
 * @param {unknown} id
 */
function keyOf(kind, id) {
  if (typeof id !== "string" || !/^[\w-]{1,64}$/.test(id)) {
    throw new HttpError(400, `The ID of the ${kind} is not valid.`);
  }
  return `${kind}:${id}#${requireUser()}`;
}

// The answers are written by a process of their own, so that you can kill it and see what happens.
// The next question then starts a new process.
function startWriter() {
  const child = fork(new URL("writer.js", import.meta.url));
  return { child, ready: once(child, "message") };
}
let writer = startWriter();

/** @type {Record<string, import("../lib/http.js").Route>} */
const routes = {
  ...loginRoutes,

  "POST /api/chat": async (request) => {
    if (findUser()) await gopush.createStream(keyOf("chat", (await readJSON(request)).chat));
    return {
      url: publicUrl,
      user: findUser(),
      model: process.env.MODEL_URL ? process.env.MODEL_NAME : null,
    };
  },

  "GET /api/token": async () => ({ token: findUser() && (await gopush.signToken(user)) }),

  "POST /api/answer": async (request) => {
    const id = randomUUID();
    const { chat, question, messages } = await readJSON(request);
    if (typeof question !== "string" || question.trim() === "" || question.length > 2000) {
      throw new HttpError(400, "Write a question of 1 to 2,000 characters.");
    }
    const key = keyOf("answer", id);
    const chatKey = keyOf("chat", chat);
    if (!writer.child.connected) writer = startWriter();
    const { child, ready } = writer;
    await ready;
    await gopush.createStream(key);
    await gopush.appendToStream(chatKey, { id, question });
    child.send(
      { writeUrl: `${adminUrl}/v1/stream/${encodeURIComponent(key)}`, apiKey, messages },
      (error) => error && console.error(error),
    );
  },

  "POST /api/kill": async (request) => {
    await readJSON(request);
    await writer.ready;
    writer.child.kill("SIGKILL");
  },
};

if (process.env.MODEL_URL && !process.env.MODEL_NAME) {
  console.error("MODEL_URL is set, so also set MODEL_NAME to the name of a model.");
  process.exit(2);
}
const { gopush, publicUrl, adminUrl, apiKey } = await startGopush(
  new URL("gopush.toml", import.meta.url),
  {},
);
const port = await serve(new URL("public/", import.meta.url), routes);
console.log(`The answer page is at http://127.0.0.1:${port}`);
console.log(`The console of its node is at ${adminUrl}`);
