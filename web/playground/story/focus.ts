import type { RefObject } from "preact";
import { useLayoutEffect } from "preact/hooks";

/**
 * If a render removes the element that has the focus, gives the focus to `heir`. Otherwise a keyboard user would have to
 * start again at the top of the page.
 */
export function useFocusHeir(heir: RefObject<HTMLElement | null>): void {
  const before = document.activeElement;
  useLayoutEffect(() => {
    if (before?.isConnected === false) heir.current?.focus({ preventScroll: true });
  });
}
