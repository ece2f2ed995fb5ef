const maxActions = 3;

/** A button of a message. */
export interface InboxAction {
  label: string;
  /** An absolute HTTP or HTTPS URL. */
  url: string;
}

/** The parts of a payload that an item shows. */
export interface Content {
  title?: string;
  text?: string;
  url?: string;
  icon?: string;
  actions: InboxAction[];
}

/** Reads a payload of any shape, and leaves out the members that are unusable or unsafe. */
export function readContent(data: unknown, isFromClient: boolean): Content {
  const { title, body, text, url, icon, actions } =
    typeof data === "object" ? Object(data) : Object({ text: data });
  const image = parseWebURL(icon);
  return {
    title: toText(title),
    text: toText(body) ?? toText(text),
    url: parseWebURL(url)?.href,
    // An image is fetched without a click, so another user could learn the reader's address with it.
    icon: isFromClient ? undefined : image?.href,
    // A button looks like a part of the app, so another user must not be able to add one.
    actions: isFromClient ? [] : readActions(actions),
  };
}

function readActions(entries: unknown): InboxAction[] {
  if (!Array.isArray(entries)) return [];
  const actions = entries.flatMap((entry) => {
    const label = toText(entry?.label);
    const url = parseWebURL(entry?.url)?.href;
    return label && url ? [{ label, url }] : [];
  });
  return actions.slice(0, maxActions);
}

function toText(value: unknown): string | undefined {
  return typeof value === "string" || typeof value === "number"
    ? String(value).trim() || undefined
    : undefined;
}

/** Parses a URL as the browser will, and refuses schemes that could run script. */
function parseWebURL(value: unknown): URL | undefined {
  if (typeof value !== "string" || !value) return undefined;
  try {
    const url = new URL(value, location.href);
    return /^https?:$/.test(url.protocol) ? url : undefined;
  } catch {
    return undefined;
  }
}
