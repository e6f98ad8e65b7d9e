/** Moves a queue from one backend of BullMQ to another. */
import { randomUUID } from "node:crypto";
import type { IQueueBackend } from "bullmq";
import { abortError, HearsayError } from "../../api/errors.js";
import { checkNames } from "../../api/options/option-names.js";
import { badOption } from "../../queue/internal.js";
import { moveJobs, type Outcome } from "./jobs.js";
import { listIds, movableStates, readBatches } from "./listing.js";
import { moveScheduler } from "./schedulers.js";
import type { MovableQueue, MoveOptions, MoveReport, SkippedItem } from "./types.js";

/**
 * Jobs become due, fail or arrive during a pass, so another one follows. The limit ends a move whose source still has
 * busy producers.
 */
const passesMax = 3;

/** A field of a queue's metadata. It tells a repeated move that the pause is not the application's. */
const pauseField = "hearsay-paused-by-move";

/**
 * Moves the waiting, prioritized and delayed jobs and the job schedulers of a queue to another queue, on any backend.
 *
 * The source is paused until a call has finished. After an error or a crash, call it again: no job is lost, but one of
 * the last batch runs twice if the target has completed and deleted it in between.
 *
 * ```ts
 * await moveQueue(new Queue("mail", { connection }, createRedisBackend), new Queue("mail", { connection: {} }));
 * ```
 *
 * @throws HearsayError as a rejection: `bad-option`, also if both are the same queue; `aborted`; the errors of both backends
 */
export async function moveQueue(
  source: MovableQueue,
  target: MovableQueue,
  options: MoveOptions = {},
): Promise<MoveReport> {
  checkArguments(source, target, options);
  const move = new Move(source, target, options);
  move.checkSignal();
  await Promise.all([source.waitUntilReady(), target.waitUntilReady()]);
  const [from, to] = [source.getBackend(), target.getBackend()];
  await checkDistinct(from, to);
  // This call throws if the queue has repeatable jobs of BullMQ 5. It comes first, so that the error does not leave the
  // queue paused.
  await source.getJobSchedulers();
  await copyLimits(from, to);
  await pause(from);
  await move.run();
  const left = await countLeft(from);
  // The target is paused if this move undoes an interrupted one.
  await Promise.all([endPause(from), endPause(to)]);
  return { moved: move.moved, left, skipped: move.skipped };
}

/** The passes over a paused source, and their outcome. */
class Move {
  readonly moved = { jobs: 0, schedulers: 0 };
  /** The items skipped in the latest pass. Each pass retries everything. */
  skipped: SkippedItem[] = [];
  readonly #source: MovableQueue;
  readonly #target: IQueueBackend;
  readonly #options: MoveOptions;

  constructor(source: MovableQueue, target: MovableQueue, options: MoveOptions) {
    this.#source = source;
    this.#target = target.getBackend();
    this.#options = options;
  }

  async run(): Promise<void> {
    for (let pass = 0; pass < passesMax; pass++) {
      // Each pass finds the skipped jobs again, except those that have started. So only those are carried over.
      this.skipped = this.skipped.filter(({ code }) => code === "started");
      await this.#moveSchedulers();
      const before = this.moved.jobs;
      await this.#moveJobs();
      if (pass > 0 && this.moved.jobs === before) return;
    }
  }

  checkSignal(): void {
    const { signal } = this.#options;
    if (signal?.aborted) throw abortError(signal);
  }

  async #moveSchedulers(): Promise<void> {
    for (const scheduler of await this.#source.getJobSchedulers()) {
      this.checkSignal();
      this.#record("scheduler", scheduler.key, await moveScheduler(this.#source, this.#target, scheduler));
    }
  }

  async #moveJobs(): Promise<void> {
    const from = this.#source.getBackend();
    const found = (await from.getCounts(movableStates)).reduce((sum, count) => sum + count, this.moved.jobs);
    for (const state of movableStates) {
      for await (const jobs of readBatches(from, await listIds(from, state))) {
        this.checkSignal();
        const outcomes = await moveJobs(this.#source, this.#target, jobs, state === "delayed");
        for (const [index, outcome] of outcomes.entries()) this.#record("job", jobs[index]!.id, outcome);
        await this.#options.onProgress?.({ moved: this.moved.jobs, total: Math.max(found, this.moved.jobs) });
      }
    }
  }

  #record(kind: SkippedItem["kind"], id: string, outcome: Outcome): void {
    if (outcome === "moved") this.moved[`${kind}s`]++;
    else if (outcome !== "gone") this.skipped.push({ kind, id, ...outcome });
  }
}

function checkArguments(source: MovableQueue, target: MovableQueue, options: MoveOptions): void {
  for (const [name, queue] of Object.entries({ source, target }))
    if (typeof queue?.getBackend !== "function" || typeof queue.getJobSchedulers !== "function")
      throw new HearsayError("bad-option", `the ${name} of moveQueue must be a Queue of BullMQ 6`);
  checkNames(options, { signal: true, onProgress: true });
  const { signal, onProgress } = options;
  if (signal !== undefined && typeof signal?.aborted !== "boolean") throw badOption("signal", "an AbortSignal", signal);
  if (onProgress !== undefined && typeof onProgress !== "function")
    throw badOption("onProgress", "a function", onProgress);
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
 * would start the whole backlog at once.
 */
async function copyLimits(from: IQueueBackend, to: IQueueBackend): Promise<void> {
  const [{ concurrency, max, duration }, own] = await Promise.all([from.getQueueMeta(), to.getQueueMeta()]);
  if (concurrency && !own.concurrency) await to.setQueueMeta({ concurrency });
  if (max && duration && !own.max) await to.setQueueMeta({ max, duration });
}

/** Keeps the source's workers from starting a job that has been copied, but not yet removed. */
async function pause(backend: IQueueBackend): Promise<void> {
  if (await backend.hasQueueMetaField("paused")) return;
  await backend.setQueueMeta({ [pauseField]: 1 });
  await backend.pause(true);
}

async function endPause(backend: IQueueBackend): Promise<void> {
  if (!(await backend.hasQueueMetaField(pauseField))) return;
  await backend.pause(false);
  await backend.removeQueueMetaFields([pauseField]);
}

async function countLeft(backend: IQueueBackend): Promise<MoveReport["left"]> {
  const states = ["waiting", "prioritized", "delayed", "active", "waiting-children", "completed", "failed"] as const;
  const [counts, schedulers] = await Promise.all([backend.getCounts([...states]), backend.getJobSchedulersCount()]);
  return {
    ...Object.fromEntries(states.map((state, index) => [state, counts[index]])),
    schedulers,
  } as MoveReport["left"];
}
