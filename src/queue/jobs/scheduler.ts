/** Gives due jobs to free workers, and decides what follows each attempt. */

import { HearsayError } from "../../api/errors.js";
import { type Random, seededRandom } from "../../core/random.js";
import { idOf, isDoubtful, processOf, type ResultRecord } from "../records.js";
import { fits, whyTooLarge } from "../replication/members.js";
import type { Replication } from "../replication/replication.js";
import type { Term, Work } from "../replication/term.js";
import { failureEventOf } from "./failure-event.js";
import type { StoredJob } from "./job-index.js";
import { stateOf } from "./life-cycle.js";
import {
  adopted,
  attemptFailed,
  closedWorkerError,
  detached,
  done,
  type Failure,
  failed,
  isRetriedSince,
  returned,
  started,
  versionOf,
  workerOf,
} from "./transitions.js";
import { WorkerLink } from "./worker-link.js";

/** How long a job stays with a worker that this leader has never seen. Its announcement may be on the way. */
const unknownWorkerMs = 3_000;
/** Jobs that start in one turn of the event loop. The workers' replies start the next ones. */
const startsMax = 2_048;
const crash: Failure = { kind: "crash", error: "its worker crashed or became unreachable" };

/** A worker that has jobs, but is not a member. */
interface Absence {
  /** When its jobs are given up. */
  readonly until: number;
  /** Undefined if this leader has never seen it. */
  readonly hasCrashed?: boolean;
}

/** The workers of a leader. */
export class Scheduler implements Work {
  /** By member name. Read-only outside. */
  readonly links = new Map<string, WorkerLink>();
  readonly #term: Term;
  readonly #replication: Replication;
  readonly #random: Random;
  readonly #isWindingDown: () => boolean;
  /** By member name. */
  #absent = new Map<string, Absence>();
  #hasTakenOver = false;
  #areJobsDetached = false;
  #auditAt = Number.NEGATIVE_INFINITY;
  #timer: { readonly at: number; cancel(): void } | undefined;
  #turn = 0;

  /** @param isWindingDown - whether all replicas are shutting down, and will leave the jobs in their files */
  constructor(term: Term, replication: Replication, isWindingDown: () => boolean) {
    this.#isWindingDown = isWindingDown;
    this.#term = term;
    this.#replication = replication;
    this.#random = seededRandom(Number.parseInt(term.group.self.slice(0, 8), 16) ^ term.copy.now);
  }

