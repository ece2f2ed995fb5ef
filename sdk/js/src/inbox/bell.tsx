import { useEffect, useRef, useState, type MouseEvent, type ReactElement } from "react";
import { toCategories } from "../browser/categories.js";
import type { CategoryState, InboxKeys } from "../browser/index.js";
import { useInboxes, useUser } from "../react/index.js";
import { useAutoRead } from "./auto-read.js";
import { formatCount } from "./filters.js";
import { ignoreRepeats } from "./gestures.js";
import { Icon } from "./icon.js";
import { Panel } from "./panel.js";
import { Popover } from "./popover.js";
import type { InboxProps } from "./props.js";
import type { InboxTranslation } from "./texts.js";
import { findLocale, translate } from "./translate.js";

/** A string in `texts` is a translation in JSON. */
export interface BellProps<T = unknown> extends InboxProps<T, InboxTranslation | string> {
  styleElement?: ReactElement;
  /** The list closes when this number changes, because the bell has moved in the document. */
  placement?: number;
  /** Makes the bell look as if it were loading, while its keys stay subscribed. */
  hidesData?: boolean;
  hidesBadge?: boolean;
  onCount?(counts: { count: number; unread: number; unseen: number }): void;
}

/** Adds the user to each key that ends in "#". It returns undefined until that is possible. */
function completeKeys(keys: InboxKeys, user: string | undefined): InboxKeys | undefined {
  const categories = toCategories(keys);
  for (const category of categories) {
    if (!category.key.endsWith("#")) continue;
    if (!user) return undefined;
    category.key += user;
  }
  return categories;
}

/** Returns the number on the badge, which leaves out the categories that are switched off. */
function countBadge(categories: CategoryState[], badge: "unseen" | "unread"): number {
  const switchedOn = categories.filter(({ label, isOn }) => isOn || !label);
  return sumCounts(switchedOn, badge);
}

function sumCounts(categories: CategoryState[], count: "unseen" | "unread"): number {
  return categories.reduce((sum, category) => sum + (category[count] ?? 0), 0);
}

/**
 * Hides a click from a menu around the bell, because a menu closes at any click. A click on a link
 * must still reach the app's router.
 */
function keepMenuOpen(event: MouseEvent): void {
  const path = event.nativeEvent.composedPath() as Partial<Element>[];
  const isInside = (selector: string) => path.some((node) => node.matches?.(selector));
  if (isInside(".dropdown-menu, [role=menu]") && !isInside(".gopush-item a"))
    event.stopPropagation();
}

/** The inbox that both the React component and the custom element show. */
export function Bell<T>(props: BellProps<T>): ReactElement {
  const { inline, badge = "unseen", pageSize = 20, className = "" } = props;
  const locale = findLocale(props.locale);
  const texts = translate(props.texts, locale);
  const { user, connection } = useUser();
  const given = props.keys ?? [props.inboxKey ?? "inbox:#"];
  const keys = props.inboxKey === "" ? undefined : completeKeys(given, user);
  const subscribed = useInboxes<T>(keys, { view: "inbox", pageSize });
  const placeholder = useInboxes<T>(undefined);
  const inbox = props.hidesData ? placeholder : subscribed;
  const [isOpen, setOpen] = useState(!!props.defaultOpen);
  const bell = useRef<HTMLButtonElement>(null);

  const counted = useAutoRead(inbox, props.autoRead ? keys : undefined);
  const count = props.hidesBadge ? 0 : countBadge(counted, badge);
  const unread = sumCounts(counted, "unread");
  const unseen = sumCounts(counted, "unseen");
  useEffect(() => {
    props.onCount?.({ count, unread, unseen });
  }, [count, unread, unseen]);

  const [placement, setPlacement] = useState(props.placement);
  if (placement !== props.placement) {
    setPlacement(props.placement);
    setOpen(false);
  }

  // The other keys keep working, so a developer could overlook a key that the node refuses.
  const refusal = inbox.categories?.find(({ error }) => error?.code === "forbidden")?.error
    ?.message;
  useEffect(() => {
    if (refusal) console.warn(`gopush: ${refusal}`);
  }, [refusal]);

  // Without a key, only the connection can say why the list does not load.
  const error = keys ? inbox.error : connection.error;
  const isSignedOut = error?.code === "unauthorized" || (!keys && user === "");
  const lacksKey = !keys && user === undefined && connection.status === "live";
  useEffect(() => {
    if (lacksKey)
      console.error(
        "gopush: the inbox does not know the user; set user on <GopushProvider> or <gopush-inbox>",
      );
  }, [lacksKey]);

  function showList(isShown: boolean) {
    // The list takes the focus from the bell, but Safari does not focus a clicked button.
    bell.current?.focus({ preventScroll: true });
    setOpen(isShown);
  }

  const panel = (
    <Panel
      key={`${user} ${JSON.stringify(keys)}`}
      {...props}
      {...{ inbox, pageSize, locale, texts, error, isSignedOut }}
      keys={props.hidesData ? undefined : keys}
      onLeave={() => showList(false)}
    />
  );
  return (
    <div
      className={`gopush-inbox ${className}`}
      style={props.style}
      data-gopush-theme={props.theme}
      data-inline={inline || undefined}
      onClick={keepMenuOpen}
      onClickCapture={ignoreRepeats}
    >
      {props.styleElement}
      {inline ? (
        <div className="gopush-panel" role="region" aria-label={texts.title} tabIndex={-1}>
          {panel}
        </div>
      ) : (
        <>
          <button
            ref={bell}
            type="button"
            className="gopush-bell"
            aria-label={texts.bell(count)}
            aria-haspopup="dialog"
            aria-expanded={isOpen}
            onClick={() => showList(!isOpen)}
          >
            <Icon name={inbox.mutedUntil ? "muted" : "bell"} />
            {count > 0 && <span className="gopush-badge">{formatCount(count)}</span>}
          </button>
          <span className="gopush-hidden" role="status">
            {count > 0 && !isOpen && !inbox.mutedUntil && texts.bell(count)}
          </span>
          {isOpen && (
            <Popover anchor={bell} label={texts.title} setOpen={setOpen}>
              {panel}
            </Popover>
          )}
        </>
      )}
    </div>
  );
}
