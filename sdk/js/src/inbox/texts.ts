/** The texts of the component. An app can replace any of them. */
export const defaultTexts = {
  title: "Notifications",
  /** The label of the bell for screen readers. */
  bell: (count: number): string => (count > 0 ? `Notifications, ${count} new` : "Notifications"),
  all: "All",
  unread: "Unread",
  archived: "Archived",
  markAllRead: "Mark all as read",
  markRead: "Mark as read",
  markUnread: "Mark as unread",
  archive: "Archive",
  unarchive: "Move to inbox",
  settings: "Settings",
  /** The heading of the switches. */
  categories: "Alert me about",
  alwaysOn: "Always on",
  unavailable: "Not available",
  mute: "Mute",
  muteHour: "Mute for an hour",
  muteDay: "For a day",
  muteForever: "Until I unmute",
  unmute: "Unmute",
  muted: "Muted",
  mutedUntil: (time: string): string => `Muted until ${time}`,
  /** Stands in for a message that has neither a title nor a text. */
  untitled: "New message",
  edited: "edited",
  loadMore: "Show older",
  loading: "Loading…",
  emptyAll: "No notifications yet",
  emptyUnread: "You're all caught up",
  emptyArchived: "Nothing is archived",
  offline: "You're offline. Reconnecting…",
  failed: "Notifications are not available.",
  signedOut: "Sign in to see your notifications.",
  undone: "Your change could not be saved.",
  dismiss: "Dismiss",
};

export type Texts = typeof defaultTexts;

type CategoryText = "settings" | "categories" | "alwaysOn" | "unavailable";

/** A translation. Only a bell with categories needs the optional texts. */
export type InboxTexts = Omit<Texts, CategoryText> & Partial<Pick<Texts, CategoryText>>;
