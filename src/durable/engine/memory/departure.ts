/**
 * What a replica in memory does when its process shuts down, or closes the queue. It says that it drains, and the leader
 * then moves its vote to the replicas that stay. If none stays, the leader keeps the only vote, and lets the others go.
 *
 * That last replica waits briefly for a successor. Without one it is *stranded*: it runs jobs without regard to `copies`,
 * because that is their best chance, and reports those that are left at its end.
 */
import { HearsayError } from "../../../peer/api/errors.ts";
import { isAtRest } from "../../deployment/placement.ts";
import type { Summary } from "../../deployment/service.ts";
import { type Host, stays } from "../../deployment/survey.ts";
import type { Group } from "../../queue/group/group.ts";
import { storedJobsOf } from "../../queue/health/troubles.ts";
import type { QueueStatus } from "../../queue/types.ts";
import type { ReplicaHost } from "../replica-host.ts";
import { InterruptedError, itemsAt, unfinishedIn, unimportedAt } from "./contents.ts";
import type { MemoryHost } from "./hosts.ts";

/** How long the last replica waits for a successor. A new process counts as ready before its announcement has spread. */
const successorMs = 2_000;
/** How long the last replica waits for the ones that it has let go. They need one announcement, unless they stall. */
const farewellMs = 1_000;
/** The longest wait of a process that stays, but may be killed next, for the replicas that are being filled. */
const spreadMs = 5_000;
/** A server may close its last BullMQ object after each request, and each close would warn. */
const warningIntervalMs = 60_000;

/** What a departure needs of its replica. */
export interface DepartureParts {
  readonly group: Group;
  /** Undefined before the replica has started, and after it has stopped. */
  host(): ReplicaHost | undefined;
  own(): Host | undefined;
  /** Whether the replica is moving the queue to a data directory, and will stop when it has. */
  isMoving(): boolean;
  /** Whether the replica has yet to import a history that has lost. */
  isImporting(): boolean;
  changed(): void;
}

function jobsIn(count: number, queue: string): string {
  return `${count} ${count === 1 ? "job" : "jobs"} of the queue ${JSON.stringify(queue)}`;
}

/** The end of one replica. */
export class Departure {
  isDraining = false;
  readonly #parts: DepartureParts;
  #isSuccessorOverdue = false;
  /** Whether less than half of the timeout has passed. A long job or a missing replica elsewhere must not fail this drain. */
  #mayLinger = true;
  /** When the last replica was found to have nothing to lose. A run that becomes due later does not count as lost. */
  #emptyAt = Number.POSITIVE_INFINITY;
  #warnedAt = Number.NEGATIVE_INFINITY;
  /** The last report of lost jobs. */
  #loss: string | undefined;

  constructor(parts: DepartureParts) {
    this.#parts = parts;
  }

  get isStranded(): boolean {
    return this.#isSuccessorOverdue && this.#isLast && this.#parts.own()?.leadership !== undefined;
  }

