// The app on one of the user's devices. It saves nothing: gopush keeps the position of each device,
// and the user's read marker.

import { connect } from "gopush";
import { manageLogin } from "../../lib/public/login.js";
import { byID, callBackend, showProblem } from "../../lib/public/page.js";
import { listItem } from "./list.js";

const { key, url, user } = await callBackend("/api/session");

// A client with a device name acknowledges the messages that it receives, which a closed or frozen
// tab cannot do. A real app sets "device: true", and the package then creates and keeps a name.
const device = new URLSearchParams(location.search).get("device") ?? "laptop";
const gopush = connect({ url, device, token: async () => (await callBackend("/api/session")).token });
gopush.setUser(user);

/** @type {import("gopush").Inbox<{text: string}>} */
const inbox = gopush.inbox(key, { pageSize: 20 });

inbox.watch(({ status, messages = [], unread, error }) => {
  showProblem(error);
  byID("notifications").dataset.empty = status === "live" ? "No notifications yet." : status === "failed" ? "" : "Connecting…";
  byID("notifications").replaceChildren(...messages.map(({ data, time, isRead }) => listItem(data.text, time.toLocaleTimeString(), isRead ? "" : "unread")));
  Object.assign(byID("badge"), { textContent: unread, hidden: !unread, ariaLabel: `${unread} unread` });
  byID("mark-read").toggleAttribute("disabled", !unread);
  document.title = unread ? `(${unread}) Inbox` : "Inbox";
});

byID("mark-read").onclick = () => inbox.markRead().catch(showProblem);
manageLogin(gopush);
