/** What a program has observed, and how the observations of two builds differ. */
import type { Sides } from "../sides.ts";

/** A number that a harmless change of timing can move. Rounding would not hide that, as it can cross any boundary. */
export interface Measure {
  readonly amount: number;
  /** Two amounts count as equal if they differ by no more than the larger of their tolerances. */
  readonly tolerance: number;
}

/**
 * Facts by name. A fact that only one side has is not compared, such as the duration of a drain that has failed on the
 * other. Names and texts may refer to a step by its position, as in `#3`, which is left out of the class of a difference.
 * A program that did not end has only the fact `program`.
 */
export type Facts = Record<string, string | Measure>;

/** One fact that differs. */
export interface Difference extends Sides<string | number> {
  readonly fact: string;
  /** Its class, such as `drain: resolves -> rejects` or `seconds of the drain: more`. */
  readonly change: string;
  /** Whether the changed side has a fault that the base lacks, or its program did not end. */
  readonly isFault: boolean;
}

const faultPrefix = "FAULT ";

/** The text of a fact that no release may have, such as a silent loss. It also differs from a missing fact. */
export function fault(text: string): string {
  return faultPrefix + text;
}

/** Whether {@link fault} has made this value. */
export function isFault(value: Facts[string] | undefined): boolean {
  return typeof value === "string" && value.startsWith(faultPrefix);
}

/** A duration in seconds. Its tolerance is a fifth of it, plus `toleranceMs`. */
export function seconds(ms: number, toleranceMs: number): Measure {
  return { amount: Math.round(ms / 100) / 10, tolerance: (toleranceMs + ms / 5) / 1_000 };
}

/** A count that does not depend on timing. */
export function exactly(amount: number): Measure {
  return { amount, tolerance: 0 };
}

/** Compares the facts of one program. */
export function differencesOf(facts: Sides<Facts>): Difference[] {
  const differences: Difference[] = [];
  for (const fact of Object.keys({ ...facts.base, ...facts.changed })) {
    const [base, changed] = [facts.base[fact], facts.changed[fact]];
    // A program that hangs or throws on both sides has compared nothing, which must not pass.
    if (base === changed && fact !== "program") continue;
    if (typeof base === "object" && typeof changed === "object") {
      if (Math.abs(changed.amount - base.amount) <= Math.max(base.tolerance, changed.tolerance)) continue;
      const change = withoutPositions(`${fact}: ${changed.amount > base.amount ? "more" : "less"}`);
      differences.push({ fact, change, base: base.amount, changed: changed.amount, isFault: false });
    } else if ((base !== undefined && changed !== undefined) || isFault(base) || isFault(changed)) {
      const texts = { base: textOf(base), changed: textOf(changed) };
      const change = withoutPositions(`${fact}: ${texts.base} -> ${texts.changed}`);
      differences.push({ fact, change, ...texts, isFault: isFault(changed) });
    }
  }
  return differences;
}

/** A fact's value, for printing. */
export function textOf(value: Facts[string] | undefined): string {
  return typeof value === "object" ? `${value.amount}` : (value ?? "none");
}

function withoutPositions(text: string): string {
  return text.replaceAll(/ #\d+/g, "");
}
