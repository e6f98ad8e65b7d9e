import type { RefObject } from "preact";
import { useLayoutEffect } from "preact/hooks";

/**
 * If a render removes the element that has the focus, gives the focus to `successor`. Otherwise a keyboard user would have to
 * start again at the top of the page.
 */
export function useFocusSuccessor(successor: RefObject<HTMLElement | null>): void {
  const before = document.activeElement;
  useLayoutEffect(() => {
    if (before?.isConnected === false) successor.current?.focus({ preventScroll: true });
  });
}
