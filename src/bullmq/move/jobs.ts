/**
 * Moves jobs in batches. Two backends share no transaction, so a job is removed only after the target has confirmed its
 * copy. The copy's ID follows from the job, which lets a repeated move find it instead of adding another.
 */
import { isDeepStrictEqual } from "node:util";
import type { IQueueBackend, JobJson } from "bullmq";
import { runKeyPrefix } from "../../queue/internal.js";
import type { NewJob } from "../translate.js";
import { dueTimeOf, isHearsay, isRefusal, removeJob } from "./backends.js";
import type { MovableQueue, SkippedItem } from "./types.js";

/** Why something stays in the source. */
export type Skip = Pick<SkippedItem, "code" | "message">;

/** What has become of a job or scheduler. It is `gone` if the application has removed it during the move. */
export type Outcome = "moved" | "gone" | Skip;

/** A job as the target gets it. */
type Copy = JobJson & NewJob;

/** One job of a batch. It has a `copy` unless it is skipped, or an interrupted move has already stored one. */
interface Transfer {
  readonly job: JobJson;
  readonly copy?: Copy;
  skip?: Skip | "gone";
}

/** Reads a job. Redis leaves out its ID. */
export async function readJob(backend: IQueueBackend, id: string): Promise<JobJson | undefined> {
  const job = await backend.getJobData(id);
  return job && { ...job, id };
}

/**
 * Converts a job into a new job for the target, with its current priority and due time, and without deduplication.
 *
 * @param dueAt - undefined for a job that is not delayed
 */
function copyOf(job: JobJson, id: string, dueAt: number | undefined): Copy {
  const { name, data, timestamp, priority, repeatJobKey } = job;
  const { deduplication: _, ...opts } = job.opts;
  // Redis and PostgreSQL count the delay from the timestamp.
  if (dueAt !== undefined) opts.delay = Math.max(1, dueAt - timestamp);
  else if (opts.delay) opts.delay = 0;
  if (priority !== undefined && priority !== (opts.priority ?? 0)) opts.priority = priority;
  return { id, name, data, opts, timestamp, repeatJobKey, isBackdated: true } as Copy;
}

/** Moves the jobs in their order. @returns the outcome of each */
export async function moveJobs(
  source: MovableQueue,
  target: IQueueBackend,
  jobs: readonly JobJson[],
  areDelayed: boolean,
): Promise<Outcome[]> {
  const transfers = await Promise.all(jobs.map((job) => prepare(source, target, job, areDelayed)));
  await store(
    target,
    transfers.filter(({ copy }) => copy !== undefined),
  );
  const started: Skip = {
    code: "started",
    message: "a worker has started it during the move, so it is in both queues",
  };
  const outcomes = transfers.map(async ({ job, skip }) => skip ?? ((await removeJob(source, job)) ? "moved" : started));
  // All removals must settle before an error is thrown. If one were still pending, a move in the opposite direction
  // would see that job as already copied, and delete it from the target, so that both copies would be lost.
  await Promise.allSettled(outcomes);
  return Promise.all(outcomes);
}

/** Copies a scheduler's overdue run as a job of its own, unless the target has it. */
export async function copyRun(target: IQueueBackend, run: JobJson): Promise<void> {
  const id = idsFor(run, target)[0]!;
  if (!(await hasOwnRun(target, run))) await target.addJob(copyOf(run, id, undefined), id);
}

/** The ID of a run names its scheduler and its time, so the target's scheduler may have planned the same run. */
async function hasOwnRun(target: IQueueBackend, job: JobJson): Promise<boolean> {
  return isRun(job) && (await target.getJobData(job.id)) !== undefined;
}

function isRun({ id, opts, repeatJobKey }: JobJson): boolean {
  return id.startsWith(runKeyPrefix) && (Boolean(repeatJobKey) || "repeat" in opts);
}

async function prepare(
  source: MovableQueue,
  target: IQueueBackend,
  job: JobJson,
  isDelayed: boolean,
): Promise<Transfer> {
  const from = source.getBackend();
  if (await isInFlow(from, job)) return { job, skip: { code: "flow", message: "it is part of a flow" } };
  if (job.repeatJobKey && (await from.isJobScheduler(job.repeatJobKey)))
    return { job, skip: { code: "scheduler", message: "its job scheduler has not been moved" } };
  if (await hasOwnRun(target, job)) return { job };
  const original = await originalIn(target, job, from);
  if (original !== undefined && mayBeCopy(original, job)) return withoutNewCopy(original, job);
  for (const id of idsFor(job, target)) {
    const existing = await target.getJobData(id);
    if (existing === undefined) {
      const dueAt = isDelayed ? await dueTimeOf(source, job) : undefined;
      // A removed job has no due time either, and its copy would start at once.
      if (isDelayed && dueAt === undefined && !(await from.getJobData(job.id))) return { job, skip: "gone" };
      return { job, copy: await withDeduplication(copyOf(job, id, dueAt), job, from, target) };
    }
    if (mayBeCopy(existing, job)) return withoutNewCopy(existing, job);
  }
  return { job, skip: { code: "id-taken", message: "the target has another job with this ID" } };
}

