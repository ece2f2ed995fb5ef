import { useEffect, useId, useRef, useState, useSyncExternalStore, type ReactElement } from "react";
import type { GopushError, Inboxes, InboxView } from "../browser/index.js";
import { useInboxes, type Result } from "../react/index.js";
import { moveAmongItems, moveAmongTabs, useFocusRescue } from "./focus.js";
import { Icon, IconButton, type IconName } from "./icon.js";
import { Item } from "./item.js";
import type { InboxProps } from "./props.js";
import { Switches } from "./switches.js";
import type { Texts } from "./texts.js";
import { day, hour, useTimeFormat } from "./time.js";

const tabs = {
  inbox: { label: "all", empty: "emptyAll", icon: "bell" },
  unread: { label: "unread", empty: "emptyUnread", icon: "allRead" },
  archived: { label: "archived", empty: "emptyArchived", icon: "archive" },
} as const;

interface PanelProps<T> extends InboxProps<T> {
  /** The view "inbox", which stays loaded for the badge. */
  inbox: Result<Inboxes<T>>;
  error?: GopushError;
  isSignedOut: boolean;
  texts: Texts;
  /** Is called when the user follows a link. */
  onLeave(): void;
}

export const formatCount = (count: number): string => (count > 99 ? "99+" : String(count));

/** The content of the panel: its header, the tabs, the notices and the list. */
export function Panel<T>(props: PanelProps<T>): ReactElement {
  const { inbox, keys, pageSize, texts, isSignedOut } = props;
  const [view, setView] = useState<InboxView>("inbox");
  const [showsSettings, setShowsSettings] = useState(false);
  const [wasUndone, setUndone] = useState(false);
  const otherView = useInboxes<T>(view === "inbox" ? null : keys, { view, pageSize });
  const list = view === "inbox" ? inbox : otherView;
  const format = useTimeFormat(props.locale);
  const rememberFocus = useFocusRescue();
  const id = useId();
  useMarkSeen(inbox);

  function save(change: Promise<void>) {
    setUndone(false);
    change.catch(() => setUndone(true));
  }

  function mute(until: Date | boolean) {
    setShowsSettings(false);
    save(inbox.mute(until));
  }

  const { messages, hasMore } = list;
  const { unread = 0, mutedUntil, categories = [] } = inbox;
  const hasSwitches = keys?.some((entry) => typeof entry !== "string" && entry.label);
  const canMute = categories.some(({ mutable, label, isOn }) => mutable && (isOn || !label));
  const error = list.error ?? props.error;
  const problem = isSignedOut
    ? texts.signedOut
    : error && (error.code === "offline" ? texts.offline : texts.failed);
  const muteFor = (milliseconds: number) => mute(new Date(Date.now() + milliseconds));
  return (
    <div className="gopush-layout" onFocus={rememberFocus}>
      <div className="gopush-header">
        <h2 className="gopush-heading">{texts.title}</h2>
        <IconButton
          icon="allRead"
          label={texts.markAllRead}
          aria-disabled={!unread}
          onClick={() => unread && save(inbox.markRead())}
        />
        <IconButton
          icon={hasSwitches ? "settings" : "moon"}
          label={hasSwitches ? texts.settings : texts.mute}
          aria-disabled={!inbox.messages}
          aria-expanded={showsSettings}
          onClick={() => inbox.messages && setShowsSettings(!showsSettings)}
        />
      </div>
      {showsSettings && inbox.messages && (
        <div className="gopush-settings">
          {hasSwitches && (
            <Switches
              categories={categories.filter(({ label }) => label)}
              texts={texts}
              onSwitch={(key, isOn) => save(inbox.setCategory(key, isOn))}
            />
          )}
          {canMute && (
            <div className="gopush-choices" role="group" aria-label={texts.mute}>
              <Button label={texts.muteHour} onClick={() => muteFor(hour)} />
              <Button label={texts.muteDay} onClick={() => muteFor(day)} />
              <Button label={texts.muteForever} onClick={() => mute(true)} />
            </div>
          )}
        </div>
      )}
      <div
        className="gopush-tabs"
        role="tablist"
        aria-label={texts.title}
        onKeyDown={moveAmongTabs}
      >
        {(Object.keys(tabs) as InboxView[]).map((name) => (
          <button
            key={name}
            id={id + name}
            type="button"
            className="gopush-tab"
            role="tab"
            aria-selected={name === view}
            aria-controls={id}
            tabIndex={name === view ? 0 : -1}
            onClick={() => setView(name)}
          >
            {texts[tabs[name].label]}
            {name === "unread" && unread > 0 && (
              <span className="gopush-count">{formatCount(unread)}</span>
            )}
          </button>
        ))}
      </div>
      <div role="status">
        {problem && messages && (
          <div className="gopush-notice" data-kind="warning">
            {problem}
          </div>
        )}
        {mutedUntil && (
          <div className="gopush-notice">
            {mutedUntil.getUTCFullYear() < 9999
              ? texts.mutedUntil(format.exact(mutedUntil))
              : texts.muted}
            <Button label={texts.unmute} onClick={() => mute(false)} />
          </div>
        )}
      </div>
      {wasUndone && (
        <div className="gopush-notice" data-kind="error" role="alert">
          {texts.undone}
          <Button label={texts.dismiss} onClick={() => setUndone(false)} />
        </div>
      )}
      <div key={view} id={id} className="gopush-scroll" role="tabpanel" aria-labelledby={id + view}>
        {!messages &&
          (problem ? <Empty icon="problem" text={problem} /> : <Skeleton label={texts.loading} />)}
        {messages?.length === 0 && !hasMore && (
          <Empty icon={tabs[view].icon} text={texts[tabs[view].empty]} />
        )}
        {!!messages?.length && (
          <ul className="gopush-list" onKeyDown={moveAmongItems}>
            {messages.map((message) => (
              <Item
                key={`${message.key} ${message.firstId ?? message.id}`}
                {...props}
                {...{ message, format }}
                onMark={(mark) => save(list.mark([message], mark))}
              />
            ))}
          </ul>
        )}
        {hasMore && (
          <More key={messages?.at(-1)?.id} label={texts.loadMore} loadMore={list.loadMore} />
        )}
      </div>
    </div>
  );
}

