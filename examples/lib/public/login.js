import { byID, callBackend, reloadAllTabs, showProblem } from "./page.js";

/**
 * Makes the button "login" sign the user out, and in again.
 * @param {import("gopush").Client} gopush
 */
export function manageLogin(gopush) {
  // The client clears its data at once, in all tabs, even if the backend cannot be reached.
  const signOut = () =>
    Promise.all([gopush.signOut(), callBackend("/api/login", { isSignedIn: false })]);
  const signIn = () => callBackend("/api/login", { isSignedIn: true }).then(reloadAllTabs);
  gopush.connection.watch(({ error }) => {
    const isSignedOut = error?.code === "unauthorized";
    byID("login").textContent = isSignedOut ? "Sign in" : "Sign out";
    byID("login").onclick = () => (isSignedOut ? signIn() : signOut()).catch(showProblem);
  });
}
