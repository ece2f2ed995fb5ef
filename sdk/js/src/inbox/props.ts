import type { CSSProperties, MouseEvent, ReactNode } from "react";
import type { InboxKeys, InboxMessage } from "../browser/index.js";
import type { InboxAction } from "./content.js";
import type { InboxTexts } from "./texts.js";

/** The props of `Inbox`. For texts from a JSON file, `Texts` is `InboxTranslation`. */
export interface InboxProps<T = unknown, Texts = Partial<InboxTexts>> {
  /** The key of the messages. The default is "inbox:#" followed by the ID of the user. */
  inboxKey?: string;
  /** Up to ten keys, instead of `inboxKey`. A key that ends in "#" gets the ID of the user. */
  keys?: InboxKeys;
  /** Shows the list in the page, without a bell. */
  inline?: boolean;
  /** Marks as read the messages whose `url` is the page that the user is looking at. */
  autoRead?: boolean;
  /** Whether the list is open at first. */
  defaultOpen?: boolean;
  /** What the badge counts. The default is "unseen", which opening the list sets to zero. */
  badge?: "unseen" | "unread";
  /** The number of messages that are loaded at a time. The default is 20. */
  pageSize?: number;
  /** Returns the content of an item. The component adds the link, the time and the actions. */
  renderItem?: (message: InboxMessage<T>) => ReactNode;
  /** Is called for a click on an item. Call `event.preventDefault()` to navigate by yourself. */
  onItemClick?: (message: InboxMessage<T>, event: MouseEvent) => void;
  /** Is like `onItemClick`, for a click on one of the message's buttons. */
  onActionClick?: (message: InboxMessage<T>, event: MouseEvent, action: InboxAction) => void;
  texts?: Texts;
  /** The locale of the times and the plurals. The default is the language of the page. */
  locale?: string;
  /** The default is the CSS property `color-scheme` of the page. */
  theme?: "light" | "dark" | "system";
  className?: string;
  style?: CSSProperties;
  /** The nonce of the component's style element, for a Content Security Policy. */
  nonce?: string;
}
