// This app uses every hook for a user who can change, and records what each render has shown.

import { GopushProvider, useConnection, useFeed, useFollow, useGopush, useInbox, usePresence, useStream, useSubscription } from "gopush/react";
import { createElement, StrictMode, useLayoutEffect, version } from "react";
import { createRoot } from "react-dom/client";

/** The keys are the same for all users, so only the provider can clear the hooks. */
function Page({ user }) {
  const client = useGopush();
  const states = [
    useConnection(), useInbox("news:1"), useFeed("news:1"), usePresence("room:1"), useStream("answer:1"), useSubscription("news:1"),
    useFollow("news:1", { load: async () => user, reduce: (data) => data }),
  ];
  const statuses = new Set(states.map(({ status, error }) => (status === "failed" ? error.code : status)));
  const data = states.map((state) => state.unread ?? state.messages?.length ?? state.users?.map(({ user }) => user).join() ?? state.text ?? state.last?.data ?? state.data);
  (window.states.page ??= []).push([`${user}:`, ...statuses, ...data.filter((value) => value !== undefined)].join(" "));
  // No code of an app runs earlier after a change of the user.
  useLayoutEffect(() => void client.publish("room:greetings", String(user)).catch(() => {}), [client, user]);
  return null;
}

let root;

/** Renders the app for a user, and returns React's major version. A new key mounts it anew. */
export function renderAs(user, key) {
  root ??= createRoot(document.body.appendChild(document.createElement("div")));
  root.render(createElement(StrictMode, null, createElement(GopushProvider, { client: window.gopush, user, key }, createElement(Page, { user }))));
  return parseInt(version);
}
