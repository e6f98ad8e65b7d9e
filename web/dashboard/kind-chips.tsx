import type { Signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { formatNumber } from "./format.ts";

/** Buttons that choose the kinds of rows in a list, with the number of rows of each kind. */
export function KindChips<Kind extends string>(props: {
  readonly kinds: readonly (readonly [kind: Kind, words: string])[];
  readonly shown: Signal<ReadonlySet<Kind>>;
  countOf(kind: Kind): number;
  signOf?(kind: Kind): ComponentChildren;
}) {
  const { kinds, shown, countOf, signOf } = props;
  const toggle = (kind: Kind) => {
    const next = new Set(shown.value);
    if (!next.delete(kind)) next.add(kind);
    shown.value = next;
  };
  return (
    <fieldset class="chips">
      <legend class="unseen">Filter by event type</legend>
      {kinds.map(([kind, text]) => (
        <button type="button" key={kind} class="chip" aria-pressed={shown.value.has(kind)} onClick={() => toggle(kind)}>
          {signOf?.(kind)} {text} {formatNumber(countOf(kind))}
        </button>
      ))}
    </fieldset>
  );
}
