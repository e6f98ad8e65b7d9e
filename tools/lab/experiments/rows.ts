/** Figures of experiments over many runs, with goals and published values. */

/** One measured figure. */
export interface Row {
  readonly figure: string;
  readonly peers: number;
  readonly runs: number;
  readonly median: number;
  /** The 99th percentile. With fewer than a hundred runs, it is the worst value. For shares, it is the lowest. */
  readonly p99: number;
  /** The goal of the median. Null if there is none. */
  readonly goal: number | null;
  readonly met: boolean | null;
}

/** A figure of an experiment, with the published value. */
export interface ExperimentRow extends Row {
  readonly experiment: string;
  /** The published value. Null if there is none. */
  readonly published: number | null;
  /** The publication, and its number of peers. */
  readonly source: string | null;
}

/** The goal of a figure. */
export interface Goal {
  readonly goal: number | null;
  /** Whether the figure is a share, so that more is better. Default: less is better. */
  readonly isShare?: boolean;
  /** A goal for `p99`. Default: none. */
  readonly goalOfWorst?: number;
  /**
   * Allowed relative difference to the goal, for reproduced figures. Default: any value at least as good as the goal
   * passes.
   */
  readonly within?: number;
}

/** The goal and the published value of a figure. */
export interface Target extends Goal {
  readonly published?: number;
  readonly source?: string;
}

/** Makes the row of a figure. Its median must meet the goal, and `p99` must meet `goalOfWorst`. */
export function row(figure: string, peers: number, values: readonly number[], goalOf: Goal): Row {
  const { goal, goalOfWorst, isShare = false, within } = goalOf;
  // NaN counts as the worst value. In a plain comparison, it would make the order random.
  const sorted = values.toSorted(
    (a, b) => Number(Number.isNaN(a)) - Number(Number.isNaN(b)) || (isShare ? b - a : a - b),
  );
  const median = rounded(valueAt(sorted, 0.5));
  const p99 = rounded(valueAt(sorted, 0.99));
  const isWithin = (value: number, limit: number) => {
    if (within !== undefined) return Math.abs(value - limit) <= within * limit;
    return isShare ? value >= limit : value <= limit;
  };
  const isMet = (limit: number) => isWithin(median, limit) && (goalOfWorst === undefined || isWithin(p99, goalOfWorst));
  const met = goal === null ? null : isMet(goal);
  return { figure, peers, runs: values.length, median, p99, goal, met };
}

/** Makes the row of a figure, with the published value. */
export function experimentRow(
  experiment: string,
  figure: string,
  peers: number,
  values: readonly number[],
  target: Target,
): ExperimentRow {
  const { goal, met, ...measured } = row(figure, peers, values, target);
  const { published = null, source = null } = target;
  return { experiment, ...measured, published, source, goal, met };
}

/** The value that this share of all values does not exceed: 0.5 gives the median. */
export function quantile(values: readonly number[], share: number): number {
  return valueAt(
    values.toSorted((a, b) => a - b),
    share,
  );
}

/** The average. NaN without values. */
export function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

function valueAt(sorted: readonly number[], share: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? Number.NaN;
}

function rounded(value: number): number {
  return Number(value.toPrecision(4));
}
