/** Gives due jobs to free workers, and decides what follows each attempt. */

import { type Random, seededRandom } from "../../core/random.js";
import { idOf, type ResultRecord } from "../records.js";
import { fits, whyTooLarge } from "../replication/members.js";
import type { Replication } from "../replication/replication.js";
import type { Term, Work } from "../replication/term.js";
import type { StoredJob } from "./job-index.js";
import {
  adopted,
  attemptFailed,
  done,
  type Failure,
  failed,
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
const crash: Failure = { kind: "crash", error: "its worker crashed, was closed or became unreachable" };

/** The workers of a leader. */
export class Scheduler implements Work {
  /** By member name. Read-only outside. */
  readonly links = new Map<string, WorkerLink>();
  readonly #term: Term;
  readonly #replication: Replication;
  readonly #random: Random;
  /** When the jobs of each unknown worker are given up. */
  #unknown = new Map<string, number>();
  #auditAt = Number.NEGATIVE_INFINITY;
  #timer: { readonly at: number; cancel(): void } | undefined;
  #turn = 0;

  constructor(term: Term, replication: Replication) {
    this.#term = term;
    this.#replication = replication;
    this.#random = seededRandom(Number.parseInt(term.group.self.slice(0, 8), 16) ^ term.copy.now);
  }

  /** Whether all replicas and workers have told what they know. */
  get isReconciled(): boolean {
    for (const link of this.links.values()) if (link.isAwaited) return false;
    return this.#replication.isReconciled;
  }

  get awaitsResults(): boolean {
    return [...this.links.values()].some((link) => link.member.worker === "stopped" && link.attempts.size > 0);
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
      this.#unknown.set(name, Number.NEGATIVE_INFINITY);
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
    if (isReplicated && store.index.waiting > 0 && store.index.nextDueAt > now && !store.pause.isPaused)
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
      const job = link.attempts.size < link.slots ? index.next(!link.hasSuspect) : undefined;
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

  /** Makes the stored states agree with what the workers say they run. */
  #audit(now: number): void {
    const { store } = this.#term.copy;
    for (const link of this.links.values()) {
      for (const [id, attempt] of link.attempts) {
        const job = store.get(attempt);
        if (job === undefined && store.knows(attempt)) link.cancel(attempt);
        if (job !== undefined && !this.links.get(workerOf(job) ?? "")?.attempts.has(id)) this.#adopt(job, id);
      }
    }
    const unknown = new Map<string, number>();
    for (const job of [...store.index.running]) {
      const worker = workerOf(job)!;
      const link = this.links.get(worker);
      if (link === undefined) {
        const lostAt = this.#unknown.get(worker) ?? now + unknownWorkerMs;
        if (lostAt <= now) this.#fail(job, crash);
        else unknown.set(worker, lostAt);
      } else if (link.isReconciled && !link.attempts.has(idOf(job.record))) this.#term.write(returned(job));
    }
    this.#unknown = unknown;
    this.#auditAt = Math.min(...unknown.values());
  }

  readonly #applyResult = (result: ResultRecord, worker: string, isExpected: boolean): void => {
    const term = this.#term;
    const job = term.copy.store.get(result);
    const { outcome, error } = result;
    if (outcome === "completed") {
      if (term.write(done(result, term.copy.now)) && job !== undefined) term.totals.completed++;
      return;
    }
    if (job === undefined) return;
    if (!isExpected || workerOf(job) !== worker) {
      // Workers repeat results for each new leader, so this one may have been applied before.
      if (versionOf(job) > result.version || !term.write(adopted(job, worker, result))) return;
    }
    if (outcome === "error" || outcome === "fatal") this.#fail(job, { kind: outcome, error });
    else term.write(returned(job));
  };

  #fail(job: StoredJob, failure: Failure): void {
    const state = attemptFailed(job, failure, this.#term.copy.now, this.#random);
    this.#term.write(state);
    this.#term.totals[state.phase === "failed" ? "failed" : "retried"]++;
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
