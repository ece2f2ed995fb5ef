// The node does not tell a message that its user has marked as unread from one that was never read,
// so the browser remembers the former.

import { tryStorage } from "./window.js";

const keptItem = "gopush kept unread";
const maxKept = 100;

const readKept = () => tryStorage(() => localStorage.getItem(keptItem)?.split(" ")) ?? [];

/** Notes that the user has marked a message as unread. It omits the key, which names the user. */
export function keepUnread(id: string): void {
  tryStorage(() => localStorage.setItem(keptItem, [...readKept(), id].slice(-maxKept).join(" ")));
}

export function isKeptUnread(id: string): boolean {
  return readKept().includes(id);
}
