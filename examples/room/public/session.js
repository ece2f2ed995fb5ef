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
 * Calls `fetch` with the user's session, and gives up after ten seconds.
 * @param {string} path
 * @param {RequestInit} [options]
 */
export function callBackend(path, options) {
  const headers = { Authorization: session.user };
  return fetch(path, { ...options, headers, signal: AbortSignal.timeout(10_000) });
}
