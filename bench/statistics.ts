/** The arithmetic that the benchmarks share. */
import { quantile } from "../tools/lab/experiments/rows.ts";

/** The middle value, or the larger of the two middle values. NaN without values. */
export function median(values: readonly number[]): number {
  return quantile(values, 0.5);
}

/** The sum, which is 0 without values. */
export function sum(values: readonly number[]): number {
  return values.reduce((all, value) => all + value, 0);
}

/** Rounds to three significant digits. */
export function threeDigits(value: number): number {
  return Number(value.toPrecision(3));
}
