/**
 * Decides whether something fits into a queue, and deletes the finished jobs that it does not keep: to make space, or
 * because of its retention. The *history* is what may be evicted: completed jobs, and then the failed runs of schedules.
 * All else is *pinned*.
 */
import type { QueueStatus, Retention } from "../types.ts";
import { type Job, type List, lists } from "./job.ts";
import type { Queue } from "./queue.ts";
import type { Demand } from "./queue-state.ts";
import { jobsIn, visit } from "./selections.ts";
import type { Step, View } from "./step.ts";
import { unbounded } from "./tables.ts";

/** Running jobs may exceed the capacity by this factor. Refusing their progress would fail the jobs that empty a queue. */
export const runningReserve = 1.25;
/** What a job takes of the database besides the bytes that count toward `maxBytes`. */
const jobDiskBytes = 160;
const unlimited = Number.POSITIVE_INFINITY;

/** No jobs and no bytes. */
export const nothing: Readonly<Demand> = { jobs: 0, bytes: 0 };

/** The demand of an attribute or an entry. */
export const textOf = (bytes: number): Demand => ({ jobs: 0, bytes });

const diskBytesFor = (jobs: number, bytes: number): number => bytes + jobDiskBytes * jobs;

/** About what a queue takes of the database. */
export function diskBytesOf(queue: Queue): number {
  return diskBytesFor(queue.size, queue.bytes) + queue.state.eventBytes;
}

/** What a queue's history takes. */
export function historyOf({ state: { counts, bytes } }: Queue): Demand {
  const sum = (values: readonly number[]): number =>
    values[lists.completed]! + values[lists.kept]! + values[lists.failedRun]!;
  return { jobs: sum(counts), bytes: sum(bytes) };
}

function pinnedOf(queue: Queue): Demand {
  const history = historyOf(queue);
  return { jobs: queue.size - history.jobs, bytes: queue.bytes - history.bytes };
}

/** Whether what is pinned and `more` together stay within a share of the capacity. */
export function fits({ queue, resource }: View, more: Readonly<Demand>, share = 1): boolean {
  const { maxJobs = unlimited, maxBytes = unlimited } = resource.limits;
  const pinned = pinnedOf(queue);
  const [jobs, bytes] = [pinned.jobs + more.jobs, pinned.bytes + more.bytes];
  return (
    (more.jobs <= 0 || jobs <= maxJobs) &&
    bytes <= share * maxBytes &&
    diskBytesFor(jobs, bytes) + queue.state.eventBytes <= share * resource.capacityBytes
  );
}

/** The limits in force and their use. Where only the disk limits a queue, they estimate how much fits at present. */
export function usageOf({ queue, resource }: View): Pick<QueueStatus, "maxJobs" | "maxBytes" | "usage" | "ownUsage"> {
  const { maxJobs = unbounded, maxBytes = unbounded } = resource.limits;
  const { jobs, bytes } = pinnedOf(queue);
  const capacityBytes = Math.max(1, resource.capacityBytes);
  const diskBytes = diskBytesFor(jobs, bytes) + queue.state.eventBytes;
  const fitting = Math.ceil(jobs === 0 ? capacityBytes / jobDiskBytes : (jobs * capacityBytes) / diskBytes);
  const ownUsage = Math.max(jobs / maxJobs, bytes / maxBytes, diskBytes / capacityBytes);
  // The queue's own history can be evicted, so it does not count toward the shared use.
  const evictable = Math.max(0, resource.diskBytes - diskBytes) / Math.max(1, resource.diskBytes, capacityBytes);
  return {
    maxJobs: Math.min(maxJobs, fitting),
    maxBytes: Math.min(maxBytes, capacityBytes),
    usage: Math.max(ownUsage, resource.sharedUsage - evictable),
    ownUsage,
  };
}

/**
 * The message for `busy`.
 *
 * @param more - what was refused. It may be too much even for an empty queue, whose use shows no limit to blame
 */
export function whyFull({ queue, resource }: View, more: Readonly<Demand> = nothing): string {
  const { maxJobs, maxBytes } = resource.limits;
  const failed = queue.count(lists.failed) + queue.count(lists.failedRun);
  const given = Object.entries({ maxJobs, maxBytes }).filter(([, limit]) => limit !== undefined);
  const parts = [`it has ${queue.size} jobs (${failed} failed) and ${queue.bytes} bytes`];
  if (given.length > 0) parts.push(given.map(([name, limit]) => `${name} is ${limit}`).join(", and "));
  const pinned = pinnedOf(queue);
  const [jobs, bytes] = [pinned.jobs + more.jobs, pinned.bytes + more.bytes];
  const ownShare = Math.max(jobs / (maxJobs ?? unlimited), bytes / (maxBytes ?? unlimited));
  if (given.length === 0 || diskBytesFor(jobs, bytes) >= ownShare * resource.capacityBytes)
    parts.push(`its smallest replica has ${resource.capacityBytes} bytes of space for it`);
  if (more.jobs > 1) parts.push(`the call adds ${more.jobs} jobs`);
  const remedy =
    "Failed jobs take up capacity: retry or remove them, and keep fewer with keepFailed, or removeOnFail in BullMQ";
  return failed === 0 ? parts.join("; ") : `${parts.join("; ")}. ${remedy}`;
}

/** Evicts history until this much more fits. @returns false, and evicts nothing, if it can't fit */
export function makeSpace(step: Step, more: Readonly<Demand>): boolean {
  if (!fits(step, more)) return false;
  evict(step, more, nothing);
  return true;
}

/** Evicts history for a job that was added without regard to the limits. */
export function evictForAdded(step: Step, job: Job): void {
  evict(step, nothing, { jobs: 1, bytes: job.bytes });
}

