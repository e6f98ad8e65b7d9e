/**
 * A button for which one gesture is one action.
 *
 * An action often ends before the second click of a double click. By then the next job has moved under the pointer, or
 * Resume has become Pause, so disabling the clicked button is not enough. All such buttons rest for a moment instead.
 */
import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";

/** The usual limit of a double click. Browsers count the clicks of a mouse, but not always the taps of a finger. */
const restMs = 500;

const isResting = signal(false);
let timer: ReturnType<typeof setTimeout> | undefined;

/** Makes all guarded buttons ignore clicks for a moment. Call it when an action begins, and when it ends. */
export function restButtons(): void {
  isResting.value = true;
  clearTimeout(timer);
  timer = setTimeout(() => {
    isResting.value = false;
  }, restMs);
}

interface GuardedButtonProps {
  readonly children: ComponentChildren;
  /** Replaces the label while the action runs. */
  readonly busyLabel?: string;
  readonly title?: string | undefined;
  readonly disabled?: boolean;
  /** The user must confirm this first. */
  readonly question?: string;
  run(): Promise<unknown>;
}

/** A button that changes something. It ignores clicks while its action runs, and just after any other action. */
export function GuardedButton({ children, busyLabel, title, disabled = false, question, run }: GuardedButtonProps) {
  const [isBusy, setBusy] = useState(false);
  const onClick = async ({ detail }: MouseEvent): Promise<void> => {
    // The first click may also have been on a link or on Cancel, which has brought this button under the pointer.
    if (isBusy || isResting.value || detail > 1) return;
    if (question !== undefined && !confirm(question)) return;
    setBusy(true);
    await run();
    setBusy(false);
  };
  // A button that is really disabled would lose the keyboard's focus.
  return (
    <button type="button" disabled={disabled} aria-disabled={isBusy || isResting.value} title={title} onClick={onClick}>
      {(isBusy && busyLabel) || children}
    </button>
  );
}
