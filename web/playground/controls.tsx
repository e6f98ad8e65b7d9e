/**
 * Controls that keep what the user is doing to them. While a run plays, the page is rendered several times a second,
 * and each render writes a control's `value` again. That would undo a drag or a typed digit before it is complete.
 */
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

/** What the user has made of an input so far. */
interface Draft {
  readonly text: string;
  /** False while the user only holds a slider. */
  readonly isEdited: boolean;
}

/**
 * Lets an input show the run's value, except while the user holds or edits it.
 *
 * @param commit - gets the new value, once, when the user releases the slider, presses Enter or leaves the field
 * @returns the text that the input shows, and the properties for an input that is a `field` or a `slider`
 */
export function useDraft(value: string, commit: (text: string) => void) {
  // Several events end an edit, and they can come without a render between them, so the draft is not a state.
  const draft = useRef<Draft | undefined>(undefined);
  const [, setTurn] = useState(0);
  const keep = (next: Draft | undefined) => {
    draft.current = next;
    setTurn((turn) => turn + 1);
  };
  const finish = () => {
    const last = draft.current;
    keep(undefined);
    if (last?.isEdited) commit(last.text);
  };
  const { text, isEdited } = draft.current ?? { text: value, isEdited: false };
  const field = {
    value: text,
    onInput: (event: Event) => keep({ text: (event.currentTarget as HTMLInputElement).value, isEdited: true }),
    onChange: finish,
    onBlur: finish,
  };
  const slider = {
    ...field,
    onPointerDown: ({ button }: PointerEvent) => {
      if (button === 0) keep({ text, isEdited });
    },
    // A drag that ends where it began has no change event.
    onPointerUp: finish,
    // The finger scrolls the page instead.
    onPointerCancel: () => keep(undefined),
  };
  return { text, isEdited, field, slider };
}

/** The options of a {@link Choice}, and the chosen one. */
export interface ChoiceProps {
  readonly value: string;
  /** The list's name for screen readers. */
  readonly "aria-label": string;
  readonly class?: string;
  readonly title?: string;
  readonly children: ComponentChildren;
  onChoose(value: string): void;
}

/** A drop-down list. It is written to only when `value` changes, so a render does not disturb the open list. */
export function Choice({ value, onChoose, ...rest }: ChoiceProps) {
  const select = useRef<HTMLSelectElement>(null);
  useLayoutEffect(() => {
    select.current!.value = value;
  }, [value]);
  return <select {...rest} ref={select} onChange={(event) => onChoose(event.currentTarget.value)} />;
}