/** Evicts history for the result or the error of a job, which can't be refused. */
export function evictForFinished(step: Step, job: Job): void {
  evict(step, nothing, job.list === lists.failedRun ? textOf(job.bytes - job.contentBytes) : nothing);
}

/**
 * A queue that was stored under higher limits exceeds them from the start, and one call must not delete all of that
 * excess. So only as many failed jobs are evicted as the new job needs, and completed ones only in bounded steps.
 *
 * @param added - a new job or error that has already been stored
 */
function evict(step: Step, more: Readonly<Demand>, added: Readonly<Demand>): void {
  const { queue, resource, outcome } = step;
  if (historyOf(queue).jobs === 0) return;
  const { maxJobs = unlimited, maxBytes = unlimited } = resource.limits;
  const moreDiskBytes = diskBytesFor(more.jobs, more.bytes);
  const exceeds = (jobs: number, bytes: number, diskBytes: number): boolean =>
    queue.size + more.jobs > jobs || queue.bytes + more.bytes > bytes || diskBytesOf(queue) + moreDiskBytes > diskBytes;
  const isOver = (): boolean => exceeds(maxJobs, maxBytes, resource.capacityBytes);
  if (!isOver()) return;
  const jobsMax = Math.max(maxJobs, queue.size - added.jobs);
  const bytesMax = Math.max(maxBytes, queue.bytes - added.bytes);
  const diskMax = Math.max(resource.capacityBytes, diskBytesOf(queue) - diskBytesFor(added.jobs, added.bytes));
  const hasGrown = (): boolean => exceeds(jobsMax, bytesMax, diskMax);
  const evictFirst = (list: List): boolean => {
    const [job] = queue.first(list, 1);
    if (job !== undefined) step.discard(job);
    return job !== undefined;
  };
  // A caller may still ask for a result that has `keepResultMs`, so those go last.
  while (isOver() && (hasGrown() || step.rowsLeft-- > 0) && (evictFirst(lists.completed) || evictFirst(lists.kept)))
    outcome.evictedCompleted++;
  if (more.jobs <= 0 && added === nothing && (bytesMax > maxBytes || diskMax > resource.capacityBytes)) return;
  while (hasGrown() && evictFirst(lists.failedRun)) outcome.evictedFailed++;
}

const retainedLists = {
  completed: [lists.completed, lists.gone],
  failed: [lists.failed, lists.failedRun],
} as const;

/**
 * Deletes the oldest jobs that a rule does not keep, as far as the step has rows left.
 *
 * @param endOf - when a job has finished, by the same clock as `now`
 */
export function trim(
  step: Step,
  state: "completed" | "failed",
  rule: Retention & { readonly expiredMax?: number | undefined },
  now: number,
  endOf: (job: Job) => number,
): void {
  const { queue } = step;
  const [one, other] = retainedLists[state];
  const [count, ageMs, expiredMax] = [rule.count ?? unlimited, rule.ageMs ?? unlimited, rule.expiredMax ?? unlimited];
  const surplus = (): number => queue.count(one) + queue.count(other) - count;
  for (let deleted = 0; step.rowsLeft > 0 && (surplus() > 0 || ageMs < unlimited);) {
    // Most calls delete one job or none, so each read is only as long as all the earlier ones together.
    const limit = Math.min(step.rowsLeft, Math.max(1, deleted, Math.ceil(surplus())));
    const jobs =
      queue.count(other) === 0
        ? queue.first(one, limit)
        : jobsIn(queue, [one, other])({}, limit).map(({ read }) => read());
    for (const job of jobs) {
      if (step.rowsLeft <= 0 || (surplus() <= 0 && (endOf(job) + ageMs > now || deleted >= expiredMax))) return;
      step.discard(job);
      step.rowsLeft--;
      deleted++;
    }
    if (jobs.length < limit) return;
  }
}

/** When the queue's own rule for a state deletes the next job. */
function trimAt(queue: Queue, state: "completed" | "failed", rule: Retention | undefined): number {
  if (rule === undefined) return unlimited;
  const [one, other] = retainedLists[state];
  if (queue.count(one) + queue.count(other) > (rule.count ?? unlimited)) return 0;
  const ageMs = rule.ageMs ?? unlimited;
  return ageMs === unlimited ? unlimited : Math.ceil(Math.min(queue.firstTime(one), queue.firstTime(other)) + ageMs);
}

/** When {@link applyRetention} has something to do. */
export function retentionAt(queue: Queue): number {
  const { keepCompleted, keepFailed } = queue.entries.settings;
  if (queue.state.clearing !== null) return 0;
  return Math.min(
    queue.firstTime(lists.kept),
    trimAt(queue, "completed", keepCompleted),
    trimAt(queue, "failed", keepFailed),
  );
}

/** Applies `keepResultMs`, `keepCompleted` and `keepFailed`. */
export function applyRetention(step: Step): void {
  const { queue, state, now } = step;
  if (retentionAt(queue) > now) return;
  const { keepCompleted, keepFailed } = queue.entries.settings;
  for (const job of queue.upTo(lists.kept, now, step.rowsLeft)) {
    step.discard(job);
    step.rowsLeft--;
  }
  if (keepCompleted !== undefined) trim(step, "completed", keepCompleted, now, ({ at }) => at);
  if (keepFailed !== undefined) trim(step, "failed", keepFailed, now, ({ at }) => at);
  if (state.clearing === null) return;
  // Without retention, the retained jobs would hold their keys for ever. Claimed ones stay, because BullMQ has its own.
  const from = { position: state.clearing, until: [unbounded, unbounded, unbounded] };
  const next = visit(jobsIn(queue, retainedLists.completed), from, (job) => {
    if (!job.isClaimed) step.discard(job);
    return true;
  });
  state.clearing = (next?.position as number[] | undefined) ?? null;
}
