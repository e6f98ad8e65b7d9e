/**
 * The leader's side of a handover. Who keeps the jobs decides which rule applies:
 *
 * - A leader that is about to drain first fills the replicas that stay: {@link Handover.fillSuccessors}.
 * - A leader that stays lets a replica go once it has merged its jobs, and enough others have them.
 * - The last leader, which drains like all others, lets its followers go and keeps the jobs for a successor.
 * - The last leader leaves when the jobs are finished or in a file, or when no successor can come. Completed jobs don't
 *   make it stay, nor does the next run of a schedule: see `LocalCopy.dispensableRuns`.
 *
 * A leader keeps serving during its handover. With files, the last replicas wait for running jobs for half of their
 * timeout, or for all of it if the worker drains too. A later result stays with its worker until a replica is back.
 * Without files, the last replica also runs jobs in its own worker, so a job that crashes it destroys the last copy.
 */
import { type Reply, refusal } from "../protocol/messages.ts";
import type { Durability } from "../replication/durability.ts";
import type { ReplicaLink } from "../replication/replica-link.ts";
import type { Replication } from "../replication/replication.ts";
import { holdMs, type Term } from "../replication/term.ts";
import type { Placement } from "./placement.ts";

/** How long the last step of a handover may take, which a slow link or disk must be able to finish. */
const handoverHoldMs = 20_000;
/**
 * How long the last replica waits for a successor. A new process counts as ready before its announcement has spread.
 */
const successorMs = 2_000;
/**
 * The longest wait of {@link Handover.spread}, whose process is not shutting down, and does not need the other
 * replicas.
 */
const spreadMs = 5_000;
/** Replicas that are stopped together announce that within this time of each other. */
const togetherMs = 250;

/**
 * Who keeps the jobs. It follows from the members and their files, so any state can follow any other.
 *
 * - `staying`: the leader does not drain. A draining replica leads only if all replicas drain, as in the other states.
 * - `saving`: a file has the jobs. No job starts, because it could finish when no replica is left to take its result.
 * - `awaiting`: no file has them, and a successor may be about to announce itself.
 * - `stranded`: no successor has come. The jobs run without regard to `copies`, since that is their best chance.
 */
export type HandoverState = "staying" | "saving" | "awaiting" | "stranded";

/** What a handover must know about the workers. */
export interface Work {
  /** Whether all replicas and workers have reported what they know. */
  readonly isReconciled: boolean;
  /** Whether a worker that shuts down still has jobs. The last replica is the only one that can take their results. */
  readonly awaitsResults: boolean;
  /** Whether any worker has jobs. A worker that is not shutting down yet may begin to before another replica starts. */
  readonly hasRunningJobs: boolean;
  /**
   * Whether a draining worker runs the jobs that its process awaits, or may ask for more. The two fields above leave such
   * workers out, because the leader stays for them after its handover. But it may need its followers meanwhile.
   */
  readonly hasAwaitingWorkers: boolean;
  /** Whether jobs run, or are due and have a worker. */
  readonly hasDueJobs: boolean;
}

/** False only while the leader is still sending the jobs to a replica that stays and should hold a copy. */
function isFilled(link: ReplicaLink): boolean {
  return !link.isStaying || link.copyPlan !== "hold" || link.isSynced || link.state === "unfit";
}

/** Decides when a draining replica may leave, which may be the leader itself. */
export class Handover {
  readonly #term: Term;
  readonly #replication: Replication;
  readonly #placement: Placement;
  readonly #work: Work;
  #successorWait: Promise<void> | undefined;
  #isSuccessorOverdue = false;

  constructor(term: Term, replication: Replication, placement: Placement, work: Work) {
    this.#placement = placement;
    this.#term = term;
    this.#replication = replication;
    this.#work = work;
  }

