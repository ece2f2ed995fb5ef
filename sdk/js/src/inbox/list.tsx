import { useEffect, useRef, type ReactElement } from "react";
import type { Inboxes, InboxMessage, InboxView } from "../browser/index.js";
import type { Result } from "../react/index.js";
import { useAim } from "./gestures.js";
import { Icon, type IconName } from "./icon.js";
import type { Texts } from "./texts.js";

const emptyViews = {
  inbox: { text: "emptyAll", icon: "bell" },
  unread: { text: "emptyUnread", icon: "allRead" },
  archived: { text: "emptyArchived", icon: "archive" },
} as const;

interface ListProps<T> {
  list: Result<Inboxes<T>>;
  view: InboxView;
  problem?: string;
  texts: Texts;
  children(message: InboxMessage<T>): ReactElement;
}

/** The messages of a view, or the reason why there are none. */
export function List<T>({ list, view, problem, texts, children }: ListProps<T>): ReactElement {
  const { messages, hasMore, loadMore } = list;
  if (!messages)
    return problem ? <Empty icon="problem" text={problem} /> : <Skeleton label={texts.loading} />;
  if (messages.length === 0 && !hasMore)
    return <Empty icon={emptyViews[view].icon} text={texts[emptyViews[view].text]} />;
  return (
    <>
      {messages.length > 0 && <Rows rows={messages.map(children)} />}
      {hasMore && <More key={messages.at(-1)?.id} label={texts.loadMore} loadMore={loadMore} />}
    </>
  );
}

function Rows({ rows }: { rows: ReactElement[] }): ReactElement {
  const aim = useAim(rows.map(({ key }) => key!));
  return (
    <ul className="gopush-list" {...aim}>
      {rows}
    </ul>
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
      {[1, 2].map((row) => (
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
