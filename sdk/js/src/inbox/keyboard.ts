import { useEffect } from "react";
import { findLinks } from "./focus.js";

/**
 * Handles the keys that are pressed in the panel around the given element, and hides them from the
 * page. A menu or a focus trap around the bell would otherwise move the focus too. Such components
 * capture keys at the document, so only a listener at the window comes before them.
 */
export function useKeyboard(layout: { current: HTMLElement | null }): void {
  useEffect(() => {
    const panel = layout.current!.parentElement!;
    const view = panel.ownerDocument.defaultView!;
    const listener = (event: KeyboardEvent) => handleKey(event, panel);
    view.addEventListener("keydown", listener, true);
    return () => view.removeEventListener("keydown", listener, true);
  }, [layout]);
}

function handleKey(event: KeyboardEvent, panel: HTMLElement): void {
  const { key } = event;
  const target = (panel.getRootNode() as Document | ShadowRoot).activeElement;
  // The app keeps its shortcuts, and its own fields in an item keep their keys.
  if (event.altKey || event.ctrlKey || event.metaKey) return;
  if (!target?.matches("[class^=gopush-]") || !panel.contains(target)) return;
  if (!/^(Tab|Enter| |Home|End|Arrow.*)$/.test(key)) return;
  if (key === "Tab" && isLastStop(panel, target, event.shiftKey)) return;
  event.stopPropagation();
  // After Archive, the next item has the focus, and a key that is still down would open it.
  if (key === "Enter" && event.repeat) return event.preventDefault();

  const choice = findNextChoice(target, key);
  const next = choice ?? findNextItem(panel, target, key);
  if (next) event.preventDefault();
  next?.focus();
  choice?.click();
}

/** Reports whether Tab leaves the panel, which a focus trap must know. */
function isLastStop(panel: HTMLElement, target: Element, isBackwards: boolean): boolean {
  const stops = [...panel.querySelectorAll("a, button:not([tabindex='-1'])")];
  return target === stops.at(isBackwards ? 0 : -1);
}

/** Returns the tab or the category that a key selects. */
function findNextChoice(target: Element, key: string): HTMLElement | undefined {
  if (!target.matches("[role=tab], [role=radio]")) return undefined;
  const choices = [...target.parentElement!.querySelectorAll("button")];
  const current = choices.indexOf(target as HTMLButtonElement);
  const step = getComputedStyle(target).direction === "rtl" ? -1 : 1;
  const next = { ArrowLeft: current - step, ArrowRight: current + step, Home: 0, End: -1 }[key];
  return next === undefined ? undefined : choices.at(next % choices.length);
}

/** Returns the item to which a key moves the focus. */
function findNextItem(panel: HTMLElement, target: Element, key: string): HTMLElement | undefined {
  const links = findLinks(panel);
  const last = links.length - 1;
  const current = target.matches(".gopush-more")
    ? links.length
    : links.findIndex((link) => link.parentElement!.contains(target));
  const next = { ArrowUp: current - 1, ArrowDown: current + 1, Home: 0, End: last }[key];
  return next === undefined ? undefined : links[Math.max(0, Math.min(next, last))];
}