  /** Whether the replica drains, and its group continues without it. */
  get isReleased(): boolean {
    const [survey, own] = [this.#parts.host()?.survey, this.#parts.own()];
    if (survey === undefined || !own?.isDraining || survey.hosts[0] === own) return false;
    // The jobs of a history that has lost are imported once the winner has a leader.
    if (own.hasData && survey.hostOf(own.id) === undefined) return false;
    const leader = survey.leader as MemoryHost | undefined;
    if (leader?.isAtRisk && own.hasData && this.#mayLinger) return false;
    // Raft's messages overtake announcements. A leader that still took this replica for one that stays would add it again.
    if (leader !== undefined && survey.hasMajority)
      return (
        leader.leaving?.includes(own.id) === true &&
        !survey.isVoter(own.id) &&
        !leader.leadership!.learners.includes(own.id)
      );
    // Without a majority, a voter may yet be needed to make one up, or to recover with the replica that knows more.
    // With one, a leader is about to be elected, and only that can tell whether the copy is still needed.
    const mayBeNeeded = (survey.isVoter(own.id) || (survey.hasMajority && own.hasData)) && this.#mayLinger;
    return !mayBeNeeded && survey.hosts.every(({ position }) => position !== undefined);
  }

  /** Says that the replica leaves, or that it stays after all. */
  setDraining(isDraining: boolean): void {
    if (isDraining === this.isDraining) return;
    this.isDraining = isDraining;
    this.#isSuccessorOverdue = false;
    this.#parts.changed();
  }

  /**
   * Resolves when no job depends on this replica, or nothing more can be done for them. It has no timeout of its own.
   *
   * @param deadline - when the caller stops waiting, by `schedule.now`
   * @param mayWork - whether this process would run jobs while its replica is stranded
   */
  async handOver(deadline: number, mayWork: () => boolean): Promise<void> {
    const { group, host, changed } = this.#parts;
    const { changes, schedule } = group;
    const halfTimeAt = (schedule.now + deadline) / 2;
    this.setDraining(true);
    void changes
      .until(() => host() === undefined, Math.max(0, halfTimeAt - schedule.now))
      .then(() => {
        this.#mayLinger = false;
        changed();
      });
    while (await changes.until(() => host() === undefined || this.#isAlone)) {
      if (host() === undefined) return;
      if (!this.#isSuccessorOverdue) {
        const waitMs = (await this.#isBlank()) ? 0 : Math.min(successorMs, halfTimeAt - schedule.now);
        if (waitMs > 0) await changes.until(() => !group.mayGrow || !this.#isAlone, waitMs);
        this.#isSuccessorOverdue = true;
        changed();
      }
      const seen = this.#progress(mayWork);
      // A follower that has not heard of its release would take itself for the last replica, with an outdated copy.
      if (await this.#mayEnd(mayWork))
        return void (await changes.until(() => (host()?.survey.kin.length ?? 0) <= 1, farewellMs));
      await changes.until(() => !this.#isAlone || this.#progress(mayWork) !== seen);
    }
  }

  /** Prepares a process that stays for being killed: waits until the jobs would survive that, or else warns. */
  async secure(isForced: boolean): Promise<void> {
    const { group, host, own } = this.#parts;
    const { changes, schedule, hooks, queue } = group;
    const isFilling = (): boolean => own()?.leadership !== undefined && !isAtRest(host()!.survey);
    if (!isForced) await changes.until(() => !isFilling(), spreadMs);
    if (changes.isEnded || schedule.now < this.#warnedAt + warningIntervalMs) return;
    const { length } = await this.#unsaved();
    if (length === 0) return;
    this.#warnedAt = schedule.now;
    const message = `${jobsIn(length, queue)} will be lost if this process ends now: no other replica has a copy, and this replica has no file`;
    hooks.emit({ type: "storage", code: "jobs-at-risk", path: "", message });
  }

  /**
   * Emits `storage` for the jobs that end with this replica.
   *
   * @param isEnding - whether it ends now, so that an import can't be finished any more
   * @returns the error for its caller, if there are such jobs
   */
  async reportLoss(isEnding: boolean): Promise<HearsayError | undefined> {
    const { queue, hooks } = this.#parts.group;
    const unimported =
      this.#parts.isImporting() && isEnding ? await unimportedAt(this.#parts.host()!, this.#parts.group) : [];
    const keys = [...new Set([...(await this.#unsaved()), ...unimported])];
    if (keys.length === 0) return undefined;
    const message = `${jobsIn(keys.length, queue)} could not be saved: no other replica has taken over, and this replica has no file`;
    if (message !== this.#loss)
      hooks.emit({ type: "storage", code: "jobs-lost", path: "", message, lost: { map: queue, keys } });
    this.#loss = message;
    return new HearsayError("storage", message);
  }

  get #summary(): (Summary & { readonly status: QueueStatus }) | undefined {
    return this.#parts.host()?.summaryOf(this.#parts.group.queue) as never;
  }

  /** Whether all replicas drain, and this one knows most. */
  get #isLast(): boolean {
    const [survey, own] = [this.#parts.host()?.survey, this.#parts.own()];
    return survey !== undefined && own?.isDraining === true && survey.hosts[0] === own && !survey.kin.some(stays);
  }

  /** Whether this is the last replica, and has let the others go as far as it can. */
  get #isAlone(): boolean {
    return this.#isLast && !this.#parts.isMoving() && isAtRest(this.#parts.host()!.survey);
  }

  /** Changes whenever {@link #mayEnd} may have another answer. */
  #progress(mayWork: () => boolean): string {
    const { status, awaitsResults } = this.#summary ?? {};
    const { counts, doubtfulJobs, isPaused, workers } = status ?? {};
    const { group, own, isImporting } = this.#parts;
    return JSON.stringify([
      isImporting(),
      counts,
      doubtfulJobs,
      isPaused,
      workers,
      awaitsResults,
      mayWork(),
      group.mayBeJoined,
      own(),
    ]);
  }

  /** Whether the jobs are finished, or nobody could come for them and none can run. */
  async #mayEnd(mayWork: () => boolean): Promise<boolean> {
    const { group } = this.#parts;
    if (this.#parts.isImporting()) return false;
    const status = this.#summary?.status;
    const now = group.schedule.clockMs();
    const { waiting = 0, running = 0, failed = 0 } = status?.counts ?? {};
    if (waiting + running + failed === 0 && (await this.#unfinished(1)).length === 0) {
      this.#emptyAt = Math.min(this.#emptyAt, now);
      return this.#isAlone;
    }
    const hasDueJobs = running > 0 || (waiting > 0 && !status!.isPaused && (mayWork() || status!.workers > 0));
    return this.#isAlone && !hasDueJobs && !group.mayBeJoined;
  }

  /** Whether a successor would get nothing from this replica. */
  async #isBlank(): Promise<boolean> {
    const status = this.#summary?.status;
    if (status === undefined) return true;
    if (status.isPaused || storedJobsOf(status) + status.completedJobs > 0) return false;
    const items = itemsAt(this.#parts.host()!, this.#parts.group);
    return await items.next().then(
      ({ done }) => done === true,
      () => false,
    );
  }

  /**
   * The jobs that no other replica keeps. If replicas that drain relied on each other, none would report the loss. So one
   * that drains counts only if it knows more than this one, and reports for both.
   */
  async #unsaved(): Promise<string[]> {
    const [survey, own] = [this.#parts.host()?.survey, this.#parts.own()];
    if (survey === undefined || own === undefined) return [];
    const keeps = (one: Host): boolean =>
      one !== own && one.hasData && (one === survey.hosts[0] || (stays(one) && survey.isVoter(one.id)));
    const { hasMoved } = own as MemoryHost;
    const isKept = hasMoved || (survey.hostOf(own.id) !== undefined && survey.hosts.some(keeps));
    return isKept ? [] : await this.#unfinished(Number.POSITIVE_INFINITY);
  }

  async #unfinished(limit: number): Promise<string[]> {
    const { group, host } = this.#parts;
    const status = this.#summary?.status;
    const ids: string[] = [];
    if (status === undefined || storedJobsOf(status) === 0) return ids;
    try {
      for await (const id of unfinishedIn(itemsAt(host()!, group), Math.min(this.#emptyAt, group.schedule.clockMs())))
        if (ids.push(id) >= limit) break;
    } catch (error) {
      if (!(error instanceof InterruptedError)) throw error;
      // The replica's role has changed, or it has stopped. Either ends with a look at what it has now.
      if (!group.schedule.isEnded) return await this.#unfinished(limit);
    }
    return ids;
  }
}
