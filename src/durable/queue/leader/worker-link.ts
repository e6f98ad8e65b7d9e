/** Sends jobs to one worker, and takes its results. */

import { Queue } from "../../../protocol/core/collections/queue.ts";
import type { Writable } from "../../../protocol/core/writable.ts";
import type { Member } from "../group/members.ts";
import { isSuspect, type StoredJob } from "../model/job-index.ts";
import { takePage } from "../model/pages.ts";
import {
  idOf,
  type JobKey,
  type JobRecord,
  type QueueRecord,
  type ResultRecord,
  resultOf,
  type StateRecord,
} from "../model/records.ts";
import { currentRecordOf } from "../model/views.ts";
import type { AwaitedJobs } from "../protocol/awaited.ts";
import type { Answer, Request, WorkerOp } from "../protocol/messages.ts";
import { Link } from "../replication/link.ts";
import type { Replication } from "../replication/replication.ts";
import type { Term } from "../replication/term.ts";
import { AwaitedSearch } from "./awaited-jobs.ts";

/**
 * A worker that has not replied after one or two of these intervals is probably running a job that blocks its event
 * loop.
 */
const stallMs = 1_000;

/**
 * How long the leader delays telling a worker that a kept result is replicated, in the hope of adding that to a page
 * that it sends anyway.
 */
const settleMs = 1_000;

/**
 * Applies a result.
 *
 * @param isExpected - whether it is about the attempt that has occupied a slot of the worker
 * @param startedAt - the start of that attempt, if this leader knows it
 * @param record - the job, if the worker has sent it along
 */
export type ResultListener = (
  result: ResultRecord,
  worker: string,
  isExpected: boolean,
  startedAt?: number,
  record?: JobRecord,
) => void;

/** An attempt that occupies a slot. `startedAt` is unknown for a claim. */
export type HeldAttempt = JobKey & Pick<StateRecord, "version" | "attempts"> & { readonly startedAt?: number };

/** The leader's sessions with one worker, and the attempts that occupy the worker's slots. */
export class WorkerLink extends Link {
  readonly #writable: Writable<WorkerLink> = this;
  readonly slots: number = 0;
  /** Whether the worker claims jobs, besides any that it is assigned. */
  readonly claims: boolean = false;
  /** Set while the worker has stopped, and the handlers of its draining process may await jobs. */
  readonly awaited: AwaitedJobs | undefined = undefined;
  readonly awaitedSearch: AwaitedSearch;
  /** The attempts that occupy its slots, by job id. */
  readonly attempts = new Map<string, HeldAttempt>();
  readonly #replication: Replication;
  readonly #onResult: ResultListener;
  readonly #outbox = new Queue<QueueRecord>();
  /** Results that the worker must keep for the next leader until they are replicated. */
  readonly #unsettled = new Queue<{ readonly isReplicated: () => boolean; readonly results: ResultRecord[] }>();
  /** When the leases of its claims end, by job id. */
  readonly #leaseEnds = new Map<string, number>();
  /**
   * Whether the worker must be told to claim again. `waiting`: a claim has found no job. `due`: there is a job now, and
   * the next page says so.
   */
  #wakeUp: "none" | "waiting" | "due" = "none";
  /** `waiting`: the worker holds the job of a kept result. `due`: it gets a page as soon as a result is settled. */
  #settlement: "none" | "waiting" | "due" = "none";
  /** Whether a job has started ahead of its turn for the worker's drain. `due`: the next page says so. */
  #overtaking: "none" | "due" | "told" = "none";
  #endedSession: string | undefined;
  #suspect: string | undefined;
  #isDismissed = false;
  /** The page that the worker has yet to confirm. */
  #sent: readonly QueueRecord[] | undefined;
  #isWatching = false;
  #isStalled = false;

  constructor(term: Term, member: Member, replication: Replication, onResult: ResultListener) {
    super(term, member);
    this.#replication = replication;
    this.#onResult = onResult;
    this.awaitedSearch = new AwaitedSearch(term, this);
  }

  get isLocal(): boolean {
    return this.member.name === this.term.group.self;
  }

  get takesJobs(): boolean {
    return this.slots > 0 || this.claims;
  }

  get awaitsJob(): boolean {
    return this.#wakeUp === "waiting";
  }

  get hasFreeSlot(): boolean {
    return this.attempts.size < (this.slots || (this.awaited?.slots ?? 0)) && !this.#isStalled;
  }

  /** Whether the worker runs a job that may crash it. */
  get hasSuspect(): boolean {
    return this.#suspect !== undefined && this.attempts.has(this.#suspect);
  }

  /** Sends a job whose state says that it runs at this worker. */
  assign(job: StoredJob, id: string, startedAt: number): void {
    const { producer, seq, version, attempts } = job.state!;
    this.attempts.set(id, { producer, seq, version, attempts, startedAt });
    if (isSuspect(job)) this.#suspect = id;
    this.#outbox.push(currentRecordOf(job));
    this.#outbox.push(job.state!);
  }

