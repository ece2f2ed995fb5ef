// The backend of the inbox. It pushes notifications to one user, and falls back to another channel
// when gopush reports that none of her devices has acknowledged one.

import { randomBytes } from "node:crypto";
import { verifyWebhook } from "gopush/server";
import { startGopush } from "../lib/gopush.js";
import { HttpError, readJSON, serve } from "../lib/http.js";
import { findUser, loginRoutes, user } from "../lib/login.js";

const key = `inbox:#${user}`;
const webhookSecret = `whsec_${randomBytes(32).toString("base64")}`;

/** @type {Map<string, {text: string, time: string}>} the fallbacks that were sent, by event ID */
const fallbacks = new Map();

/**
 * Reaches the user in another way. A real application calls APNs or FCM here, or sends an email.
 * An event can arrive more than once, and then has the same ID.
 * @param {{id: string, message: string, time: string}} event
 */
async function sendFallback(event) {
  const { messages } = await gopush.messages(key, { reverse: true });
  const { text } = Object(messages.find(({ id }) => id === event.message)?.data);
  if (!fallbacks.has(event.id)) {
    fallbacks.set(event.id, { text: text ?? "You have new notifications.", time: event.time });
  }
}

/** @type {Record<string, import("../lib/http.js").Route>} */
const routes = {
  ...loginRoutes,

  "GET /api/session": async () => ({ key, url: publicUrl, user: findUser(), token: findUser() && (await gopush.signToken(user)) }),

  "POST /api/notify": async (request) => {
    const { text } = await readJSON(request);
    if (typeof text !== "string" || text.trim() === "" || text.length > 200) {
      throw new HttpError(400, "Write a text of 1 to 200 characters.");
    }
    await gopush.push(key, { text });
  },

  "POST /webhook": async (request) => {
    const events = await verifyWebhook(request, webhookSecret).catch((error) => {
      throw new HttpError(400, error.message);
    });
    for (const event of events) {
      if (event.type === "message.unacknowledged") {
        await sendFallback(event);
      }
    }
  },

  "GET /api/report": async () => {
    const { receipts } = await gopush.receipts(key);
    return { receipts, fallbacks: [...fallbacks.values()].slice(-20) };
  },
};

const port = await serve(new URL("public/", import.meta.url), routes);
const { gopush, publicUrl, adminUrl } = await startGopush(new URL("gopush.toml", import.meta.url), {
  GOPUSH_WEBHOOK_URL: `http://127.0.0.1:${port}/webhook`,
  GOPUSH_WEBHOOK_SECRET: webhookSecret,
});
console.log(`The inbox is at http://127.0.0.1:${port}`);
console.log(`The console of its node is at ${adminUrl}`);
