/** The steps of one call of `moveQueue`: it takes the lock, pauses the source, and makes its passes. */
import type { JobJson, JobType } from "bullmq";
import { abortError } from "../../../peer/api/errors.ts";
import { copyOf } from "./copies.ts";
import { Deduplication } from "./deduplication.ts";
import { scopeField } from "./flow-record.ts";
import { FlowMove, type FlowMoveHost, settleFlows } from "./flows.ts";
import { moveJobs, type Outcome, type Route } from "./jobs.ts";
import { listIds, listUnordered, movableStates, readBatches } from "./listing.ts";
import { LockLost, MoveLock } from "./lock.ts";
import { batchField, jobsInBoth, restOfBatch } from "./open-batch.ts";
import { Receipts, receiptField } from "./receipts.ts";
import { moveScheduler, noNextRun, planField, settleScheduler } from "./schedulers.ts";
import { allEnded, isHearsay, pauseField, type Side } from "./side.ts";
import type { Copy } from "./storage/storage.ts";
import type { DeduplicatedJob, MoveOptions, SkippedItem } from "./types.ts";

/**
 * Jobs become due, fail or arrive during a pass, so another one follows. The limit ends a move whose source still has
 * busy producers.
 */
const passesMax = 3;
const unfinishedStates: JobType[] = [...movableStates, "waiting-children"];
const nearlyFull = { whyFull: "the backlog does not fit into the target, whose last space is left to the application" };

/** One move, and its outcome. */
export class Move {
  readonly moved = { jobs: 0, schedulers: 0 };
  readonly deduplicated: DeduplicatedJob[] = [];
  /** The IDs that Redis had listed without their jobs. */
  readonly evicted: string[] = [];
  /** The items skipped in the latest pass. Each pass retries everything. */
  skipped: SkippedItem[] = [];
  /** The longest that a lock of the latest pass can last without a renewal. It is 0 if there was none. */
  lockedMs = 0;
  /** Whether the target has had no space for something. No further job moves then, so that they keep their order. */
  isFull = false;
  /** The keys of the schedulers that an interrupted move has left in both queues. */
  readonly #halfMoved = new Set<string | undefined>();
  readonly #source: Side;
  readonly #target: Side;
  readonly #options: MoveOptions;

  constructor(source: Side, target: Side, options: MoveOptions) {
    this.#source = source;
    this.#target = target;
    this.#options = options;
  }