  /**
   * Whether all replicas and workers have told what they know. Only a new leader waits for workers. One that joins
   * later may begin to compute at once, and its jobs from an earlier leader are kept for it anyway.
   */
  get isReconciled(): boolean {
    if (!this.#replication.isReconciled) return false;
    this.#hasTakenOver ||= ![...this.links.values()].some((link) => link.isAwaited);
    return this.#hasTakenOver;
  }

  get awaitsResults(): boolean {
    return [...this.links.values()].some((link) => link.member.worker === "stopped" && link.attempts.size > 0);
  }

  get hasRunningJobs(): boolean {
    if ([...this.links.values()].some((link) => link.attempts.size > 0)) return true;
    return [...this.#term.copy.store.index.running].some(
      (job) => this.links.get(workerOf(job)!)?.isReconciled === false,
    );
  }

  get hasDueJobs(): boolean {
    const { index, pause } = this.#term.copy.store;
    return index.running.size > 0 || (index.waiting > 0 && !pause.isPaused && this.workers.length > 0);
  }

  /** The workers that can be given jobs. */
  get workers(): WorkerLink[] {
    const { reserved } = this.#replication;
    return [...this.links.values()].filter(
      (link) => link.isReconciled && link.slots > 0 && link.member.worker === "active" && link.member.name !== reserved,
    );
  }

  membersChanged(): void {
    const workers = new Map(this.#term.group.members.filter(({ worker }) => worker).map((one) => [one.name, one]));
    for (const [name, link] of this.links) {
      if (workers.has(name)) continue;
      link.close();
      this.links.delete(name);
      this.#absent.set(name, { until: Number.NEGATIVE_INFINITY, hasCrashed: this.#isDead(name) });
    }
    for (const [name, member] of workers) {
      if (!this.links.has(name))
        this.links.set(name, new WorkerLink(this.#term, member, this.#replication, this.#applyResult));
      this.links.get(name)!.member = member;
    }
    this.merged();
  }

  /** The running jobs and the clock may have changed. */
  merged(): void {
    this.#auditAt = Number.NEGATIVE_INFINITY;
    this.#areJobsDetached = false;
    this.#wakeAt(Number.POSITIVE_INFINITY, 0);
  }

  /** Does all that is due. */
  run(): void {
    if (!this.isReconciled) return;
    const { store, now } = this.#term.copy;
    // A leader that is cut off must not use up the attempts of jobs that run on the other side.
    const { isReplicated } = this.#replication;
    if (isReplicated && this.#auditAt <= now) this.#audit(now);
    store.index.promote(now);
    // A job that started now could finish when no replica is left to take its result.
    if (this.#isWindingDown()) this.#detachJobs();
    else if (isReplicated && store.index.waiting > 0 && store.index.nextDueAt > now && !store.pause.isPaused)
      this.#startJobs();
    this.#wakeAt(isReplicated ? Math.min(this.#auditAt, store.index.nextDueAt) : store.index.nextDueAt, now);
  }

  end(): void {
    this.#timer?.cancel();
    for (const link of this.links.values()) link.close();
  }

  /** Round robin over the workers with a free slot. Each gets one suspect at most, so the innocent ones finish. */
  #startJobs(): void {
    const { index } = this.#term.copy.store;
    const { workers } = this;
    for (let starts = 0, skipped = 0; starts < startsMax && skipped < workers.length && index.waiting > 0; ) {
      this.#turn = (this.#turn + 1) % workers.length;
      const link = workers[this.#turn]!;
      const job = link.hasFreeSlot ? index.next(!link.hasSuspect) : undefined;
      skipped++;
      if (job === undefined) continue;
      const isTooLarge = !fits(job.record, link.member);
      if (isTooLarge && workers.some(({ member }) => fits(job.record, member))) continue;
      skipped = 0;
      const id = idOf(job.record);
      if (this.#adopt(job, id)) continue;
      if (isTooLarge) {
        // It would block all the jobs behind it.
        this.#term.write(failed(job, whyTooLarge(job.record, link.member), this.#term.copy.now));
        this.#term.totals.failed++;
        continue;
      }
      this.#term.write(started(job, link.member.name));
      link.assign(job, id);
      starts++;
    }
  }

  /** @returns whether a worker already runs the job */
  #adopt(job: StoredJob, id: string): boolean {
    for (const link of this.links.values()) {
      const attempt = link.attempts.get(id);
      if (attempt !== undefined) return this.#term.write(adopted(job, link.member.name, attempt));
    }
    return false;
  }

  /**
   * A worker that has already died must still count as a crash. So must this process's own worker, because it can
   * report to this replica until the very end.
   */
  #detachJobs(): void {
    if (this.#areJobsDetached) return;
    this.#areJobsDetached = true;
    const { copy, group } = this.#term;
    for (const job of [...copy.store.index.running]) {
      const worker = workerOf(job)!;
      if (stateOf(job) === "running" && worker !== group.self && !this.#isDead(worker)) this.#term.write(detached(job));
    }
  }

  /** Whether a member's process has neither left gracefully nor is still running. */
  #isDead(member: string): boolean {
    const { id, epoch } = processOf(member);
    const peer = this.#term.group.hooks.peer(id);
    return peer?.epoch !== epoch || peer.status === "dead";
  }

  /** Makes the stored states agree with what the workers say they run. */
  #audit(now: number): void {
    const { store } = this.#term.copy;
    for (const link of this.links.values()) {
      for (const [id, attempt] of link.attempts) {
        const job = store.get(attempt);
        if (job === undefined && store.knows(attempt)) link.cancel(attempt);
        // Only an operator may make a doubtful job runnable again, which a failure of this attempt would do.
        if (job === undefined || isDoubtful(job.state)) continue;
        if (!this.links.get(workerOf(job) ?? "")?.attempts.has(id)) this.#adopt(job, id);
      }
    }
    const absent = new Map<string, Absence>();
    for (const job of [...store.index.running]) {
      const worker = workerOf(job)!;
      const link = this.links.get(worker);
      if (link === undefined) {
        const absence = this.#absent.get(worker) ?? { until: now + unknownWorkerMs };
        if (absence.until > now) absent.set(worker, absence);
        else if (absence.hasCrashed ?? (stateOf(job) === "running" && this.#isDead(worker))) this.#fail(job, crash);
        else this.#term.write(returned(job));
      } else if (link.isReconciled && !link.attempts.has(idOf(job.record))) this.#term.write(returned(job));
    }
    this.#absent = absent;
    this.#auditAt = Math.min(...Array.from(absent.values(), ({ until }) => until));
  }

  readonly #applyResult = (result: ResultRecord, worker: string, isExpected: boolean): void => {
    const term = this.#term;
    const job = term.copy.store.get(result);
    const { outcome, error } = result;
    if (outcome === "completed") {
      if (term.write(done(result, term.copy.now)) && job !== undefined) term.totals.completed++;
      return;
    }
    if (job === undefined || isDoubtful(job.state)) return;
    // Adopting or detaching a job raises its version, although the attempt stays the same.
    const isSameAttempt =
      isExpected || (job.state?.attempts === result.attempts && !isRetriedSince(job, result.version));
    if (!isSameAttempt || workerOf(job) !== worker) {
      // Workers repeat results for each new leader, so this one may have been applied before.
      if (versionOf(job) > result.version || !term.write(adopted(job, worker, result))) return;
    }
    if (outcome === "error" || outcome === "fatal")
      this.#fail(job, { kind: error === closedWorkerError ? "crash" : outcome, error });
    else term.write(returned(job));
  };

  #fail(job: StoredJob, failure: Failure): void {
    const state = attemptFailed(job, failure, this.#term.copy.now, this.#random);
    this.#term.write(state);
    this.#term.totals[state.phase === "failed" ? "failed" : "retried"]++;
    // A worker announces all other failures itself, because only it has the error with its stack.
    if (failure.kind !== "crash") return;
    const { queue, hooks } = this.#term.group;
    const attempt = { queue, jobId: idOf(state), attempt: state.attempts, isLast: state.phase === "failed" };
    hooks.emit(failureEventOf({ ...attempt, error: new HearsayError("gone", failure.error) }, failure.error));
  }

  #wakeAt(at: number, now: number): void {
    if (this.#timer?.at === at) return;
    this.#timer?.cancel();
    const cancel = this.#term.group.schedule.after(at - now, () => {
      this.#timer = undefined;
      this.#term.changed();
    });
    this.#timer = { at, cancel };
  }
}
