// The app on one of the user's devices. It saves nothing: gopush keeps the messages and their marks.

import { connect } from "gopush";
import { Inbox } from "gopush/inbox";
import { GopushProvider } from "gopush/react";
import { createRoot } from "react-dom/client";
import { manageLogin } from "../../lib/public/login.js";
import { keepTrying } from "../../lib/public/notice.js";
import { byID, callBackend } from "../../lib/public/page.js";

const { url, user } = await keepTrying((signal) => callBackend("/api/session", null, signal));

// A client with a device name acknowledges the messages that it receives, which a closed or frozen
// tab cannot do. A real app sets "device: true", and the package then creates and keeps a name.
const device = new URLSearchParams(location.search).get("device") ?? "laptop";
const gopush = connect({
  url,
  device,
  token: async () => (await callBackend("/api/session")).token,
});
document.documentElement.dataset.device = device;

const keys = [
  { key: "inbox:#", label: "Orders", mutable: false },
  { key: "inbox:likes#", label: "Likes" },
  { key: "news:all", label: "News" },
];

createRoot(byID("inbox")).render(
  <GopushProvider client={gopush} user={user}>
    <Inbox keys={keys} defaultOpen badge="unread" />
  </GopushProvider>,
);
manageLogin(gopush);
