/** The part of a queue that a move must keep. */
import { Normalizer } from "../calls/normalizer.ts";
import { isNextRun } from "../calls/situation.ts";
import type { JobView, Side, Snapshot } from "../side.ts";

type Numbers = ReadonlySet<number | undefined>;

/** The jobs, by their `n`, that can't be compared in every respect. */
export interface Groups {
  /** They were added on the target, and got there first. So their order is compared separately. */
  readonly late: Numbers;
  /** They have lost their worker together, and Redis recovers them in no defined order. */
  readonly stalled: Numbers;
  /** They have followed an active job: see `followerTimestamp`. */
  readonly followers: Numbers;
  /** They still follow a stalled job in the twin, which does not list them. The later runs check them. */
  readonly parked: Numbers;
  /** Deduplication IDs: see `windowOfSurvivor`. */
  readonly ignoredHolders: ReadonlySet<string>;
  /** The keys of schedulers whose overdue run may move as a job of its own. The later runs check them too. */
  readonly overdueSchedulers: ReadonlySet<string>;
}

/**
 * The pending jobs, the schedulers and the limits of a queue, without what the manual says that a move changes:
 * generated IDs and attempts. Due times show later, in when the jobs run.
 */
export function backlogOf(side: Side, queue: Snapshot, groups: Groups) {
  const { waiting, prioritized, delayed, overdue, meta } = queue;
  const listOf = (jobs: readonly JobView[]) => inOrder(jobs, groups).map((job) => fieldsOf(job, queue, groups));
  // An overdue job may arrive as waiting, where a worker's next fetch would put it.
  const due = [...waiting, ...prioritized, ...delayed.slice(0, overdue)];
  const later = delayed.slice(overdue);
  const schedulers = queue.schedulers.flatMap(({ iterationCount: _count, startDate, offset: _offset, ...rule }) => {
    const run = [...due, ...later].find((job) => job.repeatJobKey === rule.key && isNextRun(queue, job));
    if (run === undefined || groups.overdueSchedulers.has(rule.key)) return [];
    return { ...rule, startDate: rule.pattern && startDate, run: { data: run.data, priority: run.priority } };
  });
  return new Normalizer(side).normalize({
    due: listOf(due.sort((one, other) => one.priority! - other.priority!)),
    later: listOf(later),
    schedulers,
    limits: { concurrency: meta.concurrency, max: meta.max, duration: meta.duration },
  });
}

function inOrder(all: readonly JobView[], { late, stalled, parked }: Groups): JobView[] {
  const jobs = all.filter(({ data, opts }) => opts.repeat === undefined && !parked.has(data.n));
  const early = jobs.filter(({ data }) => !late.has(data.n));
  const sorted = early.filter(({ data }) => stalled.has(data.n)).sort((one, other) => one.data.n! - other.data.n!);
  return [
    ...early.map((job) => (stalled.has(job.data.n) ? sorted.shift()! : job)),
    ...jobs.filter(({ data }) => late.has(data.n)),
  ];
}

function fieldsOf(job: JobView, { holders }: Snapshot, groups: Groups) {
  const { id, name, data, timestamp, priority, progress, opts: all } = job;
  const { delay: _delay, timestamp: _timestamp, jobId: _id, priority: _priority, deduplication, ...opts } = all;
  return {
    ownId: id.startsWith("own-") ? id : undefined,
    name,
    data,
    timestamp: groups.followers.has(data.n) ? undefined : timestamp,
    priority,
    progress,
    opts,
    deduplication: Object.entries(holders).some(([key, holder]) => holder === id && !groups.ignoredHolders.has(key))
      ? deduplication
      : undefined,
  };
}