/**
 * Whether a job has a parent or children. Finished children count too: their parent looks like any waiting job, but its
 * processor needs their results.
 */
async function isInFlow(backend: IQueueBackend, { id, parentKey }: JobJson): Promise<boolean> {
  if (parentKey) return true;
  return (await backend.getDependencyCounts(id, ["processed", "unprocessed", "ignored", "failed"])).some(
    (count) => count > 0,
  );
}

/**
 * The IDs that a copy may get, best first. Redis and PostgreSQL number their jobs, and when their counter reached a copied
 * integer, one of the two jobs would be lost.
 */
function idsFor(job: JobJson, target: IQueueBackend): string[] {
  const { id, timestamp } = job;
  // The IDs of runs belong to the target's scheduler. Hearsay deletes a run that this scheduler has not planned.
  if (isRun(job)) return [`moved-${id}`];
  if (!/^[1-9]\d*$/.test(id)) return [id];
  return [...(isHearsay(target) ? [id] : []), `${id}-${timestamp}`];
}

/**
 * Looks for a job's original, which an interrupted move in the opposite direction may have left in the target.
 * {@link idsFor} never leads back to an integer of Redis or PostgreSQL, or to the ID of a run.
 */
async function originalIn(target: IQueueBackend, job: JobJson, source: IQueueBackend): Promise<JobJson | undefined> {
  const id = job.id.startsWith(`moved-${runKeyPrefix}`) ? job.id.slice("moved-".length) : /^\d+/.exec(job.id)?.[0];
  if (id === undefined || !idsFor({ ...job, id }, source).includes(job.id)) return undefined;
  return target.getJobData(id);
}

function mayBeCopy(existing: JobJson, job: JobJson): boolean {
  if (existing.name !== job.name || existing.timestamp !== job.timestamp) return false;
  return existing.attemptsStarted > 0 || hasSameData(existing, job);
}

/**
 * A started job with different data is either a copy that its processor has updated, or an unrelated job. Copying could
 * repeat the source's job, and removing could lose it, so it stays and is reported.
 */
function withoutNewCopy(existing: JobJson, job: JobJson): Transfer {
  if (hasSameData(existing, job)) return { job };
  const message = "the target has started a job with this ID and other data, which may be an updated copy";
  return { job, skip: { code: "id-taken", message } };
}

/** Compares the parsed data, because PostgreSQL reorders keys. */
function hasSameData(one: JobJson, other: JobJson): boolean {
  return isDeepStrictEqual(JSON.parse(one.data), JSON.parse(other.data));
}

/**
 * Accepted jobs can share a deduplication ID, for example after its `ttl`. The target would drop or replace all but one.
 * So only the ID's holder keeps it, and only if no job of the target holds it.
 */
async function withDeduplication(
  copy: Copy,
  job: JobJson,
  source: IQueueBackend,
  target: IQueueBackend,
): Promise<Copy> {
  const { deduplication } = job.opts;
  if (!deduplication) return copy;
  const { id } = deduplication;
  const keepsId = (await source.getDeduplicationJobId(id)) === job.id && !(await target.getDeduplicationJobId(id));
  return keepsId ? { ...copy, deduplicationId: id, opts: { ...copy.opts, deduplication } } : copy;
}

/** Adds the copies, and marks those that the target has not taken. A refused batch is halved to find the cause. */
async function store(target: IQueueBackend, transfers: readonly Transfer[]): Promise<void> {
  if (transfers.length === 0) return;
  try {
    const ids = await target.addJobs(transfers.map(({ copy }) => ({ job: copy!, jobId: copy!.id })));
    for (const [index, transfer] of transfers.entries())
      if (ids[index] !== transfer.copy!.id)
        transfer.skip = { code: "id-taken", message: "the target has taken it for a duplicate of another job" };
  } catch (error) {
    if (!isRefusal(error)) throw error;
    const half = transfers.length >> 1;
    if (half === 0) transfers[0]!.skip = { code: "refused", message: error.message };
    else for (const part of [transfers.slice(0, half), transfers.slice(half)]) await store(target, part);
  }
}
