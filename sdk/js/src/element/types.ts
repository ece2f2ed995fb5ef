import type { InboxMessage } from "../browser/index.js";
import type { InboxAction } from "../inbox/content.js";

/** Returns the content of an item. A string is shown as text, and never as HTML. */
export type RenderItem = (message: InboxMessage) => Node | string;

/** The detail of the event "gopush-click". */
export interface ClickDetail {
  message: InboxMessage;
  /** The absolute URL that the browser opens unless the event is cancelled. */
  url?: string;
  /** The button, if the user has clicked one of the message's actions. */
  action?: InboxAction;
}

/** The detail of the event "gopush-count". */
export interface CountDetail {
  /** The number on the badge. */
  count: number;
  unread: number;
  unseen: number;
}
