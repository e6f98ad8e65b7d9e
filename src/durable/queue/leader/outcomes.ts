/** Decides what follows an attempt that a worker has reported, or has lost. */

import { HearsayError } from "../../../peer/api/errors.ts";
import { type Random, seededRandom } from "../../../protocol/core/random.ts";
import { repeatedCrashes, warnOfUnheardAttempt } from "../group/unheard-failures.ts";
import { attributeRecords } from "../model/attributes.ts";
import { failureEventOf } from "../model/failure-event.ts";
import { addTo, footprintOfText, tierOf } from "../model/footprint.ts";
import { lostResultPrefix } from "../model/job-ending.ts";
import type { StoredJob } from "../model/job-index.ts";
import {
  closedWorkerError,
  idOf,
  isDoubtful,
  type JobRecord,
  keepResultMsOf,
  nameOf,
  type Outcome,
  type ResultRecord,
  type StateExtension,
  type StateRecord,
} from "../model/records.ts";
import {
  adopted,
  attemptFailed,
  completed,
  done,
  extensionOf,
  type Failure,
  failed,
  isClaimed,
  isRetriedSince,
  postponed,
  returned,
  stalled,
  versionOf,
  workerOf,
} from "../model/transitions.ts";
import { truncate } from "../model/truncate.ts";
import { whyViewTooLarge } from "../model/views.ts";
import type { Capacity } from "./capacity.ts";
import type { JobWriter } from "./job-writer.ts";
import { forgetFailure, noteFailure } from "./last-failure.ts";
import type { ResultListener } from "./worker-link.ts";

/**
 * The limit for the names of stalled jobs that are kept for the next `reclaim`. It is needed because that command may
 * never come.
 */
const stalledNamesMax = 1_000;

/** Errors are cut to this length in a queue that has used up its reserve. */
const shortErrorCharacters = 64;

/** Durations are stored while the queue, with its history, takes at most this share of its capacity. */
const timedShare = 0.25;

type Completion = Extract<Outcome, { outcome: "completed" }>;

/** Completes, fails or hands back jobs according to the results that workers report. */
export class Outcomes {
  readonly #writer: JobWriter;
  readonly #capacity: Capacity;
  readonly #random: Random;
  readonly #stalled: string[] = [];

  constructor(writer: JobWriter, capacity: Capacity) {
    const { group, copy } = writer.term;
    this.#writer = writer;
    this.#capacity = capacity;
    this.#random = seededRandom(Number.parseInt(group.self.slice(0, 8), 16) ^ copy.now);
  }

