/** Distinguishes a figure that keeps growing from one that is noisy or has leveled off. */
import { quantile } from "../../tools/lab/experiments/rows.ts";
import { median } from "../statistics.ts";

/** How a figure has developed. */
export interface Trend {
  /** The median of each quarter of the samples. */
  readonly quarters: readonly number[];
  /** From the second quarter to the last. */
  readonly rise: number;
  readonly keepsGrowing: boolean;
}

/**
 * Caches and retention fill up at first, so the first quarter does not count. A figure keeps growing if:
 *
 * - its median has risen by more than `resolution` from the second quarter to the last,
 * - the middle halves of those quarters' samples do not overlap, as they would for noise or a file's compactions, and
 * - at least a quarter of that rise came after the third quarter. Steady growth has half of it there, and a step none.
 *
 * @param samples - at equal intervals
 * @param resolution - the largest rise that is insignificant, even without noise
 */
export function trendOf(samples: readonly number[], resolution: number): Trend {
  const parts = quartersOf(samples);
  const quarters = parts.map(median);
  const [, second, third, last] = quarters as [number, number, number, number];
  const rise = last - second;
  const isBeyondNoise = quantile(parts[3]!, 0.25) > quantile(parts[1]!, 0.75);
  return { quarters, rise, keepsGrowing: rise > resolution && isBeyondNoise && last - third >= rise / 4 };
}

function quartersOf(samples: readonly number[]): number[][] {
  if (samples.length < 4) throw new RangeError(`a trend needs four samples, not ${samples.length}`);
  const startOf = (quarter: number): number => Math.round((quarter * samples.length) / 4);
  return [0, 1, 2, 3].map((quarter) => samples.slice(startOf(quarter), startOf(quarter + 1)));
}