  /** Notes a job that the worker gets in the reply to its claim. */
  grant(job: StoredJob, leaseEnd: number): void {
    const id = idOf(job.record);
    this.attempts.set(id, job.state!);
    this.#leaseEnds.set(id, leaseEnd);
  }

  leaseEndOf(id: string): number | undefined {
    return this.#leaseEnds.get(id);
  }

  renew(id: string, leaseEnd: number): void {
    if (this.attempts.has(id)) this.#leaseEnds.set(id, leaseEnd);
  }

  /** Frees the slot of the attempt that began with this version. @returns whether that attempt occupied a slot */
  release(id: string, version: number): boolean {
    if (this.attempts.get(id)?.version !== version) return false;
    if (this.#leaseEnds.size > 0) this.#leaseEnds.delete(id);
    return this.attempts.delete(id);
  }

  /** Frees the slot of a claim that has ended without its worker, and tells the worker. */
  revoke({ producer, seq }: JobKey): void {
    const id = idOf({ producer, seq });
    const version = this.attempts.get(id)?.version;
    if (version !== undefined && this.release(id, version))
      this.#outbox.push({ type: "settled", producer, seq, version });
  }

  /** Notes that a claim has found no job, so that the worker is woken when there is one. */
  awaitJob(): void {
    this.#wakeUp = "waiting";
  }

  /** Tells the worker to claim again. */
  wake(): void {
    this.#wakeUp = "due";
  }

  /** Tells the worker, once, that its drain makes a job overtake another. */
  reportOvertaking(): void {
    if (this.#overtaking === "none") this.#overtaking = "due";
  }

  /** Fires the signal of a job, if the worker has it. */
  cancel({ producer, seq }: JobKey): void {
    if (this.attempts.has(idOf({ producer, seq }))) this.#outbox.push({ type: "cancel", producer, seq });
  }

  /**
   * Applies a worker's `report`. After a stall, the leader may learn that a worker has exited, and end its session,
   * before it reads that worker's last report. So a report from the session that has just ended is applied too. A
   * worker that is still alive must nevertheless repeat it.
   *
   * @returns whether the report is of the current session
   */
  takeReport({ session, records }: Request<"report">): boolean {
    const isCurrent = this.isReconciled && session === this.session;
    if (isCurrent || (!this.isReconciled && session === this.#endedSession)) this.#takeResults(records);
    return isCurrent;
  }

  #takeResults(records: readonly QueueRecord[] = []): void {
    const results: ResultRecord[] = [];
    let sent: JobRecord | undefined;
    for (const result of records) {
      if (result.type === "job") sent = result;
      if (result.type !== "result") continue;
      const id = idOf(result);
      if (result.outcome === "running") this.attempts.set(id, result);
      else {
        const startedAt = this.attempts.get(id)?.startedAt;
        const isExpected = this.release(id, result.version);
        const record = sent !== undefined && idOf(sent) === id ? sent : undefined;
        this.#onResult(result, this.member.name, isExpected, isExpected ? startedAt : undefined, record);
        if (record !== undefined || this.term.copy.store.get(result)?.state?.phase === "completed") this.#settleSoon();
        results.push(result);
      }
    }
    if (results.length === 0) return;
    this.#unsettled.push({ isReplicated: this.#replication.barrier("recorded"), results });
    this.term.changed();
    // The leader's own worker can't repeat its results after a crash, so they are flushed promptly. The short delay
    // lets the starts of the next jobs share the write.
    if (this.isLocal) this.term.group.schedule.soon(() => this.#replication.flush());
  }

  override close(): void {
    super.close();
    this.#sent = undefined;
  }

  protected reset(): void {
    this.#endedSession = this.session;
    this.attempts.clear();
    this.#leaseEnds.clear();
    this.#writable.awaited = undefined;
    this.#wakeUp = "none";
    if (this.#overtaking === "told") this.#overtaking = "due";
    this.#outbox.takeAll();
    this.#unsettled.takeAll();
    this.#sent = undefined;
    this.#isDismissed = false;
  }

  protected async serve(): Promise<never> {
    const replication = this.#replication;
    // A failure can be recorded only for a job that the leader has.
    await this.until(() => replication.isReconciled);
    let reply = await this.call("attach", {}, this.#take);
    while (reply.hasMore)
      reply = await this.call(
        "run",
        { keepsResults: this.term.copy.store.entries.settings.keepCompleted !== undefined || undefined },
        this.#take,
      );
    this.markReconciled();
    const isFinished = (): boolean => !this.takesJobs && this.attempts.size === 0 && !this.#isDismissed;
    const maySettle = (): boolean => this.#settlement === "due" && this.#unsettled.first?.isReplicated() === true;
    const hasNews = (): boolean =>
      this.#outbox.size > 0 || this.isGreeted || this.#wakeUp === "due" || this.#overtaking === "due" || maySettle();
    for (;;) {
      await this.until(() => hasNews() || isFinished());
      if (hasNews()) await this.#sendPage();
      else {
        replication.flush(replication.links);
        await this.until(replication.barrier("everywhere"));
        await this.call("dismiss", {}, this.#take);
        this.#isDismissed = true;
      }
    }
  }

  readonly #take = ({ slots, claims = false, awaited, records }: Answer<WorkerOp>): void => {
    this.#writable.slots = slots;
    this.#writable.claims = claims;
    if (awaited !== undefined) this.#writable.awaited = awaited ?? undefined;
    this.#sent = undefined;
    this.#isStalled = false;
    this.#takeResults(records);
  };

  /**
   * Makes sure that the worker learns that a kept result is replicated. Until then, the worker offers that job to each
   * new leader. An idle worker that was never told could bring the job back long after its deletion.
   */
  #settleSoon(): void {
    if (this.#settlement !== "none") return;
    this.#settlement = "waiting";
    this.term.group.schedule.after(settleMs, () => {
      this.#settlement = this.#unsettled.size > 0 ? "due" : "none";
      if (this.#settlement === "due" && !this.isClosed) this.term.changed();
    });
  }

  async #sendPage(): Promise<void> {
    this.#isDismissed = false;
    while (this.#unsettled.first?.isReplicated()) {
      for (const { producer, seq, version } of this.#unsettled.shift()!.results)
        this.#outbox.push({ type: "settled", producer, seq, version });
    }
    if (this.#settlement === "due") {
      this.#settlement = "none";
      if (this.#unsettled.size > 0) this.#settleSoon();
    }
    const page = takePage(this.#outbox, this.term.group.pageBytes);
    if (page.some(({ type }) => type === "job")) await this.#awaitLead();
    this.#sent = page;
    if (!this.#isWatching) this.#watch(page);
    const hasJobs = this.#wakeUp === "due" || undefined;
    if (hasJobs) this.#wakeUp = "none";
    const hasOvertaken = this.#overtaking === "due" || undefined;
    if (hasOvertaken) this.#overtaking = "told";
    await this.call(
      "run",
      {
        records: this.#withoutDeleted(page),
        hasJobs,
        knowsAwaited: this.awaited !== undefined || undefined,
        knowsSiblings: this.awaited?.added !== undefined || undefined,
        hasOvertaken,
        keepsResults: this.term.copy.store.entries.settings.keepCompleted !== undefined || undefined,
      },
      this.#take,
    );
  }

  /**
   * Waits until the leader has confirmed that it still leads, so that jobs may be sent. The wait also ends if the
   * worker stops, because it will then only hand the jobs back, unless it still takes awaited ones.
   */
  async #awaitLead(): Promise<void> {
    const replication = this.#replication;
    const { concurrency, rateLimit } = this.term.copy.store.entries.settings;
    const until = (isMet: () => boolean): Promise<void> | undefined =>
      isMet()
        ? undefined
        : this.until(() => isMet() || (this.member.worker !== "active" && this.awaited === undefined));
    if (!this.isLocal && (concurrency ?? rateLimit) === undefined) return until(replication.mayStart());
    // The starts are recorded before the jobs are sent. An attempt must count even if it crashes this process, and the
    // concurrency and rate limits must also hold under the next leader.
    const isRecorded = replication.barrier("recorded");
    replication.flush();
    await until(isRecorded);
    // This process may have been frozen and replaced as the leader during that wait. A remote worker would then refuse
    // the jobs, but the local worker can't tell, so the leadership is checked again.
    if (this.isLocal && !replication.holdsLease) await until(replication.mayStart());
  }

  /**
   * Detects a worker that does not answer a page. A timer for each page would cost too much, so one timer checks
   * whether the same page is still unconfirmed.
   */
  #watch(page: readonly QueueRecord[]): void {
    this.#isWatching = true;
    this.term.group.schedule.after(stallMs, () => {
      this.#isWatching = false;
      if (this.#sent === page) this.#stall();
      else if (this.#sent !== undefined) this.#watch(this.#sent);
    });
  }

  /** Gives the jobs that have not been sent yet to other workers. The jobs that were sent may already be running. */
  #stall(): void {
    this.#isStalled = true;
    for (const record of this.#outbox.takeAll()) {
      if (record.type === "state") {
        this.attempts.delete(idOf(record));
        this.#onResult(resultOf(record, { outcome: "returned" }), this.member.name, true);
      } else if (record.type !== "job") this.#outbox.push(record);
    }
    this.term.changed();
  }

  /** Drops the jobs from a page that have been removed, or completed elsewhere, since they were assigned. */
  #withoutDeleted(page: readonly QueueRecord[]): QueueRecord[] {
    return page.filter((record) => {
      if ((record.type !== "job" && record.type !== "state") || this.term.copy.store.get(record) !== undefined)
        return true;
      this.attempts.delete(idOf(record));
      return false;
    });
  }
}
