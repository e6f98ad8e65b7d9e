/** Moves a queue from one backend of BullMQ to another. */
import { randomUUID } from "node:crypto";
import type { IQueueBackend, JobType } from "bullmq";
import { badOption } from "../../../durable/queue/internal.ts";
import { abortError, HearsayError } from "../../../peer/api/errors.ts";
import { checkNames } from "../../../peer/api/options/option-names.ts";
import { warnOnce } from "../../../peer/api/options/process-warning.ts";
import { noteLeftPauses } from "./left-paused.ts";
import { Move } from "./move.ts";
import { Side } from "./side.ts";
import type { MovableQueue, MoveOptions, MoveReport } from "./types.ts";

/** When to call again for jobs that have arrived during a move, or for which the target has had no space. */
const defaultRetryMs = 1_000;
/** BullMQ's metadata fields for the global concurrency, and for the rate limit. */
const limitFields = [["concurrency"], ["max", "duration"]] as const;

/**
 * Moves the waiting, prioritized, delayed and stalled jobs and the job schedulers of a `Queue` to another. Each can be
 * on Hearsay, Redis or PostgreSQL. On the latter two, it accesses BullMQ's data directly, which is tested with BullMQ
 * 6.9.
 *
 * ```ts
 * await moveQueue(new Queue("mail", { connection }, createRedisBackend), new Queue("mail", { connection: {} }));
 * ```
 *
 * A flow moves whole, after the other jobs, and its parents keep the results of their finished children. Its jobs in other
 * queues move too, into queues of the same names, and all those queues are paused meanwhile. It stays while one of its jobs
 * is active. Its jobs lose their deduplication IDs and their counts of stalls.
 *
 * Workers can keep running on both sides, but a change to a job can be lost while that job is moving. Calls that share
 * a queue run one after the other, in any processes and in either direction. The source is paused during the call, and
 * resumed after it, also after an error or an abort. If you had paused it yourself, it stays paused.
 *
 * If the report is incomplete, or after an error or a crash, call it again: no job is lost or repeated. If an
 * error leaves a queue paused until that next call, its message says so.
 *
 * After a crash, or if a queue becomes unreachable during a copy, the source stays paused. So can the target, if the
 * move was changing a scheduler, failing a stalled job, or copying a progress or a log. The target can have a delayed job named
 * `hearsay-move-receipt`, which lists the current batch: don't promote or remove it. A third-party backend gets no
 * receipt, and neither does a queue that the batch fills. There, a job of that batch runs twice if it has been
 * completed and deleted in between.
 *
 * In the target:
 *
 * - An active job whose lock has expired moves ahead of the waiting ones. The stall counts, so the job fails in the
 *   target if it exceeds `maxStalledCount`.
 * - A pending job keeps its deduplication ID for the rest of its `ttl`. That of a finished job is not moved. A job
 *   that `keepLastIfActive` holds back becomes an ordinary one.
 * - Job schedulers keep their next run with its changed data, priority and due time, and earlier runs count toward
 *   `limit`. An overdue run survives the next upsert. `iterationCount` and an interval's `startDate` are reset. For
 *   repeatable jobs that BullMQ 6 can't read, the call rejects before it moves anything.
 *
 * If a moved job has a deduplication ID, the call reads all of the target's jobs once, including the finished ones.
 * Where both queues have:
 *
 * - A scheduler with the same pattern or interval, the target's template and limits stay. A time that either queue has
 *   run is not repeated, and an interval gets the phase of the older scheduler. The source's overdue run happens,
 *   unless the target has started one since.
 * - A scheduler with different rules, the target's stays, and the source's next run is dropped, as by an upsert.
 * - A pending job with one deduplication ID, the older job stays, as if the newer one were added now. So `replace` and
 *   `reschedule` apply to an older job that is delayed. `extend` is ignored.
 * - One deduplication ID whose job the target has started, that is the one run, for as long as the job holds the ID.
 *   After its deletion and its `ttl`, nothing shows that it has run.
 *
 * A deduplication window that has ended drops no job with a `jobId`, which could be an earlier call's copy.
 * docs/api/bullmq.md#moving-a-queue says what else a move keeps, and how it handles a full target.
 *
 * @throws HearsayError as a rejection: `bad-option`, also if both are the same queue; `aborted`; the errors of both
 *   backends
 */
export async function moveQueue(
  source: MovableQueue,
  target: MovableQueue,
  options: MoveOptions = {},
): Promise<MoveReport> {
  checkArguments(source, target, options);
  const [from, to] = [new Side(source), new Side(target)];
  let isReady = false;
  try {
    await untilReady([source, target], options.signal);
    isReady = true;
    return await moveBetween(from, to, options);
  } catch (error) {
    // An abort must end the wait for an unreachable queue at once.
    if (isReady || !options.signal?.aborted) await noteLeftPauses(error, from, to);
    throw error;
  }
}

