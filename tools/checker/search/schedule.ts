/** Shares the time of a search between its sources. */
import type { Job, Outcome, Source } from "./job.ts";

/** What a schedule needs. */
export interface ScheduleSettings {
  /** The number of jobs that run at once. */
  readonly parallel: number;
  /** Ends the search, and cuts off the running jobs. */
  readonly signal: AbortSignal;
  started(job: Job): void;
  ended(job: Job, outcome: Outcome): void;
}

/** A job that has just started has used no time. Without this charge, one source could take every free core. */
const startChargeMs = 1_000;

/**
 * Runs jobs until the signal fires or none is left. A free core goes to the source that has used the least time.
 *
 * @returns the names of the work that was not reached
 */
export async function runSchedule(sources: readonly Source[], settings: ScheduleSettings): Promise<string[]> {
  const { parallel, signal } = settings;
  const running = new Map<Promise<void>, Source>();
  const usedMs = new Map(sources.map((source) => [source, 0]));
  const charge = (source: Source, ms: number): void => void usedMs.set(source, usedMs.get(source)! + ms);
  const notStarted: string[] = [];

  async function untilAtMost(count: number): Promise<void> {
    while (running.size > count) {
      const [since, busy] = [performance.now(), [...running.values()]];
      await Promise.race(running.keys());
      for (const source of busy) charge(source, performance.now() - since);
    }
  }

  function take(): [Source, Job] | undefined {
    for (const source of sources.toSorted((one, other) => usedMs.get(one)! - usedMs.get(other)!)) {
      const job = source.next();
      if (job !== undefined) return [source, job];
    }
    return undefined;
  }

  function start(source: Source, job: Job): void {
    charge(source, startChargeMs);
    settings.started(job);
    const end: Promise<void> = job.run(signal).then((outcome) => {
      running.delete(end);
      settings.ended(job, outcome);
    });
    running.set(end, source);
  }

  while (!signal.aborted) {
    const taken = take();
    if (taken === undefined) {
      if (running.size === 0) break;
      await untilAtMost(running.size - 1);
      continue;
    }
    const [source, job] = taken;
    if (job.runsAlone) await untilAtMost(0);
    if (signal.aborted) notStarted.push(job.name);
    else start(source, job);
    await untilAtMost(job.runsAlone ? 0 : parallel - 1);
  }
  await untilAtMost(0);
  return [...notStarted, ...sources.flatMap((source) => source.notReached())];
}
