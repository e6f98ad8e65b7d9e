/**
 * The worker's side of claims. A *claimer* is any object that asks for jobs, and a process may have several.
 *
 * The leader learns this process's claims from two sources: the commands that it runs, and the list with which a
 * session begins. Whenever the two may disagree, because a reply was lost or was in flight when that list was sent, the
 * session is restarted.
 */

import { BusyMap } from "../../../protocol/core/collections/busy-map.ts";
import type { Client } from "../client/client.ts";
import { errorOf, queueClosedError } from "../client/errors.ts";
import { Condition, repeatDelayMs } from "../group/condition.ts";
import type { Group } from "../group/group.ts";
import { type AttributeValues, attributeRecords } from "../model/attributes.ts";
import { idOf, type JobRecord, nameOf, type ResultRecord, resultOf, type StateRecord } from "../model/records.ts";
import { type JobView, viewsOf } from "../model/views.ts";
import type { AwaitedNames } from "../protocol/awaited.ts";
import {
  type ClaimTerms,
  type CommandResult,
  childRefusals,
  type Destination,
  type Refusal,
  type ResultOf,
} from "../protocol/commands.ts";

/** What claims need of their worker. */
export interface ClaimHost {
  /** The name of the worker's session with the leader. */
  session(): string | undefined;
  restartSession(): void;
  /** Called when {@link Claims.isActive} has changed. */
  announce(): void;
  /** Reports how an attempt has ended, like that of an assigned job. */
  record(result: ResultRecord): void;
  /** The jobs that running handlers await. After {@link Claims.stop}, a claim is made only while there are some. */
  awaited(): AwaitedNames | undefined;
  /** Whether the leader chooses among those jobs and their siblings, without a list in each claim. */
  leaderKnowsSiblings(): boolean;
  /** Whether a job is one of those, or may be a sibling. */
  isForDrain(job: JobRecord): boolean;
  /** Called when such a job has been claimed. */
  onAwaitedJob(job: string, isRunning: () => boolean): void;
}

/** The answer to a claim. */
export interface Grant {
  readonly job?: JobView;
  readonly isOverCrashLimit?: boolean | undefined;
  readonly limitedMs?: number | undefined;
  /** Set if there was no job. The claimer should ask again once {@link Claims.wakeUps} differs from this value. */
  readonly emptyAt?: number;
}

interface Claim {
  readonly id: string;
  /** The claim's token and its job's name, by which `finish` finds it. */
  readonly handle: string;
  readonly job: JobView;
  readonly state: StateRecord;
  readonly claimer: object;
  /** When it began, by `schedule.clockMs`. Infinity if a drain has claimed the job, because it is awaited. */
  readonly takenAt: number;
  isFinishing: boolean;
}

/** Upper bound for the JSON of a claim or a result, whose free text has this many characters. */
const argsBytesWith = (characters: number): number => 384 + 6 * characters;

const handleOf = (token: string | undefined, name: string): string => `${token} ${name}`;

/** Asks the leader for jobs, and tracks this process's open claims on one queue. */
export class Claims {
  /** Notified with each wake-up. */
  readonly changes: Condition;
  readonly #group: Group;
  readonly #client: Client;
  readonly #host: ClaimHost;
  readonly #claimers = new Set<object>();
  /** Claimers that have closed, and may never finish their jobs. */
  readonly #closed = new WeakSet<object>();
  readonly #byId = new BusyMap<string, Claim>();
  readonly #byHandle = new BusyMap<string, Claim>();
  #wakeUps = 0;
  #isStopped = false;

  constructor(group: Group, client: Client, host: ClaimHost) {
    this.#group = group;
    this.#client = client;
    this.#host = host;
    this.changes = new Condition(group.schedule);
  }

  get isActive(): boolean {
    return this.#claimers.size > 0;
  }

  get size(): number {
    return this.#byId.size;
  }

  /** How often the leader has said that a job may be waiting. */
  get wakeUps(): number {
    return this.#wakeUps;
  }