async function moveBetween(from: Side, to: Side, options: MoveOptions): Promise<MoveReport> {
  await checkDistinct(from.backend, to.backend);
  // This call throws if the queue has repeatable jobs of BullMQ 5. It comes first, so that the error does not leave the
  // queue paused.
  await from.queue.getJobSchedulers();
  await copyLimits(from.backend, to.backend);
  const move = new Move(from, to, options);
  await move.run();
  if (move.isFull) warnOfFullTarget(from.queue.name);
  return reportOf(move, from.backend);
}

/** A caller that ignores the report would take the move for finished, and might delete the source. */
function warnOfFullTarget(queue: string): void {
  const message = `moveQueue has left jobs in the source queue ${JSON.stringify(queue)}, because the target is full. Keep the source, and call moveQueue again until its report has isComplete`;
  warnOnce(message, "HearsayWarning", "HEARSAY_MOVE_INCOMPLETE");
}

/** By default, a Redis client keeps reconnecting for ever. Only the signal ends that wait. */
async function untilReady(queues: readonly MovableQueue[], signal: AbortSignal | undefined): Promise<void> {
  if (signal?.aborted) throw abortError(signal);
  let onAbort = (): void => {};
  await new Promise((resolve, reject) => {
    onAbort = () => reject(abortError(signal!));
    signal?.addEventListener?.("abort", onAbort);
    Promise.all(queues.map((queue) => queue.waitUntilReady())).then(resolve, reject);
  }).finally(() => signal?.removeEventListener?.("abort", onAbort));
}

function checkArguments(source: MovableQueue, target: MovableQueue, options: MoveOptions): void {
  for (const [name, queue] of Object.entries({ source, target }))
    if (typeof queue?.getBackend !== "function" || typeof queue.getJobSchedulers !== "function")
      throw new HearsayError("bad-option", `the ${name} of moveQueue must be a Queue of BullMQ 6`);
  checkNames(options, { signal: true, onProgress: true, maxStalledCount: true });
  const { signal, onProgress, maxStalledCount = 0 } = options;
  if (signal !== undefined && typeof signal?.aborted !== "boolean") throw badOption("signal", "an AbortSignal", signal);
  if (onProgress !== undefined && typeof onProgress !== "function")
    throw badOption("onProgress", "a function", onProgress);
  if (typeof maxStalledCount !== "number" || !(maxStalledCount >= 0))
    throw badOption("maxStalledCount", "a number that is not negative", maxStalledCount);
}

/**
 * Moving a queue onto itself would take each job for its own copy, and delete it. One server can have many addresses, so
 * this writes to one queue and reads from the other.
 */
async function checkDistinct(from: IQueueBackend, to: IQueueBackend): Promise<void> {
  const field = `hearsay-move-${randomUUID()}`;
  await from.setQueueMeta({ [field]: 1 });
  if (await to.hasQueueMetaField(field).finally(() => from.removeQueueMetaFields([field])))
    throw new HearsayError(
      "bad-option",
      "the source and the target of moveQueue are the same queue: give one of them its backend as the third argument, " +
        "as in new Queue(name, options, createRedisBackend)",
    );
}

/**
 * Copies the global concurrency and rate limits, unless the target has its own. Without them, the target's workers
 * would start the whole backlog at once. The target remembers each limit that it was offered, so that a later call does
 * not restore one that has been removed.
 */
async function copyLimits(from: IQueueBackend, to: IQueueBackend): Promise<void> {
  const [limits, own] = await Promise.all([from.getQueueMeta(), to.getQueueMeta()]);
  for (const fields of limitFields) {
    const mark = `hearsay-moved-${fields[0]}`;
    if (own[mark] || !fields.every((field) => limits[field])) continue;
    const copied = own[fields[0]] ? [] : fields.map((field) => [field, limits[field]]);
    await to.setQueueMeta({ ...Object.fromEntries(copied), [mark]: 1 });
  }
}

/** A scheduler that will run again has a pending or active job, so the counts of jobs say whether anything is left. */
async function reportOf(move: Move, source: IQueueBackend): Promise<MoveReport> {
  const { moved, skipped, deduplicated, evicted, lockedMs, isFull } = move;
  const states = ["waiting", "prioritized", "delayed", "active", "waiting-children", "completed", "failed"];
  const [counts, schedulers] = await Promise.all([
    source.getCounts([...states, "paused"] as JobType[]),
    source.getJobSchedulersCount(),
  ]);
  const byState = Object.fromEntries(states.map((state, index) => [state, counts[index]]));
  const left = { ...byState, schedulers } as MoveReport["left"];
  const movable = left.waiting + left.prioritized + left.delayed + left.active + (counts[states.length] ?? 0);
  const isComplete = movable + left["waiting-children"] === 0;
  const report = { isComplete, moved, left, skipped, deduplicated, ...(evicted.length > 0 && { evicted }) };
  if (isFull) return { ...report, retryAfterMs: defaultRetryMs };
  const stuck = skipped.filter(({ kind }) => kind === "job").length;
  return movable + left["waiting-children"] <= stuck ? report : { ...report, retryAfterMs: lockedMs || defaultRetryMs };
}
