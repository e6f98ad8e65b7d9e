/** The recent activity of a queue, for charts. It is kept only in memory. */

/**
 * A sample of a queue's counts, which is valid until the next sample. `completed` and `failed` are the leader's totals.
 */
export type ActivitySample = [at: number, waiting: number, delayed: number, completed: number, failed: number];

/** What a leader has seen in its term. Times are on the queue's clock. */
export interface Activity {
  /** The leader's member name. */
  readonly leader: string;
  /** Whether another process has led before this leader. */
  readonly hasPredecessor: boolean;
  readonly now: number;
  /** The first sample is from the beginning of the term. */
  readonly samples: readonly ActivitySample[];
}

/** The resolution of the latest samples, and of the older ones. */
export const activityStepsMs = { fine: 5_000, coarse: 60_000 } as const;
/** The number of steps that are kept at each resolution. */
export const activitySteps = 60;

/**
 * Keeps the first sample, and the last one of each step, which leaves about 120 at most. The samples must be in order
 * of time.
 */
export function thinned(samples: readonly ActivitySample[], now: number): ActivitySample[] {
  const { fine, coarse } = activityStepsMs;
  const stepOf = ([at]: ActivitySample): number => {
    const stepMs = now - at <= (activitySteps + 1) * fine ? fine : coarse;
    return now - at > (activitySteps + 1) * coarse ? Number.NEGATIVE_INFINITY : at - (at % stepMs);
  };
  return samples.filter(
    (sample, i) => i === 0 || i === samples.length - 1 || stepOf(sample) !== stepOf(samples[i + 1]!),
  );
}
