/** Gives due jobs to free workers, and keeps the stored states in agreement with what the workers run. */

import { fits, whyTooLarge } from "../group/members.ts";
import type { StoredJob } from "../model/job-index.ts";
import { stateOf } from "../model/job-life-cycle.ts";
import { idOf, isDoubtful, type JobKey } from "../model/records.ts";
import { adopted, detached, type Failure, isClaimed, requeued, started, workerOf } from "../model/transitions.ts";
import { currentRecordOf } from "../model/views.ts";
import type { Work } from "../placement/handover.ts";
import type { Reserve } from "../placement/reserve.ts";
import type { AwaitedNames } from "../protocol/awaited.ts";
import type { Replication } from "../replication/replication.ts";
import type { Term } from "../replication/term.ts";
import type { Capacity } from "./capacity.ts";
import type { JobWriter } from "./job-writer.ts";
import { areOnlyCrashedLeft, hasCrashedWorker } from "./last-copy.ts";
import type { Limits } from "./limits.ts";
import { Outcomes } from "./outcomes.ts";
import type { Retainer } from "./retention.ts";
import { WorkerLink } from "./worker-link.ts";

/**
 * How long a running job stays assigned to a worker that this leader has never seen. The worker's announcement may
 * still be on the way.
 */
const unknownWorkerMs = 3_000;
/** The limit for the jobs that start in one turn of the event loop. The workers' replies start the next ones. */
const startsMax = 2_048;
/** How long a job is delayed if its worker must not start it yet. The jobs behind it go ahead. */
const stepAsideMs = 1_000;
const crash: Failure = { kind: "crash", error: "its worker crashed or became unreachable" };

/** A worker that has jobs, but is not a member. */
interface Absence {
  /** When its jobs are given up. */
  readonly until: number;
  /** Undefined if this leader has never seen the worker. */
  readonly hasCrashed?: boolean;
}

/**
 * Whether an attempt that a worker still lists is over. A worker lists a claim until the reply to its `finish` has
 * arrived, which may be after a leader has applied the `finish`. And a worker that was taken for dead may still run a
 * job that a call has rescheduled since.
 */
function hasEnded({ state }: StoredJob, attempt: { readonly version: number }): boolean {
  return attempt.version <= (state?.extension?.endedVersion ?? 0);
}

/** What a scheduler needs of its leader. */
export interface SchedulerParts {
  readonly writer: JobWriter;
  readonly replication: Replication;
  readonly reserve: Reserve;
  readonly limits: Limits;
  readonly retainer: Retainer;
  readonly capacity: Capacity;
  /**
   * Whether all replicas are shutting down, and will leave the jobs in their files. Only awaited jobs start then, because
   * any other could finish when no replica is left to take its result.
   */
  isWindingDown(): boolean;
  /** Restores the rules that a merge may have broken, before any further job starts. */
  repair(): void;
  /** Moves the runs of cron schedules if the machine's clock has been set. */
  followClock(): void;
  /**
   * Delays a due job again if it is a cron run whose time has not come on the machine's clock.
   *
   * @returns whether it did
   */
  holdsBack(job: StoredJob): boolean;
}

/** Keeps a link to each worker, assigns jobs to them, and takes back the jobs of workers that are gone. */
export class Scheduler implements Work {
  /** By member name. */
  readonly links = new Map<string, WorkerLink>();
  readonly outcomes: Outcomes;
  readonly #term: Term;
  readonly #replication: Replication;
  readonly #parts: SchedulerParts;
  /** By member name. */
  #absent = new Map<string, Absence>();
  #hasTakenOver = false;
  #areJobsDetached = false;
  #auditAt = Number.NEGATIVE_INFINITY;
  /**
   * Set while an audit or a start waits for confirmation that this leader still leads. It returns true once that has
   * arrived.
   */
  #leads: (() => boolean) | undefined;
  #timer: { readonly at: number; cancel(): void } | undefined;
  #turn = 0;
  /** The log's position and the consensus's revision when the last run began. -1 after any other change. */
  #seenPosition = -1;
  #seenRevision = -1;
  #hasRun = false;