  async run(): Promise<void> {
    while (await this.#hasWork()) {
      const lock = new MoveLock([this.#source.backend, this.#target.backend]);
      try {
        await settleFlows(this.#source, this.#target, this.#flowHost);
        await lock.acquire(() => this.#checkSignal());
        if ((await this.#hasMark([scopeField])) || !(await this.#hasWork())) continue;
        await this.#runLocked(lock);
        // Flows need the locks of further queues. Two moves that each kept one of them would wait for each other.
        await lock.release();
        return await this.#moveFlows();
      } catch (error) {
        if (!(error instanceof LockLost)) throw error;
      } finally {
        await lock.release();
      }
    }
    // A scheduler that will run again has a job, so those of a source without jobs have ended.
    this.skipped = [];
    for (const { key } of await this.#source.queue.getJobSchedulers()) this.#record("scheduler", key, noNextRun);
  }

  /** Every start of an application may call `moveQueue`, so an empty source is neither locked nor paused. */
  async #hasWork(): Promise<boolean> {
    if ((await this.#count(unfinishedStates)) > 0) return true;
    return this.#hasMark([pauseField, receiptField, scopeField]);
  }

  async #hasMark(fields: string[]): Promise<boolean> {
    return (await Promise.all([this.#source, this.#target].map((side) => side.hasAny(fields)))).includes(true);
  }

  /** Moves the flows whose jobs the passes have left. */
  async #moveFlows(): Promise<void> {
    if (this.isFull) return;
    const left = this.skipped.flatMap(({ code, id }) => (code === "flow" ? id : []));
    const parents = await listUnordered(this.#source, "waiting-children");
    this.skipped = this.skipped.filter(({ code }) => code !== "flow");
    await new FlowMove(this.#source, this.#target, this.#flowHost).run([...left, ...parents]);
  }

  readonly #flowHost: FlowMoveHost = {
    checkSignal: () => this.#checkSignal(),
    record: (jobs, outcome) => {
      const { qualifiedName } = this.#source.backend;
      for (const { side, job } of jobs)
        if (outcome === "moved" || side.backend.qualifiedName === qualifiedName) this.#record("job", job.id, outcome);
      return !this.isFull;
    },
    progressed: async () => {
      const moved = this.moved.jobs;
      await this.#options.onProgress?.({ moved, total: moved + (await this.#count(unfinishedStates)) });
    },
  };

  async #count(states: JobType[]): Promise<number> {
    return (await this.#source.backend.getCounts(states)).reduce((sum, count) => sum + count, 0);
  }

  async #runLocked(lock: MoveLock): Promise<void> {
    const [source, target] = [this.#source, this.#target];
    let isInterrupted = (await source.hasAny([pauseField])) || (await target.hasAny([pauseField, receiptField]));
    try {
      // The source's workers must not start a job that has been copied, but not yet removed.
      await source.pause();
      const route = await this.#settle(lock);
      isInterrupted = false;
      await this.#makePasses(route);
      await lock.check();
      await allEnded([source, target].map(({ backend }) => backend.removeQueueMetaFields([receiptField])));
      await this.#resume();
    } catch (error) {
      // The caller needs the first error. After a second one, the next call settles what is left.
      if (!(error instanceof LockLost)) await this.#giveUp(lock, isInterrupted).catch(() => {});
      throw error;
    }
  }

  /**
   * An application whose move fails does not start, so the source's workers must go on. They may do so once no job can
   * be in both queues. Between two steps that is certain, even if the target is unreachable.
   */
  async #giveUp(lock: MoveLock, isInterrupted: boolean): Promise<void> {
    const source = this.#source;
    const isInStep = (await source.hasAny([planField])) || (await restOfBatch(source)).length > 0;
    if (isInterrupted || isInStep) await this.#settle(lock);
    if (await lock.isHeldAt(source.backend)) await this.#resume();
  }

  /** The target is paused during some steps, or if this move undoes an interrupted one. */
  async #resume(): Promise<void> {
    for (const side of [this.#source, this.#target]) {
      await side.backend.removeQueueMetaFields([planField, batchField]);
      await side.endPause();
    }
  }

  /** Finishes the step that a move in either direction has left open. Each job is then in only one queue. */
  async #settle(lock: MoveLock): Promise<Route> {
    const [source, target] = [this.#source, this.#target];
    await lock.check();
    const receipts = await Receipts.open(source, target);
    const deduplication = new Deduplication(source, target, this.deduplicated);
    // Guessing the workers' limit could fail a job that they would have run.
    const { maxStalledCount = Number.POSITIVE_INFINITY } = this.#options;
    const route = { source, target, lock, receipts, deduplication, maxStalledCount };
    this.#halfMoved.add(await settleScheduler(target, source));
    await target.backend.removeQueueMetaFields([planField]);
    this.#halfMoved.add(await settleScheduler(source, target));
    for (const scheduler of await source.queue.getJobSchedulers())
      if (this.#halfMoved.has(scheduler.key))
        this.#record("scheduler", scheduler.key, await moveScheduler(route, scheduler));
    this.#halfMoved.clear();
    const jobs = await jobsInBoth(source, target);
    const states = await Promise.all(jobs.map(({ id }) => source.backend.getState(id)));
    for (const state of movableStates) {
      const inState = jobs.filter((_, index) => states[index] === state);
      await this.#moveBatch(route, inState, state);
    }
    return route;
  }

  async #makePasses(route: Route): Promise<void> {
    const { backend } = this.#source;
    for (let pass = 0; pass < passesMax; pass++) {
      // Each pass finds the skipped jobs again, except those that have started. So only those are carried over.
      this.skipped = this.skipped.filter(({ code }) => code === "started");
      this.lockedMs = 0;
      this.isFull = false;
      // Hearsay has no expired locks to find. Its own check makes such jobs wait.
      if (isHearsay(backend)) await backend.moveStalledJobsToWait();
      await this.#moveSchedulers(route, pass === 0);
      const before = this.moved.jobs;
      await this.#moveJobs(route);
      if (this.isFull || (pass > 0 && this.moved.jobs === before)) return;
    }
  }

  #checkSignal(): void {
    const { signal } = this.#options;
    if (signal?.aborted) throw abortError(signal);
  }

  async #moveSchedulers(route: Route, isFirstPass: boolean): Promise<void> {
    // A time that passes while the jobs move must still be the source's, if the target's next upsert would drop its run.
    const defersPatterns = isFirstPass && !this.#target.storage.keepsOverdueRuns;
    for (const scheduler of await this.#source.queue.getJobSchedulers()) {
      if (scheduler.pattern && defersPatterns) continue;
      this.#checkSignal();
      this.#record("scheduler", scheduler.key, await moveScheduler(route, scheduler));
    }
  }

  async #moveJobs(route: Route): Promise<void> {
    const [source, target] = [this.#source, this.#target];
    const found = this.moved.jobs + (await this.#count(movableStates));
    const onMissing = async (id: string): Promise<void> => {
      if (await source.storage.removeEvicted(id)) this.evicted.push(id);
    };
    let isKnownToFit = false;
    for (const state of unfinishedStates) {
      for await (const jobs of readBatches(source, await listIds(source, state, target), onMissing)) {
        while (jobs.length > 0 && state !== "waiting-children" && !this.isFull) {
          this.#checkSignal();
          const space = isKnownToFit ? jobs.length : await target.storage.spaceFor(await this.#count(movableStates));
          // That space is estimated from the target's own jobs, which may be much larger than those of the backlog.
          if (space === 0) isKnownToFit = await target.storage.fitsAll(this.#backlogFrom(state));
          if (space === 0 && isKnownToFit) continue;
          if (space === 0) this.#record("job", jobs[0]!.id, nearlyFull);
          else await this.#moveBatch(route, jobs.splice(0, space), state);
          await this.#options.onProgress?.({ moved: this.moved.jobs, total: Math.max(found, this.moved.jobs) });
        }
        if (this.isFull) return;
      }
    }
  }

  /** The copies of the jobs that this pass has yet to move, in batches. */
  async *#backlogFrom(first: JobType): AsyncGenerator<Copy[]> {
    const skipped = new Set(this.skipped.flatMap(({ kind, id }) => (kind === "job" ? id : [])));
    for (const state of movableStates.slice(movableStates.indexOf(first))) {
      for await (const jobs of readBatches(this.#source, await listUnordered(this.#source, state))) {
        this.#checkSignal();
        yield jobs
          .filter(({ id, parentKey }) => !parentKey && !skipped.has(id))
          .map((job) => copyOf(job, job.id, undefined));
      }
    }
  }

  async #moveBatch(route: Route, jobs: readonly JobJson[], state: string): Promise<void> {
    const outcomes = await moveJobs(route, jobs, state);
    for (const [index, outcome] of outcomes.entries()) this.#record("job", jobs[index]!.id, outcome);
  }

  #record(kind: SkippedItem["kind"], id: string, outcome: Outcome): void {
    if (outcome === "moved") this.moved[`${kind}s`]++;
    else if (outcome === "gone") return;
    else if ("lockedMs" in outcome) this.lockedMs = Math.max(this.lockedMs, outcome.lockedMs);
    else if ("whyFull" in outcome) {
      if (!this.isFull) this.skipped.push({ kind, id, code: "refused", message: outcome.whyFull });
      this.isFull = true;
    } else this.skipped.push({ kind, id, ...outcome });
  }
}
