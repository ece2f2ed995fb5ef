// A click acts once, and on what the user has seen. Most controls of the inbox change what is under
// the pointer: after Archive, the next notification has its own Archive button at the same place.

import { useLayoutEffect, useRef, type DOMAttributes, type MouseEvent } from "react";

/** Nobody can notice a change and aim again within this many milliseconds. */
const reactionTime = 500;
/** A pointer within this many pixels counts as being at the same place. */
const radius = 24;

interface Point {
  clientX: number;
  clientY: number;
}

const distance = (a: Point, b: Point) => Math.hypot(a.clientX - b.clientX, a.clientY - b.clientY);

/**
 * Ignores the rest of the double click or double tap that a click may begin. It listens at the
 * window, because the first click may close the list, and the second would then hit the page.
 */
export function ignoreRepeats({ nativeEvent: first }: MouseEvent): void {
  if (first.detail === 0) return; // A key or a script has clicked.
  const until = performance.now() + reactionTime;
  const listeners = new AbortController();
  const options = { capture: true, signal: listeners.signal };
  let pointerType: string | undefined;

  function check(click: globalThis.MouseEvent) {
    if (pointerType === undefined) return; // A label passes the first click on to its field.
    // Safari does not count taps. A user who keeps clicking intends more than one action.
    const mayRepeat = click.detail > (pointerType === "mouse" ? 1 : 0);
    const isRepeat = click.detail === 2 || (mayRepeat && performance.now() < until);
    // Android also counts a quick tap on the next row as the second tap of a double tap.
    if (!isRepeat || distance(click, first) > radius) return listeners.abort();
    click.preventDefault();
    click.stopImmediatePropagation();
  }
  first.view?.addEventListener(
    "pointerdown",
    (press) => (pointerType = press.pointerType),
    options,
  );
  first.view?.addEventListener("click", check, options);
}

/**
 * Returns the handlers with which a list ignores a click on a row that has just taken the place of
 * another one, for example because a notification has arrived. `rows` has the rows' IDs.
 */
export function useAim(rows: string[]): DOMAttributes<HTMLElement> {
  const shown = useRef(rows);
  const mouse = useRef<Point>(undefined);
  /** The first row that has changed, and where the mouse was then. */
  const shift = useRef<{ index: number; until: number; mouse?: Point }>(undefined);
  const firstShifted = () =>
    shift.current && performance.now() < shift.current.until ? shift.current.index : Infinity;

  useLayoutEffect(() => {
    const changed = shown.current.findIndex((id, i) => id !== rows[i]);
    shown.current = rows;
    if (changed < 0) return;
    const index = Math.min(changed, firstShifted());
    shift.current = { index, until: performance.now() + reactionTime, mouse: mouse.current };
  });

  return {
    onPointerMove({ pointerType, clientX, clientY }) {
      if (pointerType !== "mouse") return;
      const point = { clientX, clientY };
      const aimed = shift.current?.mouse;
      const hasLeft = !aimed || distance(point, aimed) > radius;
      // A real mouse never reports a move to where it already is, but an app's test does that
      // before each click.
      const isAimedAgain = mouse.current && distance(point, mouse.current) === 0;
      if (hasLeft || isAimedAgain) shift.current = undefined;
      mouse.current = point;
    },
    onClickCapture(click) {
      const list = [...click.currentTarget.children];
      const index = list.findIndex((row) => row.contains(click.target as Node));
      if (click.detail === 0 || index < firstShifted()) return;
      click.preventDefault();
      click.stopPropagation();
    },
  };
}
