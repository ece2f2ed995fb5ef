import { useEffect, useRef, type ReactElement, type ReactNode } from "react";
import { hasFocus } from "./focus.js";

/** The pixels between the popover and its anchor, and between the popover and the window's edge. */
const margin = 8;

interface PopoverProps {
  anchor: { current: HTMLElement | null };
  label: string;
  setOpen(isOpen: boolean): void;
  children: ReactNode;
}

/** A dialog beside its anchor. Escape closes it, and so does a click or the focus outside it. */
export function Popover({ anchor, label, setOpen, children }: PopoverProps): ReactElement {
  const ref = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const popover = ref.current!;
    const button = anchor.current!;
    // In the browser's top layer, no ancestor can clip or cover the popover.
    popover.popover = "manual";
    popover.togglePopover?.(true);
    const update = () => place(popover, button.getBoundingClientRect());
    update();
    if (hasFocus(button)) popover.focus({ preventScroll: true });

    const closeIfOutside = (event: Event) =>
      event.composedPath().includes(popover.parentElement!) || setOpen(false);
    const listeners = new AbortController();
    const options = { capture: true, signal: listeners.signal };
    window.addEventListener("resize", update, options);
    window.addEventListener("scroll", update, options);
    document.addEventListener("pointerdown", closeIfOutside, options);
    document.addEventListener("focusin", closeIfOutside, options);
    document.addEventListener(
      "keydown",
      (event) => {
        if (event.key !== "Escape") return;
        event.preventDefault(); // A dialog of the app that contains the bell stays open.
        button.focus();
        setOpen(false);
      },
      options,
    );
    return () => listeners.abort();
  }, [anchor, setOpen]);
  return (
    <div
      ref={ref}
      className="gopush-panel gopush-popover"
      role="dialog"
      aria-label={label}
      tabIndex={-1}
    >
      {children}
    </div>
  );
}

/** Opens the popover towards the middle of the window, and keeps it inside the window. */
function place(popover: HTMLElement, anchor: DOMRect): void {
  const { clientWidth } = document.documentElement;
  const width = popover.offsetWidth;
  const left = anchor.left > clientWidth / 2 ? anchor.right - width : anchor.left;
  const spaceBelow = innerHeight - anchor.bottom;
  const isBelow = spaceBelow >= anchor.top;
  Object.assign(popover.style, {
    left: `${Math.max(margin, Math.min(left, clientWidth - width - margin))}px`,
    top: isBelow ? `${anchor.bottom + margin}px` : "auto",
    bottom: isBelow ? "auto" : `${innerHeight - anchor.top + margin}px`,
    maxHeight: `${Math.max(spaceBelow, anchor.top) - 2 * margin}px`,
    visibility: "visible",
  });
}
