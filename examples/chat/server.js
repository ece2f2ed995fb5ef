// The backend of the chat. It signs users in, gives them tokens, and removes them. Messages,
// history, typing events and presence go between the browsers and gopush without it.

import { randomUUID } from "node:crypto";
import { startGopush } from "../lib/gopush.js";
import { HttpError, readJSON, serve } from "../lib/http.js";

/** @typedef {{id: string, name: string, isModerator: boolean}} User */

const rooms = [
  { name: "general", topic: "Everything that concerns the whole team" },
  { name: "design", topic: "Sketches, reviews and questions" },
  { name: "random", topic: "Anything else" },
];

/** @type {Map<string, User>} the users by the ID of their session, which is in a cookie */
const sessions = new Map();

/** @param {import("../lib/http.js").Request} request */
function sessionOf(request) {
  return /(?:^|; )chat_session=([\w-]+)/.exec(request.headers.cookie ?? "")?.[1] ?? "";
}

/** @param {import("../lib/http.js").Request} request */
function requireUser(request) {
  const user = sessions.get(sessionOf(request));
  if (!user) {
    throw new HttpError(401, "Please sign in.");
  }
  return user;
}

/** @type {Record<string, import("../lib/http.js").Route>} */
const routes = {
  // A real application checks a password here. This one accepts any name that is not online, so
  // a user who has lost the cookie can return.
  "POST /api/sign-in": async (request, response) => {
    const body = await readJSON(request);
    const name = typeof body.name === "string" ? body.name.trim() : "";
    const users = [...sessions.values()];
    if (name === "" || name.length > 30) {
      throw new HttpError(400, "Choose a name of 1 to 30 characters.");
    }
    const known = users.find((user) => user.name.toLowerCase() === name.toLowerCase());
    if (known && (await gopush.user(known.id)).online) {
      throw new HttpError(409, "Somebody with this name is online.");
    }
    const session = randomUUID();
    const isModerator = !users.some((user) => user.isModerator);
    sessions.set(session, known ?? { id: `user-${randomUUID().slice(0, 8)}`, name, isModerator });
    response.setHeader("Set-Cookie", `chat_session=${session}; Path=/; HttpOnly; SameSite=Strict`);
  },

  "POST /api/sign-out": async (request) => {
    await readJSON(request);
    await endSessions(requireUser(request));
  },

  "GET /api/session": async (request) => ({
    user: sessions.get(sessionOf(request)) ?? null,
    rooms,
    url: publicUrl,
  }),

  // Other clients see the claim "info" in presence, and with each message of this user.
  "GET /api/token": async (request) => {
    const user = sessions.get(sessionOf(request));
    return {
      token: user
        ? await gopush.signToken(user.id, {
            info: { name: user.name, isModerator: user.isModerator },
          })
        : null,
    };
  },

  "POST /api/remove": async (request) => {
    const moderator = requireUser(request);
    const { user: id } = await readJSON(request);
    const user = [...sessions.values()].find((other) => other.id === id);
    if (!moderator.isModerator) {
      throw new HttpError(403, "Only the moderator can remove users.");
    }
    if (!user) {
      throw new HttpError(404, "This user has already left.");
    }
    await endSessions(user);
    await gopush.push("room:general", { text: `${moderator.name} removed ${user.name}.` });
  },
};

/**
 * Signs a user out everywhere. The backend issues no further tokens, and gopush revokes those that
 * the user still has, and closes the user's connections.
 * @param {User} user
 */
async function endSessions(user) {
  for (const [session, other] of sessions) {
    if (other === user) {
      sessions.delete(session);
    }
  }
  await gopush.revokeUser(user.id);
}

const { gopush, publicUrl, adminUrl } = await startGopush(
  new URL("gopush.toml", import.meta.url),
  {},
);
const port = await serve(new URL("public/", import.meta.url), routes);
console.log(`The chat is at http://127.0.0.1:${port}`);
console.log(`The console of its node is at ${adminUrl}`);