  /** The states with which the open claims began. */
  get states(): StateRecord[] {
    return Array.from(this.#byId.values(), ({ state }) => state);
  }

  /** When the oldest open claim began, by `schedule.clockMs`. Infinity if there is none, or only those of awaited jobs. */
  get busySince(): number {
    for (const { takenAt } of this.#byId.values()) if (takenAt < Number.POSITIVE_INFINITY) return takenAt;
    return Number.POSITIVE_INFINITY;
  }

  /** The names of the jobs whose handlers have not ended. */
  get runningNames(): string[] {
    return [...this.#byId.values()].filter(({ isFinishing }) => !isFinishing).map(({ job }) => nameOf(job.record));
  }

  /** The jobs whose end no leader has confirmed. */
  get unsavedIds(): string[] {
    return [...this.#byId.values()].filter(({ isFinishing }) => isFinishing).map(({ id }) => id);
  }

  /** The job of an open claim of this process, as it was when the claim began. */
  jobOf(name: string, token: string): JobView | undefined {
    return this.#byHandle.get(handleOf(token, name))?.job;
  }

  /**
   * Asks for the next job, and waits for a leader as long as the claimer wants one.
   */
  async claim(claimer: object, terms: ClaimTerms, isWanted: () => boolean): Promise<Grant> {
    this.#group.hooks.pause.declare();
    const hasNoJobs = (): boolean => this.#isStopped && !this.#host.awaited()?.names.length;
    const isOver = (): boolean => hasNoJobs() || this.#closed.has(claimer) || !isWanted();
    for (let failures = 0; !isOver(); failures++) {
      const pause = this.#group.hooks.dataDirectory?.pauseBeforeJob?.();
      if (pause !== undefined) await pause;
      if (isOver()) break;
      // A worker that claims only awaited jobs stays stopped, so that no leader gives it any other.
      if (!this.#isStopped && !this.#claimers.has(claimer) && this.#claimers.add(claimer).size === 1)
        this.#host.announce();
      const session = this.#host.session();
      const grant = session === undefined ? undefined : await this.#ask(claimer, session, terms);
      if (grant !== undefined) return grant;
      const hasNewSession = (): boolean => (this.#host.session() ?? session) !== session;
      await this.changes.until(
        () => hasNewSession() || isOver(),
        session === undefined ? undefined : repeatDelayMs(failures),
      );
    }
    this.rest(claimer);
    return hasNoJobs() ? { emptyAt: this.#wakeUps } : {};
  }

  /**
   * Notes that a claimer pauses until its next claim. The leader must be told, or it might keep the only replica with
   * an active worker in reserve, and give it no jobs.
   */
  rest(claimer: object): void {
    if (this.#claimers.delete(claimer) && !this.isActive) this.#host.announce();
  }

  /**
   * Ends a claim, which another process may hold. A result must not be dropped, so this has no timeout.
   *
   * @returns why the job has not moved, if it has not
   * @throws HearsayError as a rejection: `too-large`, and then the claim stays open; `closed`
   */
  finish(
    name: string,
    token: string | undefined,
    destination: Destination,
    attributes: AttributeValues,
  ): Promise<Refusal | undefined> {
    const claim = this.#byHandle.get(handleOf(token, name));
    const session = this.#host.session();
    const begun = claim && { version: claim.state.version, attempts: claim.state.attempts };
    if (claim !== undefined) claim.isFinishing = true;
    return new Promise((resolve, reject) => {
      const onResult = (result: CommandResult): void => {
        const error = errorOf(this.#group.queue, result);
        if (error === undefined) resolve(result.refusal);
        else reject(error);
        if (claim === undefined) return;
        claim.isFinishing = false;
        if (error !== undefined || childRefusals.some((one) => one === result.refusal)) return;
        this.#forget(claim);
        if ((this.#host.session() ?? session) !== session) this.#host.restartSession();
      };
      const onEnd = (): void => reject(queueClosedError(this.#group.queue));
      this.#client.lanes.work.push(
        "finish",
        { job: claim?.id ?? name, token, claim: begun, destination },
        attributeRecords(attributes),
        { onResult, onEnd },
        claim === undefined || destination.to === "children" ? undefined : argsBytesWith(token?.length ?? 0),
      );
    });
  }

  /**
   * Notes that a claimer asks for no more jobs. Its claims stay open, since whoever has their tokens may still finish
   * them.
   */
  close(claimer: object): void {
    this.#closed.add(claimer);
    this.rest(claimer);
    this.#handBackAbandoned();
    this.changes.notify();
  }

  /** Ends all claiming except that of awaited jobs, because the process shuts down. */
  stop(): void {
    const wasActive = this.isActive;
    this.#isStopped = true;
    this.#claimers.clear();
    if (wasActive) this.#host.announce();
    this.#handBackAbandoned();
    this.changes.notify();
  }

  /** Gives up all claims. See `Worker.abort`. */
  abort({ isGraceful }: { isGraceful: boolean }): void {
    for (const claim of [...this.#byId.values()]) this.#giveUp(claim, isGraceful);
  }

  wake(): void {
    this.#wakeUps++;
    this.changes.notify();
  }

  /** Gives up one claim, whose job is gone or will not be started. */
  handBack(id: string): void {
    const claim = this.#byId.get(id);
    if (claim !== undefined) this.#giveUp(claim, true);
  }

  /** Forgets the claim that began with this version, because the leader has ended it. */
  revoke(id: string, version: number): void {
    const claim = this.#byId.get(id);
    if (claim?.state.version === version) this.#forget(claim);
  }

  /** Sends one `claim`. @returns undefined if the claimer must ask again */
  #ask(claimer: object, session: string, terms: ClaimTerms): Promise<Grant | undefined> {
    // The count is read before the request, because a wake-up can overtake the reply.
    const emptyAt = this.#wakeUps;
    const awaited = this.#isStopped ? this.#host.awaited() : undefined;
    const only = awaited && (this.#host.leaderKnowsSiblings() ? [] : awaited.names);
    return new Promise((resolve, reject) => {
      const onResult = (result: ResultOf<"claim">): void => {
        const error = errorOf(this.#group.queue, result);
        if (error !== undefined) reject(error);
        // If the session has changed, the new session has not listed this job, so the leader takes it back.
        else if (result.refusal !== undefined || this.#host.session() !== session) resolve(undefined);
        else if (result.value === undefined && !result.records?.length) resolve({ emptyAt });
        else resolve(this.#accept(claimer, terms.token, result, only !== undefined));
      };
      const onFailure = (isInDoubt: boolean): void => {
        if (isInDoubt && this.#host.session() === session) this.#host.restartSession();
        resolve(undefined);
      };
      this.#client.lanes.work.push(
        "claim",
        { session, terms, only, added: awaited?.added },
        undefined,
        {
          onResult,
          onFailure,
          onEnd: () => resolve({}),
        },
        only === undefined ? argsBytesWith(terms.token.length + terms.claimer.length) : undefined,
      );
    });
  }

  #accept(claimer: object, token: string, { value, records }: ResultOf<"claim">, isForAwaited: boolean): Grant {
    const [job] = viewsOf(records);
    if (job === undefined) return { limitedMs: value?.limitedMs };
    const claim = {
      id: idOf(job.record),
      handle: handleOf(token, nameOf(job.record)),
      job,
      state: job.state!,
      claimer,
      takenAt: isForAwaited ? Number.POSITIVE_INFINITY : this.#group.schedule.clockMs(),
      isFinishing: false,
    };
    this.#remember(claim);
    // The wait may have ended meanwhile.
    if (this.#closed.has(claimer) || (isForAwaited && !this.#host.isForDrain(job.record))) {
      this.#giveUp(claim, true);
      return {};
    }
    if (isForAwaited) this.#host.onAwaitedJob(nameOf(job.record), () => this.#byId.get(claim.id) === claim);
    return { job, isOverCrashLimit: value?.isOverCrashLimit };
  }

  /** Hands back the jobs of closed claimers during a drain, which must not wait for jobs that no handler runs. */
  #handBackAbandoned(): void {
    if (!this.#isStopped || !this.#group.hooks.hasDrainBegun) return;
    for (const claim of [...this.#byId.values()]) if (this.#closed.has(claim.claimer)) this.#giveUp(claim, true);
  }

  #giveUp(claim: Claim, isGraceful: boolean): void {
    if (claim.isFinishing) return;
    this.#host.record(resultOf(claim.state, { outcome: isGraceful ? "returned" : "crashed" }));
    this.#forget(claim);
  }

  #remember(claim: Claim): void {
    const earlier = this.#byId.get(claim.id);
    if (earlier !== undefined) this.#byHandle.delete(earlier.handle);
    this.#byId.set(claim.id, claim);
    this.#byHandle.set(claim.handle, claim);
  }

  #forget(claim: Claim): void {
    if (this.#byId.get(claim.id) !== claim) return;
    this.#byId.delete(claim.id);
    this.#byHandle.delete(claim.handle);
    if (this.#isStopped) this.#group.changes.notify();
    if (this.isActive || this.size > 0) return;
    // A `dismiss` that arrived while this claim was open has been ignored, so the leader is asked to call again.
    void this.#group.greet();
    this.#group.changes.notify();
  }
}