  constructor(parts: SchedulerParts) {
    this.#parts = parts;
    this.#term = parts.writer.term;
    this.#replication = parts.replication;
    this.outcomes = new Outcomes(parts.writer, parts.capacity);
  }

  /**
   * Whether all replicas and workers have reported what they know. Only a new leader waits for workers. It does not
   * wait for one that joins later, which may block its event loop at once. The jobs that such a worker got from an
   * earlier leader stay assigned to it anyway.
   *
   * The worker of a stalled replica is not awaited either. A leader replicates each start before it runs the job in its
   * own process, so those jobs are known to be running there.
   */
  get isReconciled(): boolean {
    if (!this.#replication.isReconciled) return false;
    const { group } = this.#term;
    this.#hasTakenOver ||= ![...this.links.values()].some(
      (link) => link.isAwaited && !group.isStalled(link.member.name),
    );
    return this.#hasTakenOver;
  }

  /**
   * A worker that runs awaited jobs does not count, because a listener of its process may keep awaiting new ones until
   * the handover has ended. The leader stays for it after the handover: see {@link servesAwaitedJobs}.
   */
  get awaitsResults(): boolean {
    return [...this.links.values()].some(
      ({ member, attempts, awaited }) => member.worker === "stopped" && attempts.size > 0 && awaited === undefined,
    );
  }

  get hasRunningJobs(): boolean {
    if ([...this.links.values()].some((link) => link.attempts.size > 0 && link.awaited === undefined)) return true;
    return [...this.#term.copy.store.index.running].some(
      (job) => this.links.get(workerOf(job)!)?.isReconciled === false,
    );
  }

  get hasAwaitingWorkers(): boolean {
    return [...this.links.values()].some((link) => link.awaited !== undefined);
  }

  /** Whether the draining worker of another process runs awaited jobs, or may ask for more. */
  get servesAwaitedJobs(): boolean {
    return [...this.links.values()].some((link) => !link.isLocal && link.awaited !== undefined);
  }

  get hasDueJobs(): boolean {
    const { index, pause } = this.#term.copy.store;
    const hasSteppedAside = index.nextDueAt <= this.#term.copy.now + stepAsideMs && areOnlyCrashedLeft(this.#term.copy);
    const isDue = index.waiting + index.overdue.size > 0 || hasSteppedAside;
    return index.running.size > 0 || (isDue && !pause.isPaused && this.workers.length > 0);
  }

  /** The workers that can be given jobs. */
  get workers(): WorkerLink[] {
    const { reserved } = this.#parts.reserve;
    return [...this.links.values()].filter(
      (link) => link.isReconciled && link.takesJobs && link.member.worker === "active" && link.member.name !== reserved,
    );
  }

