"use client";

import { useEffect, useRef, useState, type ReactElement } from "react";
import { useInbox, useUser } from "../react/index.js";
import { Icon } from "./icon.js";
import { formatCount, Panel } from "./panel.js";
import { Popover } from "./popover.js";
import type { InboxProps } from "./props.js";
import { styles } from "./styles.js";
import { defaultTexts, type InboxTexts } from "./texts.js";

export { defaultTexts, type InboxProps, type InboxTexts };

const styleContent = { __html: styles };

/** Shows the user's notifications: a bell with a badge, which opens the list. */
export function Inbox<T = unknown>(props: InboxProps<T>): ReactElement {
  const { inline, badge = "unseen", pageSize = 20, className = "" } = props;
  const texts = { ...defaultTexts, ...props.texts };
  const { user, connection } = useUser();
  const inboxKey = props.inboxKey ?? (user ? `inbox:#${user}` : undefined);
  const inbox = useInbox<T>(inboxKey, { view: "inbox", pageSize });
  const [isOpen, setOpen] = useState(!!props.defaultOpen);
  const bell = useRef<HTMLButtonElement>(null);
  const count = inbox[badge] ?? 0;

  // Without a key, only the connection can say why the list does not load.
  const error = inboxKey ? inbox.error : connection.error;
  const isSignedOut = error?.code === "unauthorized" || (!inboxKey && user === "");
  const lacksKey = !inboxKey && user === undefined && connection.status === "live";
  useEffect(() => {
    if (lacksKey)
      console.error(
        "gopush: <Inbox> does not know the user; set the prop user of <GopushProvider>, or inboxKey",
      );
  }, [lacksKey]);

  function close() {
    bell.current?.focus({ preventScroll: true });
    setOpen(false);
  }

  const panel = (
    <Panel
      key={`${user} ${inboxKey}`}
      {...props}
      {...{ inbox, inboxKey, pageSize, texts, error, isSignedOut }}
      onLeave={close}
    />
  );
  return (
    <div
      className={`gopush-inbox ${className}`}
      style={props.style}
      data-gopush-theme={props.theme}
      data-inline={inline || undefined}
    >
      <style nonce={props.nonce} dangerouslySetInnerHTML={styleContent} />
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
            onClick={() => setOpen(!isOpen)}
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
