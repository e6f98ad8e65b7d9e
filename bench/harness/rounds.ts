/** The order of turns, and statistics over rounds. Both cancel the drift of a machine's speed. */
import { threeDigits } from "../statistics.ts";

/** The median and the quartiles of the per-round ratios. */
export interface Ratio {
  readonly q1: number;
  readonly median: number;
  readonly q3: number;
}

/**
 * Every other round runs backward, so that a steady drift favors no system. The systems at both ends then rest longest,
 * and V8 shrinks the heap of a resting process, so the order also rotates.
 */
export function orderOf<System>(systems: readonly System[], round: number): readonly System[] {
  const first = Math.floor(round / 2) % systems.length;
  const rotated = [...systems.slice(first), ...systems.slice(0, first)];
  return round % 2 === 0 ? rotated : rotated.reverse();
}

/**
 * A quantile of the rounds that have a value, or NaN. It is interpolated, because with few and noisy rounds, taking the
 * larger of two middle ratios would make each system look slower than the other.
 */
export function quantileOfRounds(values: readonly number[], share: number): number {
  const sorted = Float64Array.from(values.filter((value) => !Number.isNaN(value))).sort();
  if (sorted.length === 0) return Number.NaN;
  const rank = share * (sorted.length - 1);
  const [lower, upper] = [sorted[Math.floor(rank)]!, sorted[Math.ceil(rank)]!];
  return lower === upper ? lower : lower + (upper - lower) * (rank % 1);
}

/** The interpolated median; see {@link quantileOfRounds}. */
export function medianOfRounds(values: readonly number[]): number {
  return quantileOfRounds(values, 0.5);
}

/** Divides values of the same round. Skips rounds without a finite ratio, and returns null if none is left. */
export function ratioOf(ours: readonly number[], theirs: readonly number[]): Ratio | null {
  const ratios = ours.map((value, round) => value / (theirs[round] ?? Number.NaN)).filter(Number.isFinite);
  const at = (share: number): number => rounded(quantileOfRounds(ratios, share))!;
  return ratios.length === 0 ? null : { q1: at(0.25), median: at(0.5), q3: at(0.75) };
}

/** The rounded median of the finite values, or null if there are none. */
export function medianOf(values: readonly number[]): number | null {
  return rounded(medianOfRounds(values.filter(Number.isFinite)));
}

/** Three significant digits, or null if the value is not finite. */
export function rounded(value: number): number | null {
  return Number.isFinite(value) ? threeDigits(value) : null;
}
