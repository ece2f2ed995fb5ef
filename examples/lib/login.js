// A login with a single user, who is signed in until she signs out. A real application takes the
// user from its own session instead.

import { HttpError, readJSON } from "./http.js";

export const user = "ada";

let isSignedIn = true;

/** Returns the ID of the user, or null if she is signed out. */
export const findUser = () => (isSignedIn ? user : null);

export function requireUser() {
  if (!isSignedIn) throw new HttpError(401, "Please sign in.");
  return user;
}

/** @type {Record<string, import("./http.js").Route>} */
export const loginRoutes = {
  "POST /api/login": async (request) => {
    isSignedIn = (await readJSON(request)).isSignedIn === true;
  },
};
