import { useId, useState, type MouseEvent, type ReactElement } from "react";
import type { InboxMessage, Mark } from "../browser/index.js";
import { readContent, type Content, type InboxAction } from "./content.js";
import { IconButton } from "./icon.js";
import { keepUnread } from "./kept.js";
import type { InboxProps } from "./props.js";
import type { Texts } from "./texts.js";
import type { TimeFormat } from "./time.js";

interface ItemProps<T> extends Pick<InboxProps<T>, "renderItem" | "onItemClick" | "onActionClick"> {
  message: InboxMessage<T>;
  /** The label of the message's key, in a bell with several keys. */
  category?: string;
  texts: Texts;
  format: TimeFormat;
  onMark(mark: Mark): void;
  onLeave(): void;
}

export function Item<T>({
  message,
  category,
  texts,
  format,
  renderItem,
  onItemClick,
  onActionClick,
  onMark,
  onLeave,
}: ItemProps<T>): ReactElement {
  const { isRead, isArchived, time } = message;
  const content = readContent(message.data, !!message.sender);
  const id = useId();
  // A long text is shown in full after a click or a key, and then stays so. If that followed the
  // focus, the rows would move between a press and its release, and the click would be lost.
  const [isExpanded, setExpanded] = useState(false);
  const expand = () => setExpanded(true);

  function open(event: MouseEvent, action?: InboxAction) {
    if (!isRead) onMark("read");
    if (action) onActionClick?.(message, event, action);
    else onItemClick?.(message, event);
    if (!action && !content.url) expand();
    else if (!event.ctrlKey && !event.metaKey) onLeave();
  }

  function markUnread() {
    keepUnread(message.id);
    onMark("unread");
  }

  function readOnMiddleClick({ button }: MouseEvent) {
    if (button === 1 && !isRead) onMark("read");
  }

  // The link covers the content instead of containing it, so the app's content may have buttons.
  const link = { className: "gopush-link", "aria-labelledby": id, onClick: open, onKeyUp: expand };
  return (
    <li
      className="gopush-item"
      data-unread={!isRead || undefined}
      data-expanded={isExpanded || undefined}
    >
      {content.url ? (
        <a {...link} href={content.url} rel="noreferrer" onAuxClick={readOnMiddleClick} />
      ) : (
        <button {...link} type="button" />
      )}
      {!renderItem && content.icon && <Avatar key={content.icon} url={content.icon} />}
      <div className="gopush-content" id={id}>
        {!isRead && <span className="gopush-hidden">{texts.unread}</span>}
        {renderItem ? renderItem(message) : <Text {...content} fallback={texts.untitled} />}
        {!renderItem && content.actions.length > 0 && (
          <div className="gopush-buttons">
            {content.actions.map((action, index) => (
              <a
                key={index}
                className="gopush-button"
                href={action.url}
                rel="noreferrer"
                dir="auto"
                onClick={(event) => open(event, action)}
                onAuxClick={readOnMiddleClick}
              >
                {action.label}
              </a>
            ))}
          </div>
        )}
        <div className="gopush-time">
          {category && <span className="gopush-category gopush-label">{category}</span>}
          <time dateTime={time.toISOString()}>{format.relative(time)}</time>
          {message.firstId && <span> · {texts.edited}</span>}
        </div>
      </div>
      <div className="gopush-actions">
        {isRead ? (
          <IconButton
            icon="unread"
            label={texts.markUnread}
            aria-describedby={id}
            onClick={markUnread}
          />
        ) : (
          <IconButton
            icon="read"
            label={texts.markRead}
            aria-describedby={id}
            onClick={() => onMark("read")}
          />
        )}
        {isArchived ? (
          <IconButton
            icon="unarchive"
            label={texts.unarchive}
            aria-describedby={id}
            onClick={() => onMark("unarchived")}
          />
        ) : (
          <IconButton
            icon="archive"
            label={texts.archive}
            aria-describedby={id}
            onClick={() => onMark("archived")}
          />
        )}
      </div>
    </li>
  );
}

function Text({ title, text, fallback }: Content & { fallback: string }): ReactElement {
  return (
    <>
      <div className="gopush-title" dir="auto">
        {title ?? text ?? fallback}
      </div>
      {title && text && (
        <div className="gopush-text" dir="auto">
          {text}
        </div>
      )}
    </>
  );
}

function Avatar({ url }: { url: string }): ReactElement {
  const [isBroken, setBroken] = useState(false);
  if (isBroken) return <span className="gopush-avatar" />;
  return (
    <img
      className="gopush-avatar"
      src={url}
      alt=""
      loading="lazy"
      referrerPolicy="no-referrer"
      onError={() => setBroken(true)}
    />
  );
}
