/** Runs a queue's jobs. Attempts and results outlive a leader, and are reported to the next one. */

import { closedError, detailOf, HearsayError } from "../../../peer/api/errors.ts";
import { redactPayload, withoutPasswords } from "../../../peer/api/messages/redaction.ts";
import { BusyMap, BusySet } from "../../../protocol/core/collections/busy-map.ts";
import { Queue } from "../../../protocol/core/collections/queue.ts";
import type { Address } from "../../../protocol/core/model/address.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { Client } from "../client/client.ts";
import type { Group } from "../group/group.ts";
import { repeatedCrashes, warnOfUnheardAttempt } from "../group/unheard-failures.ts";
import { failureEventOf } from "../model/failure-event.ts";
import { jobNamesText } from "../model/job-names.ts";
import { takePage } from "../model/pages.ts";
import {
  contentBytes,
  idOf,
  isLastAttempt,
  type JobRecord,
  keepResultMsOf,
  nameOf,
  type Outcome,
  processOf,
  type QueueRecord,
  type ResultRecord,
  resultOf,
  type StateRecord,
  settingsOf,
} from "../model/records.ts";
import { type AwaitedJobs, type AwaitedNames, canBeAwaited } from "../protocol/awaited.ts";
import { type Reply, type Request, refusal, type WorkerOp } from "../protocol/messages.ts";
import type { JobHandler } from "../types.ts";
import { Claims } from "./claims.ts";
import { jobActions, jsonOf } from "./job-actions.ts";
import type { JobStarter } from "./job-starter.ts";
import { type JobActions, RunningJob } from "./jobs.ts";
import { lossOf, warnOfLossyResult } from "./lossy-result.ts";
import { framesOf, messageOf, stackOf } from "./thrown.ts";

/** How long a draining worker with unreported results waits for a replica that it has no reason to expect. */
const leaderlessMs = 5_000;
/** How long a worker that closes waits for the leader to take its last results. */
const lastReportMs = 1_000;

interface Attempt {
  readonly job: RunningJob;
  readonly record: JobRecord;
  readonly state: StateRecord;
  /** When the attempt started, on the queue's clock. */
  readonly startedAt: number;
  /** The same, by `schedule.clockMs`. Infinity if a drain has started it, because it is awaited. */
  readonly takenAt: number;
  cancelTimeout: (() => void) | undefined;
  /** Set if the handler has asked to run again after this delay. */
  postponeMs: number | undefined;
}

interface Session {
  readonly name: string;
  readonly unsent: Queue<ResultRecord>;
  /** Whether the leader is still reading the attempts and results from before the session. */
  isAttaching: boolean;
  /** Whether a reply is about to be sent that will carry the results. */
  isReplying: boolean;
  isReporting: boolean;
  /** What the leader has last been told about awaited jobs. */
  awaited: AwaitedJobs | undefined;
  /** Whether the leader has confirmed the awaited jobs and their siblings, so that a claim need not list them. */
  knowsSiblings?: boolean;
}

/** What the leader's request says about the jobs in it. */
interface Assignment extends Pick<Attempt, "startedAt"> {
  /** How far the queue's clock is ahead of this process's. */
  readonly skewMs: number;
  /** Whether a stopped worker may run those of the jobs that it has named, and their siblings. */
  readonly mayBeAwaited: boolean;
}

/** A handler, and how many jobs it runs at a time. */
interface Capacity {
  readonly handler: JobHandler;
  readonly slots: number;
}

/** What a worker needs of its endpoint. */
export interface WorkerHost {
  /** Whether a process is about to serve the queue, once it has opened its files. */
  expectsReplica(): boolean;
  /** Called when the worker has taken an awaited job during a drain. */
  onAwaitedJob(job: string, isRunning: () => boolean): void;
  /** Called when such a job has started ahead of its turn. */
  onOvertaking(): void;
}

