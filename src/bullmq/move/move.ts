/** The steps of one call of `moveQueue`: it takes the lock, pauses the source, and makes its passes. */
import { abortError } from "../../api/errors.js";
import { Deduplication } from "./deduplication.js";
import { moveJobs, type Outcome, type Route } from "./jobs.js";
import { listIds, movableStates, readBatches } from "./listing.js";
import { LockLost, MoveLock } from "./lock.js";
import { Receipts, receiptField } from "./receipts.js";
import { moveScheduler, planField, settleScheduler } from "./schedulers.js";
import { allEnded, isHearsay, pauseField, type Side } from "./side.js";
import type { DeduplicatedJob, MoveOptions, SkippedItem } from "./types.js";

/**
 * Jobs become due, fail or arrive during a pass, so another one follows. The limit ends a move whose source still has
 * busy producers.
 */
const passesMax = 3;

/** One move, and its outcome. */
export class Move {
  readonly moved = { jobs: 0, schedulers: 0 };
  readonly deduplicated: DeduplicatedJob[] = [];
  /** The items skipped in the latest pass. Each pass retries everything. */
  skipped: SkippedItem[] = [];
  /** The longest that a lock of the latest pass can last without a renewal. It is 0 if there was none. */
  lockedMs = 0;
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
        await lock.acquire(() => this.#checkSignal());
        if (await this.#hasWork()) await this.#runLocked(lock);
        return;
      } catch (error) {
        if (!(error instanceof LockLost)) throw error;
      } finally {
        await lock.release();
      }
    }
  }

  /** Every start of an application may call `moveQueue`, so an empty source is neither locked nor paused. */
  async #hasWork(): Promise<boolean> {
    const { backend } = this.#source;
    const counts = await Promise.all([this.#countMovable(), backend.getJobSchedulersCount()]);
    if (counts.some((count) => count > 0)) return true;
    const marks = [backend, this.#target.backend].map((one) => one.getQueueMetaFields([pauseField, receiptField]));
    return (await Promise.all(marks)).flat().some(Boolean);
  }

  async #countMovable(): Promise<number> {
    return (await this.#source.backend.getCounts(movableStates)).reduce((sum, count) => sum + count, 0);
  }

  async #runLocked(lock: MoveLock): Promise<void> {
    const [source, target] = [this.#source, this.#target];
    // The source's workers must not start a job that has been copied, but not yet removed.
    await source.pause();
    const receipts = await Receipts.open(source, target);
    await settleScheduler(target, source);
    await target.backend.removeQueueMetaFields([planField]);
    const halfMoved = await settleScheduler(source, target);
    const deduplication = new Deduplication(source, target, this.deduplicated);
    // Guessing the workers' limit could fail a job that they would have run.
    const { maxStalledCount = Number.POSITIVE_INFINITY } = this.#options;
    const route = { source, target, lock, receipts, deduplication, maxStalledCount };
    for (let pass = 0; pass < passesMax; pass++) {
      // Each pass finds the skipped jobs again, except those that have started. So only those are carried over.
      this.skipped = this.skipped.filter(({ code }) => code === "started");
      this.lockedMs = 0;
      // Hearsay has no expired locks to find. Its own check makes such jobs wait.
      if (isHearsay(source.backend)) await source.backend.moveStalledJobsToWait();
      await this.#moveSchedulers(route, halfMoved, pass === 0);
      const before = this.moved.jobs;
      await this.#moveJobs(route);
      if (pass > 0 && this.moved.jobs === before) break;
    }
    await lock.check();
    await source.backend.removeQueueMetaFields([planField, receiptField]);
    await target.backend.removeQueueMetaFields([receiptField]);
    // The target is paused if this move continues or undoes an interrupted one.
    await allEnded([source.endPause(), target.endPause()]);
  }

  #checkSignal(): void {
    const { signal } = this.#options;
    if (signal?.aborted) throw abortError(signal);
  }

  async #moveSchedulers(route: Route, firstKey: string | undefined, isFirstPass: boolean): Promise<void> {
    // A time that passes while the jobs move must still be the source's, if the target's next upsert would drop its run.
    const defersPatterns = isFirstPass && !this.#target.storage.keepsOverdueRuns;
    const all = await this.#source.queue.getJobSchedulers();
    const schedulers = all.filter(({ key, pattern }) => !(pattern && defersPatterns) || key === firstKey);
    for (const scheduler of schedulers.sort((a, b) => Number(b.key === firstKey) - Number(a.key === firstKey))) {
      this.#checkSignal();
      this.#record("scheduler", scheduler.key, await moveScheduler(route, scheduler));
    }
  }

  async #moveJobs(route: Route): Promise<void> {
    const found = this.moved.jobs + (await this.#countMovable());
    for (const state of movableStates) {
      for await (const jobs of readBatches(this.#source, await listIds(this.#source, state, this.#target))) {
        this.#checkSignal();
        const outcomes = await moveJobs(route, jobs, state);
        for (const [index, outcome] of outcomes.entries()) this.#record("job", jobs[index]!.id, outcome);
        await this.#options.onProgress?.({ moved: this.moved.jobs, total: Math.max(found, this.moved.jobs) });
      }
    }
  }

  #record(kind: SkippedItem["kind"], id: string, outcome: Outcome): void {
    if (outcome === "moved") this.moved[`${kind}s`]++;
    else if (outcome === "gone") return;
    else if ("lockedMs" in outcome) this.lockedMs = Math.max(this.lockedMs, outcome.lockedMs);
    else this.skipped.push({ kind, id, ...outcome });
  }
}