function watchVisibility(onChange: () => void): () => void {
  document.addEventListener("visibilitychange", onChange);
  return () => document.removeEventListener("visibilitychange", onChange);
}

/** Marks the messages as seen while the page is visible. A hidden page must not cancel wake-ups. */
function useMarkSeen({ status, categories, unseen, markSeen }: Result<Inboxes>): void {
  const isVisible = useSyncExternalStore(
    watchVisibility,
    () => !document.hidden,
    () => false,
  );
  const newest = categories?.map(({ newestId }) => newestId).join();
  // A refusal restores the count, which must not cause another attempt at once.
  const attempted = useRef<string>(undefined);
  useEffect(() => {
    if (status !== "live") attempted.current = undefined;
    if (status !== "live" || !isVisible || !unseen || attempted.current === newest) return;
    attempted.current = newest;
    markSeen().catch(() => {});
  }, [status, isVisible, unseen, newest, markSeen]);
}

function Button({ label, onClick }: { label: string; onClick(): void }): ReactElement {
  return (
    <button type="button" className="gopush-button" onClick={onClick}>
      {label}
    </button>
  );
}

function Empty({ icon, text }: { icon: IconName; text: string }): ReactElement {
  return (
    <div className="gopush-empty" role="status">
      <Icon name={icon} />
      {text}
    </div>
  );
}

function Skeleton({ label }: { label: string }): ReactElement {
  return (
    <div role="status">
      <span className="gopush-hidden">{label}</span>
      {[1, 2, 3, 4].map((row) => (
        <div key={row} className="gopush-skeleton" />
      ))}
    </div>
  );
}

/** A button that loads the next page. It also does so when it scrolls into view. */
function More({ label, loadMore }: { label: string; loadMore(): void }): ReactElement {
  const ref = useRef<HTMLButtonElement>(null);
  useEffect(() => {
    if (!globalThis.IntersectionObserver) return; // The DOM of an app's unit tests may lack it.
    const observer = new IntersectionObserver(
      (entries) => entries.at(-1)!.isIntersecting && loadMore(),
    );
    observer.observe(ref.current!);
    return () => observer.disconnect();
  }, [loadMore]);
  return (
    <button ref={ref} type="button" className="gopush-button gopush-more" onClick={loadMore}>
      {label}
    </button>
  );
}
