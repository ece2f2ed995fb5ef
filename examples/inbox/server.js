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
let likes = 0;
let cups = 2;

const comment = () => ({
  title: "Ben answered your question",
  text: `“The teapot holds ${cups} cups.”`,
  icon: "/comment.svg",
});

/**
 * Reaches the user in another way. A real application sends an email or a text message here.
 * An event can arrive more than once, and then has the same ID.
 * @param {{id: string, key: string, message: string, time: string}} event
 */
async function sendFallback(event) {
  const { messages } = await gopush.messages(event.key, { reverse: true });
  const { text } = Object(messages.find(({ id }) => id === event.message)?.data);
  if (!fallbacks.has(event.id)) {
    fallbacks.set(event.id, { text: text ?? "You have new notifications.", time: event.time });
  }
}

/** @type {Record<string, import("../lib/http.js").Route>} */
const routes = {
  ...loginRoutes,

  "GET /api/session": async () => ({
    url: publicUrl,
    user: findUser(),
    token: findUser() && (await gopush.signToken(user)),
  }),

  "POST /api/notify": async (request) => {
    const { text } = await readJSON(request);
    if (typeof text !== "string" || text.trim() === "" || text.length > 200) {
      throw new HttpError(400, "Write a text of 1 to 200 characters.");
    }
    await gopush.push(key, { title: "Order 1182", text, icon: "/parcel.svg" });
  },

  "POST /api/like": async (request) => {
    await readJSON(request);
    const title = ++likes === 1 ? "Cleo likes your review" : `${likes} people like your review`;
    await gopush.push(
      `inbox:likes#${user}`,
      { title, text: "“The best kettle I have owned.”", icon: "/like.svg" },
      { replace: "review:7" },
    );
  },

  "POST /api/announce": async (request) => {
    await readJSON(request);
    await gopush.push("news:all", {
      title: "The spring teas are here",
      text: "Shipping is free until Sunday.",
      icon: "/news.svg",
      actions: [
        { label: "See the teas", url: "#teas" },
        { label: "Book a tasting", url: "#tasting" },
      ],
    });
  },

  "POST /api/correct": async (request) => {
    await readJSON(request);
    cups++;
    await gopush.push(key, comment(), { edit: commentID });
  },

  "POST /api/remind": async (request) => {
    await readJSON(request);
    const reminder = {
      title: "Your tea tasting starts soon",
      text: "Join us at the counter.",
      icon: "/reminder.svg",
    };
    await gopush.push(key, reminder, { delay: 3, schedule: "tasting" });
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
const { id: commentID } = await gopush.push(key, comment());
await gopush.markRead(key, user, commentID);
console.log(`The inbox is at http://127.0.0.1:${port}`);
console.log(`The console of its node is at ${adminUrl}`);
