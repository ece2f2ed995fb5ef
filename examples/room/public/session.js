// A substitute for the sign-in that your app has. Each tab has its own session.

export const session = {
  /** The user's ID, or "" for a visitor. */
  get user() {
    return sessionStorage.getItem("user") ?? "";
  },
  set user(user) {
    sessionStorage.setItem("user", user);
  },
};

/**
 * Calls `fetch` with the user's session.
 * @param {string} path
 * @param {RequestInit} [options]
 */
export function callBackend(path, options) {
  return fetch(path, { ...options, headers: { Authorization: session.user } });
}
