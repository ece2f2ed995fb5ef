import { useEffect, useRef, type FocusEvent, type KeyboardEvent } from "react";

const findLinks = (parent: Element) => [...parent.querySelectorAll<HTMLElement>(".gopush-link")];

/** Unlike the selector :focus, this also works while the window is not the active one. */
export function hasFocus(element: Element): boolean {
  return (element.getRootNode() as Document | ShadowRoot).activeElement === element;
}

/** Moves the focus among the tabs, and selects the tab that gets it. */
export function moveAmongTabs(event: KeyboardEvent<HTMLElement>): void {
  const tabs = [...event.currentTarget.querySelectorAll("button")];
  const current = tabs.indexOf(event.target as HTMLButtonElement);
  const step = getComputedStyle(event.currentTarget).direction === "rtl" ? -1 : 1;
  const next = { ArrowLeft: current - step, ArrowRight: current + step, Home: 0, End: -1 }[
    event.key
  ];
  if (next === undefined || event.altKey || event.metaKey) return;
  event.preventDefault();
  const tab = tabs.at(next % tabs.length)!;
  tab.focus();
  tab.click();
}

/** Moves the focus among the items of the list. */
export function moveAmongItems(event: KeyboardEvent<HTMLElement>): void {
  const target = event.target as HTMLElement;
  if (!target.matches(".gopush-link, .gopush-action, .gopush-button")) return; // The app's own fields keep their keys.
  const links = findLinks(event.currentTarget);
  const current = links.findIndex((link) => link.parentElement!.contains(target));
  const next = { ArrowUp: current - 1, ArrowDown: current + 1, Home: 0, End: links.length - 1 }[
    event.key
  ];
  if (next === undefined) return;
  event.preventDefault();
  links[next]?.focus();
}

/**
 * Keeps the focus in the panel when the focused element disappears, as an archived item does. The
 * item that takes its place gets the focus, or else the panel. It returns the handler of `onFocus`.
 */
export function useFocusRescue(): (event: FocusEvent<HTMLElement>) => void {
  const last = useRef<{ target: Element; panel: HTMLElement; index: number }>(undefined);
  // The effect runs after the element has disappeared, so this must be read during the render.
  const hadFocus = last.current && hasFocus(last.current.target);
  useEffect(() => {
    if (!hadFocus || !last.current || last.current.target.isConnected) return;
    const { panel, index } = last.current;
    const links = findLinks(panel);
    (links[Math.min(index, links.length - 1)] ?? panel).focus({ preventScroll: true });
  });
  return ({ target, currentTarget }) => {
    const links = findLinks(currentTarget);
    const index = target.matches(".gopush-more")
      ? links.length
      : links.findIndex((link) => link.parentElement!.contains(target));
    last.current = { target, panel: currentTarget.parentElement!, index };
  };
}
