// This backend turns wake-ups into notifications through APNs and FCM. It was not tried against
// the real services. docs/features/wake.md says how to run it.
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import apn from "@parse/node-apn";
import { initializeApp } from "firebase-admin/app";
import { getMessaging } from "firebase-admin/messaging";
import { Webhook } from "standardwebhooks";

const webhook = new Webhook(readFileSync("webhook.secret", "utf8").trim());
const apple = new apn.Provider({ token: { key: "AuthKey.p8", keyId: "KEY_ID", teamId: "TEAM_ID" }, production: false });
const google = getMessaging(initializeApp()); // uses GOOGLE_APPLICATION_CREDENTIALS

// Return [{ platform: "ios" or "android", token }] from your database. If users is empty, use the key.
// eslint-disable-next-line no-unused-vars -- The reader fills in this function.
async function devicesOf(users, key) {
  return [];
}

async function notify(event, { platform, token }) {
  const body = String(event.msg?.text ?? "New message").slice(0, 200);
  const data = { key: event.key, id: event.message };
  // A notification replaces an earlier one with the same tag, so a repeated event shows only once.
  const tag = createHash("sha256").update(event.key).digest("base64url");
  if (platform === "ios") {
    const note = new apn.Notification({ topic: "com.example.app", pushType: "alert", alert: body, collapseId: tag, payload: data });
    const { failed } = await apple.send(note, token);
    if (failed.length > 0) throw new Error(JSON.stringify(failed[0].response ?? failed[0].error));
  } else {
    await google.send({ token, data, notification: { body }, android: { priority: "high", notification: { tag } } });
  }
}

createServer(async (request, response) => {
  try {
    const body = await text(request);
    webhook.verify(body, request.headers);
    for (const event of JSON.parse(body).events) {
      if (event.type !== "message.unacknowledged") continue;
      for (const device of await devicesOf(event.users, event.key)) notify(event, device).catch(console.error);
    }
    response.writeHead(204).end();
  } catch {
    response.writeHead(400).end();
  }
}).listen(3000, "127.0.0.1");
