/** The order of turns, and statistics over rounds. Both cancel the drift of a machine's speed. */
import { quantile } from "../../tools/lab/experiments/rows.js";

/** The median and the quartiles of the per-round ratios. */
export interface Ratio {
  readonly q1: number;
  readonly median: number;
  readonly q3: number;
}

/** Every other round runs backward, so that a steady drift favors no system. */
export function orderOf<System>(systems: readonly System[], round: number): readonly System[] {
  return round % 2 === 0 ? systems : systems.toReversed();
}

/** Divides values of the same round. Skips rounds without a finite ratio, and returns null if none is left. */
export function ratioOf(ours: readonly number[], theirs: readonly number[]): Ratio | null {
  const ratios = ours.map((value, round) => value / (theirs[round] ?? Number.NaN)).filter(Number.isFinite);
  const at = (share: number): number => rounded(quantile(ratios, share))!;
  return ratios.length === 0 ? null : { q1: at(0.25), median: at(0.5), q3: at(0.75) };
}

/** The rounded median of the finite values, or null if there are none. */
export function medianOf(values: readonly number[]): number | null {
  return rounded(quantile(values.filter(Number.isFinite), 0.5));
}

/** Three significant digits, or null if the value is not finite. */
export function rounded(value: number): number | null {
  return Number.isFinite(value) ? Number(value.toPrecision(3)) : null;
}

/** The sum, which is 0 without values. */
export function sum(values: readonly number[]): number {
  return values.reduce((all, value) => all + value, 0);
}