/** Runs the jobs that the leader assigns to this process, and keeps each result until the leader has replicated it. */
export class Worker {
  readonly claims: Claims;
  readonly #actions: JobActions;
  readonly #group: Group;
  readonly #starter: JobStarter;
  readonly #host: WorkerHost;
  readonly #attempts = new BusyMap<string, Attempt>();
  /** Results that the leader has not confirmed as replicated, by job id. */
  readonly #results = new BusyMap<string, ResultRecord>();
  /** The results that have reached no leader yet. */
  readonly #unreported = new BusySet<ResultRecord>();
  /** How many reports wait for their replies. */
  #openReports = 0;
  #active: Capacity | undefined;
  /** What runs awaited jobs while the worker has stopped. */
  #forAwaited: Capacity | undefined;
  #awaited: AwaitedJobs | undefined;
  #session: Session | undefined;
  /** Whether a leader knows that this worker has stopped, and has all its results. */
  #isDismissed = true;
  #keepsResults = false;
  /** The last producer whose address was looked up. */
  #source: { name: string; origin: PeerId; epoch: number; address: Address } | undefined;

  constructor(group: Group, client: Client, starter: JobStarter, host: WorkerHost) {
    this.#host = host;
    this.#starter = starter;
    this.#group = group;
    this.#actions = jobActions(group, client, (job, delayMs) => {
      const attempt = this.#attempts.get(job.id);
      if (attempt?.job === job) attempt.postponeMs = delayMs;
    });
    this.claims = new Claims(group, client, {
      session: () => this.#session?.name,
      restartSession: () => {
        this.#session = undefined;
        void group.greet();
      },
      announce: () => this.#announce(),
      record: (result) => this.#record(idOf(result), result),
      awaited: () => this.#awaited,
      leaderKnowsSiblings: () => this.#session?.knowsSiblings === true,
      isForDrain: (job) => this.#isForDrain(job),
      onAwaitedJob: (job, isRunning) => this.#onAwaitedJob(job, isRunning),
    });
  }

  get isActive(): boolean {
    return this.#active !== undefined || this.claims.isActive;
  }

  get running(): number {
    return this.#attempts.size + this.claims.size;
  }

  /** The IDs of the running jobs. */
  get runningNames(): string[] {
    return [...this.#attempts.keys(), ...this.claims.runningNames];
  }

  /** When the oldest running job has started, by `schedule.clockMs`. Infinity if none runs, or only awaited ones. */
  get busySince(): number {
    for (const { takenAt } of this.#attempts.values())
      if (takenAt < Number.POSITIVE_INFINITY) return Math.min(takenAt, this.claims.busySince);
    return this.claims.busySince;
  }

  /** The IDs of the finished jobs whose results have reached no leader. */
  get unsavedIds(): string[] {
    return [...this.#unreported]
      .filter(({ outcome }) => outcome === "completed" || outcome === "error" || outcome === "fatal")
      .map(idOf)
      .concat(this.claims.unsavedIds);
  }

  /** Begins to take jobs. @returns a function that stops taking them */
  start(handler: JobHandler, slots: number): () => void {
    if (this.#active !== undefined) {
      throw new HearsayError(
        "bad-option",
        `this peer already works on the queue ${JSON.stringify(this.#group.queue)}: stop that worker first`,
      );
    }
    const active = { handler, slots };
    this.#active = active;
    this.#announce();
    return () => {
      if (this.#active === active) this.stop();
    };
  }

  stop(): void {
    if (this.#active === undefined) return;
    this.#active = undefined;
    this.#announce();
  }

  /** Lets the stopped worker run the jobs of {@link nameAwaited}. @returns a function that undoes it */
  startForAwaited(handler: JobHandler, slots: number): () => void {
    this.#forAwaited = { handler, slots };
    return () => {
      this.#forAwaited = undefined;
    };
  }

  /**
   * Tells the leader which jobs the stopped worker still takes. Undefined: it will ask for no more.
   *
   * @param jobs - must be a new object with a new list whenever anything in it has changed
   */
  nameAwaited(jobs: AwaitedNames | undefined): void {
    if (jobs?.names === this.#awaited?.names) return;
    this.#awaited = jobs && { ...jobs, slots: this.#forAwaited?.slots ?? 0 };
    void this.#group.greet();
    this.claims.wake();
  }

  /**
   * After {@link stop}: resolves when the jobs have ended and their results are safe, or the worker starts again.
   *
   * @param isEnough - ends the wait earlier
   */
  async finished(isEnough = (): boolean => false): Promise<void> {
    const group = this.#group;
    const isOver = (): boolean => this.#isDismissed || this.isActive || isEnough();
    // A replica without a majority still answers `status`, but it can't dismiss a worker.
    const isLed = ({ leader } = group): boolean =>
      leader !== undefined && (leader.replica.term !== 0 || leader.replica.shortage === undefined);
    while (await group.changes.until(() => isOver() || (this.running === 0 && !isLed()))) {
      if (isOver() || this.#unreported.size === 0) return;
      const hasLeader = await group.changes.until(() => isLed(), leaderlessMs);
      if (!hasLeader && (group.changes.isEnded || !this.#host.expectsReplica())) return;
    }
  }

  leaderChanged(): void {
    this.#session = undefined;
  }

  /**
   * Aborts the running jobs. A handler may return early when its signal fires, so what it does from now on is ignored.
   * Only a graceful stop hands the jobs back. Any other counts as a crash. Programs close their peer after a fatal
   * error, and a job that causes one each time would otherwise never fail.
   */
  abort({ isGraceful } = { isGraceful: true }): void {
    const error = closedError();
    this.claims.abort({ isGraceful });
    for (const attempt of [...this.#attempts.values()]) {
      this.#finish(attempt, { outcome: isGraceful ? "returned" : "crashed" });
      attempt.job.abort(error);
    }
  }

  /** Whether the worker has jobs or results that it must report to the leader before it ends. */
  get hasOpenWork(): boolean {
    return this.running > 0 || this.#unreported.size > 0;
  }

  /** Stops, aborts the running jobs, and waits briefly until the leader has all results. */
  async leave({ isGraceful } = { isGraceful: true }): Promise<void> {
    const group = this.#group;
    this.stop();
    this.abort({ isGraceful });
    const session = this.#session;
    // `#report` waits for a turn of the event loop, which a test network may not allow during a close. A local leader
    // is called directly.
    if (session !== undefined && group.leader?.name === group.self)
      while (session.unsent.size > 0 && (await this.#reportPage(session)));
    // The news that a leader has withdrawn may overtake its last reply.
    const isHopeless = (): boolean => group.leader === undefined && this.#openReports === 0;
    const isOver = (): boolean => !this.hasOpenWork || isHopeless() || group.changes.isEnded;
    await group.schedule.runner.settle(isOver, lastReportMs);
  }

  /** Called when the queue ends. @throws HearsayError `storage` if finished attempts have reached no leader */
  reportUnsaved(): void {
    const { queue, hooks, schedule } = this.#group;
    const jobIds = this.unsavedIds;
    if (jobIds.length === 0 || schedule.isEnded) return;
    const names = jobNamesText(jobIds);
    const what = jobIds.length === 1 ? "the result of 1 job" : `the results of ${jobIds.length} jobs`;
    const message = `${what} of the queue ${JSON.stringify(queue)} could not be saved, because no replica answered, so ${names} may run again. Stop workers before the last replica`;
    hooks.emit({ type: "storage", code: "results-unsaved", path: "", message, unsaved: { queue, jobIds } });
    throw new HearsayError("storage", message);
  }

  /** Answers the leader. */
  async respond(request: Request<WorkerOp>): Promise<Reply<WorkerOp>> {
    const { op, session: name, now, records = [] } = request;
    const { schedule, changes } = this.#group;
    if (op === "attach") this.#attach(name);
    const session = this.#session;
    if (session?.name !== name) return refusal;
    if (op === "attach" || (op === "run" && request.hasJobs)) this.claims.wake();
    if (op === "run") this.#keepsResults = request.keepsResults === true;
    if (op === "run" && request.knowsSiblings) session.knowsSiblings = true;
    if (op === "run" && request.hasOvertaken) this.#host.onOvertaking();
    if (op === "dismiss" && !this.isActive && this.running === 0) {
      this.#isDismissed = true;
      changes.notify();
    }
    if (records.length > 0) {
      session.isReplying = true;
      this.#take(records, now, op === "run" && session.awaited !== undefined);
      // Waiting for a moment lets the results of quick jobs travel in this reply, instead of a message of their own.
      await this.#starter.started();
      if (this.running > 0) await schedule.runner.nextTurn();
      session.isReplying = false;
    }
    // The names can be as large as a page, so the results then follow in a report.
    const namesAwaited = !session.isAttaching && session.awaited !== this.#awaited;
    if (namesAwaited) session.awaited = this.#awaited;
    const results = namesAwaited ? [] : takePage(session.unsent, this.#group.pageBytes);
    if (session === this.#session) for (const result of results) this.#unreported.delete(result);
    session.isAttaching &&= session.unsent.size > 0;
    const needsRequest = session.awaited !== this.#awaited || (namesAwaited && !session.knowsSiblings);
    if (!session.isAttaching && needsRequest) void this.#group.greet();
    void this.#report(session);
    return {
      ok: true,
      records: results,
      slots: this.#active?.slots ?? 0,
      claims: this.claims.isActive || undefined,
      hasMore: session.isAttaching,
      awaited: namesAwaited ? (session.awaited ?? null) : undefined,
    };
  }

  #announce(): void {
    this.#isDismissed = false;
    this.#publishState();
  }

  #publishState(): void {
    this.#group.announce({ worker: this.isActive ? "active" : "stopped" });
    void this.#group.greet();
  }

  #attach(name: string): void {
    const unsent = new Queue<ResultRecord>();
    for (const result of this.#results.values()) unsent.push(result);
    for (const { state, startedAt } of this.#attempts.values())
      unsent.push(resultOf(state, { outcome: "running", startedAt }));
    for (const claim of this.claims.states) unsent.push(resultOf(claim, { outcome: "running" }));
    this.#session = { name, unsent, isAttaching: true, isReplying: false, isReporting: false, awaited: undefined };
  }

  #take(records: readonly QueueRecord[], now: number, mayBeAwaited: boolean): void {
    const assignment = { startedAt: now, skewMs: now - this.#group.schedule.clockMs(), mayBeAwaited };
    records.forEach((record, index) => {
      if (record.type === "job") this.#accept(record, records[index + 1] as StateRecord, assignment);
      else if (record.type === "cancel") {
        this.claims.handBack(idOf(record));
        this.#attempts
          .get(idOf(record))
          ?.job.abort(new HearsayError("aborted", "the job was removed, or has been completed elsewhere"));
      } else if (record.type === "settled") {
        const id = idOf(record);
        this.claims.revoke(id, record.version);
        if (this.#results.get(id)?.version === record.version) this.#forgetResult(id);
      }
    });
  }

  #accept(record: JobRecord, state: StateRecord, { startedAt, skewMs, mayBeAwaited }: Assignment): void {
    const { queue } = this.#group;
    // The wait may have ended since the leader has heard of it.
    const isAwaited = this.#active === undefined && mayBeAwaited && this.#isForDrain(record);
    const active = isAwaited ? this.#forAwaited : this.#active;
    if (active === undefined || this.#attempts.size >= active.slots) {
      this.#record(idOf(record), resultOf(state, { outcome: "returned" }));
      return;
    }
    const settings = settingsOf(record);
    const { origin, epoch, address } = this.#sourceOf(record.producer);
    const head = { origin, epoch, address, seq: record.seq, publishedAt: record.addedAt - skewMs };
    const attempt: Attempt = {
      job: new RunningJob(head, queue, record, state.attempts, settings, this.#actions),
      record,
      state,
      startedAt,
      takenAt: isAwaited ? Number.POSITIVE_INFINITY : this.#group.schedule.clockMs(),
      cancelTimeout: undefined,
      postponeMs: undefined,
    };
    this.#forgetResult(attempt.job.id);
    this.#attempts.set(attempt.job.id, attempt);
    this.#starter.push(() => void this.#run(attempt, active.handler, settings.timeoutMs));
    if (isAwaited) this.#onAwaitedJob(attempt.job.id, () => this.#attempts.get(attempt.job.id) === attempt);
  }

  /**
   * Whether a worker that a drain has stopped still takes a job. A running handler may await the job's result, and the
   * drain would then wait forever. So the worker takes the awaited jobs. It also takes those that this process has added
   * before the latest wait began, because a loop over their results would otherwise run them one at a time. The leader
   * picks among these more narrowly, since only it knows which awaited jobs are unfinished.
   */
  #isForDrain(job: JobRecord): boolean {
    const { names = [], added } = this.#awaited ?? {};
    const isOwn = added !== undefined && job.producer === this.#group.self && job.seq <= added.last;
    if (isOwn && (job.seq >= added.first || canBeAwaited(job, this.#keepsResults))) return true;
    return names.includes(idOf(job)) || names.includes(nameOf(job));
  }

  #onAwaitedJob(job: string, isRunning: () => boolean): void {
    this.#isDismissed = false;
    this.#host.onAwaitedJob(job, isRunning);
  }

  #sourceOf(name: string): { origin: PeerId; epoch: number; address: Address } {
    if (this.#source?.name !== name) {
      const { id: origin, epoch } = processOf(name);
      const address = this.#group.hooks.peer(origin)?.address ?? ("" as Address);
      this.#source = { name, origin, epoch, address };
    }
    return this.#source;
  }

  async #run(attempt: Attempt, handler: JobHandler, timeoutMs: number | undefined): Promise<void> {
    const { schedule, hooks } = this.#group;
    const { job } = attempt;
    // Node.js prints the warning about such a job in the next tick, and the job may end the process before that.
    if (attempt.state.crashes >= repeatedCrashes) await schedule.runner.nextTurn();
    if (this.#attempts.get(job.id) !== attempt) return;
    if (timeoutMs !== undefined) {
      attempt.cancelTimeout = schedule.after(timeoutMs, () => {
        const error = new HearsayError("timeout", `the attempt timed out after ${timeoutMs} ms`);
        this.#fail(attempt, error, undefined);
        job.abort(error);
      });
    }
    try {
      const value = await hooks.interceptors.handling("work", job, handler);
      if (attempt.postponeMs !== undefined)
        this.#finish(attempt, { outcome: "postponed", delayMs: attempt.postponeMs });
      else if (this.#isKept(attempt)) this.#finish(attempt, this.#completionOf(attempt, value));
      else this.#finish(attempt, { outcome: "completed", value: "" });
    } catch (error) {
      this.#fail(attempt, error, stackOf(error));
    }
  }

  /** Whether the leader keeps the job's outcome for `waitFor`. */
  #isKept({ record }: Attempt): boolean {
    return this.#keepsResults || keepResultMsOf(record) !== undefined;
  }

  /**
   * The outcome with the handler's value as JSON. The work is done, so a value that can't be stored is reported and
   * dropped, and the job does not run again.
   */
  #completionOf({ job, record }: Attempt, value: unknown): Outcome {
    const { hooks, jobMaxBytes } = this.#group;
    try {
      if (value === undefined) return { outcome: "completed", value: "" };
      const text = jsonOf("result", value, jobMaxBytes - contentBytes(record));
      const loss = lossOf(value, text);
      if (loss === undefined) return { outcome: "completed", value: text };
      warnOfLossyResult(this.#group, value, text);
      return { outcome: "completed", value: "", detail: loss };
    } catch (error) {
      const message = `the job ${job.id} of the queue ${JSON.stringify(job.topic)} is completed without its result: ${messageOf(error)}`;
      hooks.emit({ type: "handler-error", kind: "work", topic: job.topic, origin: job.origin, error, message });
      return { outcome: "completed", value: "", detail: messageOf(error) };
    }
  }

  #fail(attempt: Attempt, error: unknown, stack: string | undefined): void {
    const { job, record } = attempt;
    const { origin, topic, payload, signal } = job;
    const { hooks } = this.#group;
    const kind = detailOf(error) === undefined ? "error" : "fatal";
    const text = messageOf(error);
    const detail = kind === "fatal" && this.#isKept(attempt) ? JSON.stringify(detailOf(error)) : undefined;
    this.#finish(attempt, { outcome: kind, error: text, stack, detail });
    // The attempt has timed out or been handed back before, or its job is gone.
    if (signal.aborted) return;
    const reason = redactPayload(messageOf(error, withoutPasswords), payload);
    const isLast = isLastAttempt(record, attempt.state, kind);
    const event = failureEventOf({ queue: topic, jobId: job.id, attempt: job.attempt, isLast, error }, reason);
    hooks.emit(event);
    // The first failure warns too, because by default the last attempt comes only twelve minutes later. Crashed
    // attempts have left no error, so they don't count as the first.
    const isFirst = attempt.state.attempts - attempt.state.crashes <= 1;
    if ((isFirst || isLast) && (kind === "fatal" || !hooks.hasListener("handler-error")))
      warnOfUnheardAttempt(this.#group, isLast ? "failure" : "retry", event.message, () =>
        stack === undefined ? [] : framesOf(error),
      );
    if (kind === "fatal") return;
    const message = `the worker for the queue ${JSON.stringify(topic)} has failed: ${reason}`;
    hooks.emit({ type: "handler-error", kind: "work", topic, origin, jobId: job.id, error, message });
  }

  #finish(attempt: Attempt, outcome: Outcome): void {
    const { id } = attempt.job;
    if (this.#attempts.get(id) !== attempt) return;
    attempt.cancelTimeout?.();
    this.#attempts.delete(id);
    this.#record(id, resultOf(attempt.state, outcome));
    if (this.#active === undefined) this.#group.changes.notify();
  }

  #record(id: string, result: ResultRecord): void {
    this.#forgetResult(id);
    this.#results.set(id, result);
    this.#unreported.add(result);
    if (this.#session === undefined) return;
    this.#session.unsent.push(result);
    if (!this.#session.isReplying) void this.#report(this.#session);
  }

  #forgetResult(id: string): void {
    const result = this.#results.get(id);
    if (result === undefined) return;
    this.#results.delete(id);
    this.#unreported.delete(result);
  }

  async #report(session: Session): Promise<void> {
    if (session.isReporting || session.isAttaching || session.unsent.size === 0) return;
    const group = this.#group;
    session.isReporting = true;
    await group.schedule.runner.nextTurn();
    for (let failures = 0; session === this.#session && session.unsent.size > 0 && !group.changes.isEnded;) {
      const { leader } = group;
      if (!(await this.#reportPage(session))) await group.backOff(leader, failures++);
    }
    session.isReporting = false;
  }

  /** @returns whether the leader has taken the page */
  async #reportPage(session: Session): Promise<boolean> {
    const group = this.#group;
    const records = takePage(session.unsent, group.pageBytes);
    this.#openReports++;
    const reply = await group.call(group.leader, { op: "report", member: group.self, session: session.name, records });
    this.#openReports--;
    for (const result of records) {
      if (reply?.ok) this.#unreported.delete(result);
      else session.unsent.push(result);
    }
    return reply?.ok === true;
  }
}