  membersChanged(): void {
    const workers = new Map(this.#term.group.members.filter(({ worker }) => worker).map((one) => [one.name, one]));
    for (const [name, link] of this.links) {
      if (workers.has(name)) continue;
      link.close();
      this.links.delete(name);
      this.#absent.set(name, { until: Number.NEGATIVE_INFINITY, hasCrashed: this.#term.group.isDead(name) });
    }
    for (const [name, member] of workers) {
      if (!this.links.has(name))
        this.links.set(name, new WorkerLink(this.#term, member, this.#replication, this.outcomes.apply));
      this.links.get(name)!.member = member;
    }
    this.merged();
  }

  /** Makes the next run audit the workers again, because the running jobs or the clock may have changed. */
  merged(): void {
    this.#auditAt = Number.NEGATIVE_INFINITY;
    this.#leads = undefined;
    this.#parts.retainer.merged();
    this.#areJobsDetached = false;
    this.#wakeAt(Number.POSITIVE_INFINITY, 0);
  }

  /** Audits the workers, starts due jobs and applies retention. Then it sets the timer for the next run. */
  run(): void {
    this.#seenPosition = this.#replication.log.position;
    this.#seenRevision = this.#replication.consensus.revision;
    this.#hasRun = true;
    if (!this.isReconciled) return;
    const { store, now } = this.#term.copy;
    // A leader that is cut off must not use up the attempts of jobs that run on the other side.
    const { isReplicated } = this.#replication;
    if (isReplicated && this.#auditAt <= now && this.#knowsThatItLeads()) this.#audit(now);
    const isAudited = isReplicated && this.#auditAt > now;
    if (isAudited) this.#parts.followClock();
    const { writer, retainer, capacity, limits, isWindingDown } = this.#parts;
    writer.promote(now);
    if (isReplicated && store.index.overdue.size > 0) this.#offerOverdue(now);
    if (isWindingDown()) this.#detachJobs();
    if (this.#mayStart(now) && !isWindingDown()) this.#startJobs(now);
    for (const link of this.links.values()) if (link.awaited !== undefined) this.#startAwaited(link, link.awaited, now);
    // A confirmation of the lead is valid only for this run, so the next one must ask again.
    if (this.#leads?.()) this.#leads = undefined;
    const limitedMs = store.index.waiting > 0 ? limits.waitMs(now) : 0;
    const mayDelete = isReplicated || this.#replication.isOnlySide;
    const workAt = Math.min(
      mayDelete && capacity.evictForHeap() ? now : store.index.nextDueAt,
      mayDelete ? retainer.run(now) : Number.POSITIVE_INFINITY,
      isReplicated ? capacity.forgetProducers(now, this.#replication.links) : Number.POSITIVE_INFINITY,
      limitedMs > 0 ? now + limitedMs : Number.POSITIVE_INFINITY,
    );
    if (!this.#term.isClockInDoubt) this.#wakeAt(isAudited ? Math.min(this.#auditAt, workAt) : workAt, now);
  }

  /** Notes a change that neither the log nor the consensus shows, such as a free slot. */
  invalidate(): void {
    this.#seenPosition = -1;
  }

  /** Calls {@link run} if any of its inputs has changed. @returns whether there has been a run since the last call */
  refresh(): boolean {
    if (this.#isStale) this.run();
    const hasRun = this.#hasRun;
    this.#hasRun = false;
    return hasRun;
  }

  /** Runs if anything has changed, or the timer is late. */
  catchUp(): void {
    if (this.#isStale || this.#timer === undefined || this.#timer.at <= this.#term.copy.now) this.run();
  }

  /**
   * Whether the scheduler must run again. The followers' progress matters only during a leadership check or a handover,
   * so then this is always true.
   */
  get #isStale(): boolean {
    const { log, consensus } = this.#replication;
    if (this.#leads !== undefined || this.#term.replica.state !== "serving") return true;
    return this.#seenPosition !== log.position || this.#seenRevision !== consensus.revision;
  }

  /** The job that a worker may claim now. @param only - what the process of a draining worker awaits */
  nextFor(link: WorkerLink, now: number, only?: AwaitedNames): StoredJob | undefined {
    const { index } = this.#term.copy.store;
    if (!this.#mayStart(now) || link.member.name === this.#parts.reserve.reserved) return undefined;
    if (only === undefined && this.#parts.isWindingDown()) return undefined;
    while (this.#isWithinLimits(now)) {
      const job = only === undefined ? index.next(true) : link.awaitedSearch.next(only);
      const verdict = job === undefined ? "other-worker" : this.#screen(job, idOf(job.record), link);
      if (verdict === "start" && only !== undefined) this.#noteOvertaking(job!, link);
      if (verdict !== "settled") return verdict === "start" ? job : undefined;
    }
    return undefined;
  }

  /** When the running attempt of an assigned job has started, if that is known. */
  startOf(job: StoredJob): number | undefined {
    return this.links.get(workerOf(job) ?? "")?.attempts.get(idOf(job.record))?.startedAt;
  }

  /** Fires the signal of a job at any worker that has it. */
  cancel(key: JobKey): void {
    for (const link of this.links.values()) link.cancel(key);
  }

  end(): void {
    this.#timer?.cancel();
    for (const link of this.links.values()) link.close();
  }

  /**
   * Offers overdue jobs to the workers. A worker with a free slot counts as asking, and one that claims its jobs must
   * be woken to ask.
   */
  #offerOverdue(now: number): void {
    const { workers } = this;
    if (workers.some((link) => link.hasFreeSlot)) this.#parts.writer.ask(now);
    else for (const link of workers) if (link.awaitsJob) link.wake();
  }

  /**
   * Whether the leader knows that it still leads. If not, this asks the followers. A start advances a schedule and
   * counts an attempt even if it is never sent, so a deposed leader must start nothing.
   */
  #knowsThatItLeads(): boolean {
    if (this.#term.isStranded || this.#replication.holdsLease) return true;
    this.#leads ??= this.#replication.checkLead();
    return this.#leads();
  }

  /**
   * Whether jobs may start now. A due audit must happen first. All due delayed jobs must also have been promoted,
   * because one of them may have a higher priority than the waiting jobs.
   */
  #mayStart(now: number): boolean {
    const { index, pause } = this.#term.copy.store;
    return (
      index.waiting > 0 &&
      index.nextDueAt > now &&
      !pause.isPaused &&
      this.#replication.isReplicated &&
      // A lone voter is a majority, but starts no job, because only its own disk would have the results.
      !this.#replication.isShortOfCopies &&
      this.#auditAt > now
    );
  }

  /** The handler of a removed job may still be running, so `concurrency` also counts the workers' attempts. */
  #isWithinLimits(now: number): boolean {
    const { limits } = this.#parts;
    const { concurrency } = this.#term.copy.store.entries.settings;
    if (limits.waitMs(now) > 0) return false;
    if (concurrency === undefined) return true;
    return (
      !limits.isSaturated && [...this.links.values()].reduce((sum, link) => sum + link.attempts.size, 0) < concurrency
    );
  }

  /**
   * Assigns jobs round robin to the workers with a free slot. Each runs at most one suspect, so a job that crashes
   * workers is separated from the others.
   */
  #startJobs(now: number): void {
    const { index } = this.#term.copy.store;
    const { workers } = this;
    const hasMore = (): boolean => index.waiting > 0 && this.#isWithinLimits(now);
    for (let starts = 0, skipped = 0; starts < startsMax && skipped < workers.length && hasMore();) {
      this.#turn = (this.#turn + 1) % workers.length;
      const link = workers[this.#turn]!;
      const job = link.hasFreeSlot ? index.next(!link.hasSuspect) : undefined;
      skipped++;
      if (job === undefined) continue;
      if (starts === 0 && !this.#knowsThatItLeads()) break;
      const id = idOf(job.record);
      const verdict = this.#screen(job, id, link);
      if (verdict !== "other-worker") skipped = 0;
      if (verdict !== "start") continue;
      this.#assign(job, id, link, now);
      starts++;
    }
    for (const link of workers)
      if (link.awaitsJob && hasMore() && !this.#needsOtherWorker(index.next(true)!, link)) link.wake();
  }

  /**
   * Gives a draining worker the due jobs that its process awaits and their siblings, or wakes it to claim them. This
   * goes on while the replicas wind down, because the leader then stays for that worker: see {@link servesAwaitedJobs}.
   */
  #startAwaited(link: WorkerLink, awaited: AwaitedNames, now: number): void {
    const { writer, reserve } = this.#parts;
    if (!link.isReconciled || link.member.name === reserve.reserved || !(link.hasFreeSlot || link.awaitsJob)) return;
    if (link.awaitedSearch.hasOverdue(awaited)) writer.ask(now);
    if (!this.#mayStart(now)) return;
    while ((link.hasFreeSlot || link.awaitsJob) && this.#isWithinLimits(now)) {
      const job = link.awaitedSearch.next(awaited);
      if (job === undefined) return;
      if (link.awaitsJob) link.wake();
      if (!link.hasFreeSlot || !this.#knowsThatItLeads()) return;
      const id = idOf(job.record);
      if (this.#screen(job, id, link) !== "start") continue;
      this.#noteOvertaking(job, link);
      this.#assign(job, id, link, now);
    }
  }

  /** Makes a draining worker warn if the job that it is about to get is not the next one in the queue. */
  #noteOvertaking(job: StoredJob, link: WorkerLink): void {
    if (job !== this.#term.copy.store.index.next(!link.hasSuspect)) link.reportOvertaking();
  }

  #assign(job: StoredJob, id: string, link: WorkerLink, now: number): void {
    this.#parts.limits.countStart(now);
    this.#parts.writer.start(job, started(job, link.member.name));
    link.assign(job, id, now);
  }

  /**
   * Whether a due job can start at a worker. `settled`: the job no longer waits, because it runs already, or has been
   * delayed or failed.
   */
  #screen(job: StoredJob, id: string, link: WorkerLink): "start" | "settled" | "other-worker" {
    const record = currentRecordOf(job);
    const isTooLarge = !fits(record, link.member);
    if (isTooLarge && this.#needsOtherWorker(job, link)) return "other-worker";
    if (this.#adopt(job, id) || this.#parts.holdsBack(job)) return "settled";
    // A worker runs one attempt of a job at a time, and it may still run one that no longer counts.
    if ((link.attempts.has(id) && link.slots > 0) || this.#endangersLastCopy(job, link)) {
      this.#parts.writer.reorder(job, requeued(job, this.#term.copy.now, stepAsideMs));
      return "settled";
    }
    if (!isTooLarge) return "start";
    // The job fits no worker, and would block all the jobs behind it.
    this.outcomes.reject(job, whyTooLarge(record, link.member));
    return "settled";
  }

  /** See `last-copy.ts`. With `copies: 1`, the application has accepted that a crash loses the jobs. */
  #endangersLastCopy(job: StoredJob, link: WorkerLink): boolean {
    const { isStranded, copies, group, copy } = this.#term;
    if (!isStranded || copies === 1 || link.member.name !== group.self) return false;
    return hasCrashedWorker(job) && !areOnlyCrashedLeft(copy);
  }

  #needsOtherWorker(job: StoredJob, link: WorkerLink): boolean {
    const record = currentRecordOf(job);
    return !fits(record, link.member) && this.workers.some(({ member }) => fits(record, member));
  }

  /** Marks a job as running if a worker already runs it. @returns whether one does */
  #adopt(job: StoredJob, id: string): boolean {
    for (const link of this.links.values()) {
      const attempt = link.attempts.get(id);
      if (attempt === undefined || hasEnded(job, attempt)) continue;
      this.#parts.writer.start(job, adopted(job, link.member.name, attempt));
      return true;
    }
    return false;
  }

  /**
   * Detaches the running jobs, so that the next leader counts no crash for them. There are two exceptions: a worker
   * that is already dead has really crashed, and this process's own worker can report to this replica until the very
   * end.
   */
  #detachJobs(): void {
    if (this.#areJobsDetached) return;
    this.#areJobsDetached = true;
    const { copy, group } = this.#term;
    for (const job of [...copy.store.index.running]) {
      const worker = workerOf(job)!;
      if (stateOf(job) === "running" && worker !== group.self && !this.#term.group.isDead(worker))
        this.#parts.writer.change(detached(job));
    }
  }

  /**
   * Makes the stored states agree with what the workers say they run.
   *
   * Only a crash should cost a job an attempt. A worker that stops gracefully reports its running jobs as handed back.
   * If that report does not arrive, the leader counts a crash only if the worker's process is dead.
   */
  #audit(now: number): void {
    const { store } = this.#term.copy;
    for (const link of this.links.values()) {
      for (const [id, attempt] of link.attempts) {
        const job = store.get(attempt);
        const isFinished = job === undefined ? store.knows(attempt) : stateOf(job) === "completed";
        const isOver = job !== undefined && hasEnded(job, attempt);
        if (isOver && (isClaimed(job) || link.slots === 0)) link.revoke(attempt);
        else if (isOver || isFinished) link.cancel(attempt);
        // A doubtful job is not adopted. If the attempt failed, the job would be retried, and only an operator may make
        // it runnable again.
        if (job === undefined || isFinished || isDoubtful(job.state)) continue;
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
        else if (absence.hasCrashed ?? (stateOf(job) === "running" && this.#term.group.isDead(worker)))
          this.outcomes.fail(job, crash);
        else this.outcomes.handBack(job);
      } else if (link.isReconciled && !link.attempts.has(idOf(job.record))) this.outcomes.handBack(job);
    }
    this.#parts.repair();
    this.#absent = absent;
    this.#auditAt = Math.min(...Array.from(absent.values(), ({ until }) => until));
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