  readonly apply: ResultListener = (result, worker, isExpected, startedAt, record) => {
    const { term } = this.#writer;
    const job = term.copy.store.get(result);
    const isOver = result.version <= (job?.state?.extension?.endedVersion ?? 0);
    if (job?.state?.phase === "completed" || (isOver && workerOf(job!) !== worker)) return;
    if (result.outcome === "completed") {
      if (job !== undefined) this.#complete(job, result, startedAt);
      else if (!term.copy.store.knows(result)) this.#completeUnknown(result, worker, record);
      return;
    }
    if (job === undefined || isDoubtful(job.state) || (isOver && !isExpected)) return;
    // Adopting or detaching a job raises its version, although the attempt stays the same.
    const isSameAttempt =
      isExpected || (job.state?.attempts === result.attempts && !isRetriedSince(job, result.version));
    if (!isSameAttempt || workerOf(job) !== worker) {
      // Workers repeat results for each new leader, so this one may have been applied before.
      if (versionOf(job) > result.version || !this.#writer.change(adopted(job, worker, result))) return;
    }
    if (result.outcome === "error" || result.outcome === "fatal")
      this.fail(
        job,
        { kind: result.outcome, error: result.error, stack: result.stack, detail: result.detail },
        startedAt,
      );
    else if (result.outcome === "crashed") this.fail(job, { kind: "crash", error: closedWorkerError });
    else if (result.outcome === "postponed") this.#writer.requeue(job, postponed(job, term.copy.now + result.delayMs));
    else this.handBack(job);
  };

  handBack(job: StoredJob): void {
    this.#writer.requeue(job, returned(job));
  }

  /** Fails the running attempt. The job is retried after its backoff, unless that attempt was its last. */
  fail(job: StoredJob, failure: Failure, startedAt?: number): void {
    if (failure.kind === "crash" && isClaimed(job)) {
      this.stall(job);
      return;
    }
    const { copy, group, totals } = this.#writer.term;
    const { now } = copy;
    const state = attemptFailed(job, { ...failure, error: this.storable(failure.error) }, now, this.#random);
    const isLast = state.phase === "failed";
    // The state of a failed job has its error, so the attribute would only repeat it.
    noteFailure(this.#writer, this.#capacity, job, { ...failure, error: isLast ? undefined : failure.error });
    if (isLast)
      this.#writer.finish(job, { type: "failed", state: this.#timed(job, state, startedAt), data: failure.error }, now);
    else {
      this.#writer.requeue(job, state, now);
      totals.retried++;
    }
    if (isLast && tierOf(job) === "failed") this.#capacity.evictForFinished(job);
    // Only a crash is reported here. The worker emits `attempt-failed` for all other failures, because only it has the
    // error with its stack.
    if (failure.kind !== "crash") return;
    const attempt = { queue: group.queue, jobId: idOf(state), attempt: state.attempts, isLast };
    const event = failureEventOf({ ...attempt, error: new HearsayError("gone", failure.error) }, failure.error);
    group.hooks.emit(event);
    if (isLast) warnOfUnheardAttempt(group, "failure", event.message);
    else if (state.crashes >= repeatedCrashes)
      warnOfUnheardAttempt(
        group,
        "crash",
        `${event.message}. The job has lost ${state.crashes} workers, and may be crashing them`,
      );
  }

  /**
   * Shortens an error if the queue is full. A failure must always be stored, and if all jobs failed, their errors could
   * multiply the queue's size.
   */
  storable(error: string): string {
    const isShort = error.length <= shortErrorCharacters;
    return isShort || this.#capacity.hasReserve(footprintOfText(error.length))
      ? error
      : truncate(error, shortErrorCharacters);
  }

  /** Fails a waiting job that must not start. */
  reject(job: StoredJob, error: string): void {
    const { now } = this.#writer.term.copy;
    forgetFailure(this.#writer, job);
    this.#writer.finish(job, { type: "failed", state: failed(job, error, now), data: error }, now);
  }

  /** Makes a job wait again after its claim was lost. */
  stall(job: StoredJob, extended?: Partial<StateExtension>): void {
    this.#writer.requeue(job, stalled(job, this.#writer.term.copy.now, extended));
    this.#writer.events.emit({ type: "stalled" }, job.record);
    if (this.#stalled.length < stalledNamesMax) this.#stalled.push(nameOf(job.record));
  }

  /** The names of the jobs that have stalled since the last call. */
  takeStalled(): string[] {
    return this.#stalled.splice(0);
  }

  #complete(job: StoredJob, result: Completion, startedAt: number | undefined): void {
    const { now } = this.#writer.term.copy;
    const isKept = this.#keeps(job.record);
    if (isKept) this.#storeResult(job, result);
    const state = isKept ? this.#timed(job, completed(job, now), startedAt) : undefined;
    this.#writer.finish(job, { type: "completed", state, data: result.value, lostResult: result.detail }, now);
    if (isKept) this.#capacity.evictForFinished(job);
  }

  /**
   * Completes a job that this leader lacks, so that neither a resend nor another replica's copy makes it run again.
   *
   * A completion record would also delete the job's result from every copy. So if the result is to be kept, the job is
   * stored as completed, from the record that the worker has sent. That is skipped if the job may have been deleted and
   * forgotten, or if its key is taken. It gets no event, because the leader that had the job may have logged one.
   */
  #completeUnknown(result: ResultRecord & Completion, worker: string, record: JobRecord | undefined): void {
    const { term } = this.#writer;
    const { store, now } = term.copy;
    const isKept = record !== undefined && this.#keeps(record) && record.addedAt > store.horizon;
    if (!isKept || (record.key && store.find(record.key, "key"))) {
      term.write(done(result, now));
      return;
    }
    term.atomically(() => {
      if (!term.write(record)) return;
      const job = store.get(record)!;
      this.#writer.change(adopted(job, worker, result));
      this.#storeResult(job, result);
      this.#writer.change(completed(job, now));
      this.#capacity.evictForFinished(job);
    });
  }

  #keeps(record: JobRecord): boolean {
    const { settings } = this.#writer.term.copy.store.entries;
    return settings.keepCompleted !== undefined || keepResultMsOf(record) !== undefined;
  }

  #storeResult(job: StoredJob, { value, detail }: Completion): void {
    forgetFailure(this.#writer, job);
    // Readers get only as much of a job as fits into a message, and the result matters more than the last progress.
    const { jobMaxBytes } = this.#writer.term.group;
    if (
      job.attributes?.get("progress")?.value &&
      whyViewTooLarge(job, attributeRecords({ result: value }), jobMaxBytes)
    )
      this.#writer.annotate(job, "progress", "");
    if (value !== "") this.#writer.annotate(job, "result", value);
    if (detail !== undefined) this.#writer.annotate(job, "error", this.storable(lostResultPrefix + detail));
  }

  /**
   * Adds the times of the last attempt to a finished state. They are stored in the fields of a claim, so that release
   * 0.7 can read them. Those fields need a state extension, which can be larger than a small job, so the times are left
   * out when the queue is short of space.
   */
  #timed({ record }: StoredJob, state: StateRecord, startedAt: number | undefined): StateRecord {
    if (startedAt === undefined) return state;
    const { term, skewMs } = this.#writer;
    const history = addTo(term.copy.store.footprint("completed"), term.copy.store.footprint("failed"));
    if (!this.#capacity.staysWithin(timedShare, history)) return state;
    const times = { claimedAt: startedAt - skewMs, finishedAt: state.at - skewMs };
    return Object.assign(state, { extension: { ...extensionOf({ record, state }), ...times } });
  }
}