  get state(): HandoverState {
    if (this.#term.group.leader?.replica.isDraining !== true) return "staying";
    // Unreachable voters may be running the same jobs, so a leader that needs them is never stranded.
    if (this.#isSaved || this.#replication.consensus.needsMajority) return "saving";
    return this.#isSuccessorOverdue ? "stranded" : "awaiting";
  }

  /** Whether a running replica has the jobs in its file. */
  get isOnDisk(): boolean {
    return this.#term.copy.isOnDisk || this.#replication.links.some((link) => link.isOnDisk);
  }

  /** Whether the jobs are in a file, even if its replica has drained first. */
  get #isSaved(): boolean {
    return this.isOnDisk || this.#term.copy.holdings.isFiled;
  }

  /** Whether a replica that stays has no copy, and might have to lead. */
  get hasEmptySuccessors(): boolean {
    return this.#replication.links.some((link) => link.isStaying && !link.isSynced);
  }

  /** Whether the next leader has a copy, and would not have to begin a change of the voters again. */
  get mayPassLead(): boolean {
    const next = this.#term.group.replicas[1];
    return (
      next !== undefined && this.#replication.linkTo(next.name)?.isHealthy === true && this.#placement.voters.isAtRest
    );
  }

  /** Whether the replicas that stay, and should have a copy, have it. */
  get areSuccessorsFilled(): boolean {
    return this.#replication.links.every(isFilled);
  }

  /**
   * Sends the backlog to the replicas that stay, while this leader keeps serving. An empty leader would hold up the
   * queue until it had fetched the backlog.
   */
  async fillSuccessors(): Promise<void> {
    const { changes, group, replica } = this.#term;
    await changes.until(() => !this.hasEmptySuccessors, togetherMs);
    const replication = this.#replication;
    await changes.until(() => this.areSuccessorsFilled, replica.waitLeftMs);
    // After half of the timeout, only the next leader is awaited. It would get the rest no faster by fetching it, and
    // all replicas would list their jobs first. One whole copy saves the jobs, and two halves do not.
    await changes.until(() => replication.links.every((link) => link.member !== group.replicas[1] || isFilled(link)));
  }

  /**
   * Waits until the replicas that hold copies have all changes. It is for a leader that stays, but may be killed next.
   */
  async spread(): Promise<void> {
    const replication = this.#replication;
    const { position } = replication.log;
    const isBehind = (link: ReplicaLink): boolean =>
      link.copyPlan === "hold" && link.state !== "unfit" && link.position < position;
    replication.flush(replication.links);
    await this.#term.changes.until(() => !replication.links.some(isBehind), spreadMs);
  }

  /** Confirms that a draining replica may leave. A refusal makes it ask again. */
  async release(member: string): Promise<Reply<"release">> {
    if (this.#placement.voters.isMajorityLeaving) await this.#awaitNewVoters();
    const reply = await (member === this.#term.group.self ? this.#releaseSelf() : this.#releaseOther(member));
    if (!reply.ok || this.#replication.lacksReplicas) return reply;
    return { ...reply, isMajorityLeaving: this.#placement.voters.isMajorityLeaving };
  }

  /** Confirms that the voters have changed as far as they can, after a replica has offered its seat. */
  async takeOffer(member: string): Promise<Reply<"offer">> {
    const { group, changes } = this.#term;
    const isKnown = (): boolean => group.replicas.some(({ name, replica }) => name === member && replica.isOffering);
    return (await changes.until(() => isKnown() && this.#placement.voters.isAtRest, holdMs)) ? { ok: true } : refusal;
  }

  async #releaseOther(member: string): Promise<Reply<"release">> {
    const reply = await (this.state === "staying" ? this.#releaseToStaying(member) : this.#releaseToLastLeader(member));
    // A leader that is not elected may not know all that the replica has confirmed.
    if (reply.ok && this.#replication.isElected) this.#replication.replicaCount.released(member);
    return reply;
  }

  /** Releases a replica while the leader stays. No worker is awaited, because workers report to the leader. */
  async #releaseToStaying(member: string): Promise<Reply<"release">> {
    const replication = this.#replication;
    const isEmptied = (): boolean => {
      const link = replication.linkTo(member);
      return link?.copyPlan !== "drop" || !link.hasCopy;
    };
    const ok = await this.#confirm(
      "handedOver",
      () => this.state === "staying" && this.#isDispensable(member),
      isEmptied,
    );
    // A worker that has not reported yet may run a job that crashes it.
    const mayAllBeBusy = !this.#work.isReconciled && this.#placement.reserve.areAllWorkers;
    return ok ? { ok, isAtRisk: !this.isOnDisk && (this.#placement.reserve.isAtRisk || mayAllBeBusy) } : refusal;
  }

  /**
   * Releases a replica while all replicas drain. Only the leader waits for a new replica, which a supervisor may not
   * start until an old one has exited.
   */
  async #releaseToLastLeader(member: string): Promise<Reply<"release">> {
    const isKept = (): boolean => this.isOnDisk || this.#term.replica.state !== "released";
    const ok = await this.#confirm("everywhere", () => this.#isDispensable(member) && this.#mayShutDown(isKept()));
    return ok
      ? {
          ok,
          isAtRisk: this.isOnDisk
            ? this.#work.hasRunningJobs || this.#work.hasAwaitingWorkers
            : this.#placement.reserve.isAtRisk,
        }
      : refusal;
  }

  async #releaseSelf(): Promise<Reply<"release">> {
    const { copy, group } = this.#term;
    if (copy.store.hasData || copy.store.pause.isPaused || Object.keys(copy.store.entries.settings).length > 0) {
      this.#successorWait ??= this.#awaitSuccessor();
      await this.#successorWait;
    }
    const askedAt = copy.now;
    if (await this.#confirm("everywhere", () => this.#mayShutDown(this.#isSaved))) {
      copy.noteRelease(askedAt);
      return { ok: true, isAtRisk: this.isOnDisk && this.#work.hasRunningJobs };
    }
    const isHopeless = this.#work.isReconciled && !this.#isSaved && !group.mayBeJoined && !this.#work.hasDueJobs;
    return isHopeless && !this.#term.changes.isEnded ? { ok: false, isHopeless } : refusal;
  }

  /**
   * Waits briefly for a new replica, whose arrival ends this term. Without the wait, the jobs would stay behind in this
   * replica's file.
   */
  async #awaitSuccessor(): Promise<void> {
    const { group, changes, replica } = this.#term;
    await changes.until(() => !group.mayGrow, Math.min(successorMs, replica.waitLeftMs));
    this.#isSuccessorOverdue = true;
    this.#term.changed();
  }

  /**
   * Waits briefly for the new machines of a deployment. Voters can be replaced only while a majority of them still
   * runs.
   */
  async #awaitNewVoters(): Promise<void> {
    const { group, changes, replica } = this.#term;
    const waitMs = Math.min(group.mayGrow ? holdMs : togetherMs, replica.waitLeftMs);
    await changes.until(() => !this.#placement.voters.isMajorityLeaving, waitMs);
  }

  /**
   * Whether the leader has merged all that a replica has, knows that it drains, and has dealt with its seat. Otherwise
   * the majority would leave with the old machines.
   */
  #isDispensable(member: string): boolean {
    const link = this.#replication.linkTo(member);
    return link?.isReconciled === true && !link.isStaying && this.#placement.voters.mayLeave(link.progress.copyId);
  }

  /**
   * Whether the last replicas may leave. They wait for workers that shut down with them, which have no other replica to
   * report to.
   */
  #mayShutDown(areJobsKept: boolean): boolean {
    const work = this.#work;
    const { store, dispensableRuns } = this.#term.copy;
    return work.isReconciled && (store.uncompleted === dispensableRuns.size || (areJobsKept && !work.awaitsResults));
  }

  /** Whether a condition holds both before and after the changes so far have become durable. */
  async #confirm(durability: Durability, holds: () => boolean, isFinished = (): boolean => true): Promise<boolean> {
    const { changes } = this.#term;
    if (!(await changes.until(holds, holdMs))) return false;
    const isDurable = this.#replication.barrier(durability);
    this.#replication.flush(this.#replication.links);
    return (await changes.until(() => isDurable() && isFinished(), handoverHoldMs)) && holds();
  }
}
