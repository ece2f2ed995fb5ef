// The build replaces React with Preact in this file and in all that it imports.

import { render, type ComponentChild } from "preact";
import { useLayoutEffect, useRef, type MouseEvent } from "react";
import type { InboxMessage } from "../browser/index.js";
import { Bell, type BellProps } from "../inbox/bell.js";
import { styles } from "../inbox/styles.js";
import { GopushProvider, type ProviderProps } from "../react/index.js";
import type { ClickDetail, CountDetail, RenderItem } from "./types.js";

const hostStyles = `
:host { display: inline-block; vertical-align: middle; }
:host([inline]:not([inline=false i])) { display: block; }
:host([hidden]) { display: none !important; }`;

type ViewProps = Omit<BellProps, "renderItem"> & { renderItem?: RenderItem };

/** Shows the component in the element's shadow root, and turns its callbacks into events. */
export function showView(host: HTMLElement, provider: ProviderProps, props: ViewProps): void {
  const { renderItem } = props;

  function emit(type: string, detail: ClickDetail | CountDetail, cancelable = false) {
    return host.dispatchEvent(
      new CustomEvent(type, { detail, cancelable, bubbles: true, composed: true }),
    );
  }

  function click(event: MouseEvent, detail: ClickDetail) {
    const url = event.currentTarget.getAttribute("href") ?? undefined;
    if (!emit("gopush-click", { ...detail, url }, true)) event.preventDefault();
  }

  const view = (
    <GopushProvider {...provider}>
      <Bell
        {...props}
        renderItem={renderItem && ((message) => <AppContent {...{ message, renderItem }} />)}
        onItemClick={(message, event) => click(event, { message })}
        onActionClick={(message, event, action) => click(event, { message, action })}
        onCount={(counts) => emit("gopush-count", counts)}
      />
    </GopushProvider>
  );
  render(view as ComponentChild, host.shadowRoot ?? createRoot(host));
}

export function clearView({ shadowRoot }: HTMLElement): void {
  if (shadowRoot) render(null, shadowRoot);
}

function createRoot(host: HTMLElement): ShadowRoot {
  // A strict content security policy would block a style element.
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(hostStyles + styles);
  // Routers find the links only in an open root.
  const root = host.attachShadow({ mode: "open" });
  root.adoptedStyleSheets = [sheet];
  return root;
}

/** Shows the app's own nodes. They stay until the message changes, and so keep the focus. */
function AppContent({ message, renderItem }: { message: InboxMessage; renderItem: RenderItem }) {
  const ref = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    try {
      ref.current!.replaceChildren(renderItem(message) ?? "");
    } catch (error) {
      reportError(error); // One odd payload must not break the list.
    }
  }, [renderItem, message.id, message.isRead, message.isArchived]);
  return <div ref={ref} />;
}
