/** The status and the recent activity of a queue, which any replica can tell from what it has. */
import { usageOf } from "../machine/capacity.ts";
import type { JobOutcome } from "../machine/changes.ts";
import { lists } from "../machine/job.ts";
import { countBetween, countOf, oldestDueAt } from "../machine/selections.ts";
import { unbounded } from "../machine/tables.ts";
import { type Activity, type ActivitySample, activityStepsMs, thinned } from "../model/activity.ts";
import type { QueueStatus } from "../types.ts";
import type { Host } from "./host.ts";

const counted = ["added", "completed", "retried", "failed", "evictedCompleted", "evictedFailed"] as const;

/** What a process has counted while it led a queue. */
export type Totals = Pick<JobOutcome, (typeof counted)[number]>;

/** The totals of a process that has not led yet. */
export function noTotals(): Totals {
  return { added: 0, completed: 0, retried: 0, failed: 0, evictedCompleted: 0, evictedFailed: 0 };
}

/** Counts what a change has done. */
export function addToTotals(totals: Totals, outcome: JobOutcome): void {
  for (const name of counted) totals[name] += outcome[name];
}

/** The status of a queue. A job that is due counts as waiting, even if no entry has said so yet. */
export function statusOf(
  host: Host,
  { evictedCompleted, evictedFailed, ...totals }: Totals,
  workers: number,
): QueueStatus {
  const { queue, resource, now } = host;
  const { state } = queue;
  const isDue = queue.firstTime(lists.delayed) <= now;
  const due = isDue ? countBetween(queue, lists.delayed, [0, -unbounded], [0, now]) : 0;
  return {
    name: resource.name,
    isPaused: state.isPaused,
    counts: {
      waiting: queue.due + due,
      delayed: countOf(host, { state: "delayed" }) - due,
      running: queue.running.size,
      failed: queue.count(lists.failed) + queue.count(lists.failedRun),
    },
    groups: state.groups,
    blockedJobs: queue.count(lists.blocked),
    doubtfulJobs: queue.count(lists.doubtful),
    completedJobs: queue.count(lists.completed) + queue.count(lists.kept),
    completedBytes: state.bytes[lists.completed]! + state.bytes[lists.kept]!,
    oldestWaitingMs: Math.max(0, now - oldestDueAt(host)),
    totals,
    evicted: { completed: evictedCompleted, failed: evictedFailed },
    bytes: queue.bytes,
    ...usageOf(host),
    ...host.context.replication(),
    workers,
  };
}

/** Samples a queue's counts whenever it changes, so that an idle queue needs no timer. */
export class ActivityLog {
  readonly #host: Host;
  readonly #totals: Totals;
  readonly #hasPredecessor: boolean;
  #samples: ActivitySample[] = [];
  #stepEndsAt = Number.NEGATIVE_INFINITY;

  constructor(host: Host, totals: Totals, hasPredecessor: boolean) {
    this.#host = host;
    this.#totals = totals;
    this.#hasPredecessor = hasPredecessor;
    this.sample();
  }

  /** A sample replaces the previous one of its step. */
  sample(): void {
    const { queue, now } = this.#host;
    const delayed = countOf(this.#host, { state: "delayed" });
    const sample: ActivitySample = [now, queue.due, delayed, this.#totals.completed, this.#totals.failed];
    if (now < this.#stepEndsAt && this.#samples.length > 1) this.#samples[this.#samples.length - 1] = sample;
    else {
      this.#samples = thinned([...this.#samples, sample], now);
      this.#stepEndsAt = now - (now % activityStepsMs.fine) + activityStepsMs.fine;
    }
  }

  read(): Activity {
    const { context, now } = this.#host;
    this.sample();
    return { leader: context.self, hasPredecessor: this.#hasPredecessor, now, samples: this.#samples };
  }
}
