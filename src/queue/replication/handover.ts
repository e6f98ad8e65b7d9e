/** The leader's side of a handover: it decides when a draining replica may leave. */
import { type Reply, refusal } from "../messages.js";
import type { Replication } from "./replication.js";
import { holdMs, type Term, type Work } from "./term.js";

/** How long the last step of a handover may take, which a slow link or disk must be able to finish. */
const handoverHoldMs = 20_000;
/** A new replica counts as ready before its announcement has spread, so the last one waits this long for it. */
const successorMs = 2_000;

/** The handovers of one term. */
export class Handover {
  readonly #term: Term;
  readonly #replication: Replication;
  readonly #work: Work;
  readonly #isReleased: () => boolean;
  #successorWait: Promise<boolean> | undefined;

  /** @param isReleased - whether this replica has handed over, and may leave at any time */
  constructor(term: Term, replication: Replication, work: Work, isReleased: () => boolean) {
    this.#term = term;
    this.#replication = replication;
    this.#work = work;
    this.#isReleased = isReleased;
  }

  /** A draining replica leads only if all replicas drain. */
  get isLast(): boolean {
    return this.#term.group.leader?.replica.isDraining === true;
  }

  get isOnDisk(): boolean {
    return (
      this.#term.copy.isOnDisk || this.#replication.links.some((link) => link.isHealthy && link.member.replica.hasFile)
    );
  }

  /** Confirms that a draining replica may leave. */
  async release(member: string): Promise<Reply> {
    const { size, pause } = this.#term.copy.store;
    if (member === this.#term.group.self && (size > 0 || pause.isPaused)) {
      // A successor ends this term. Without the wait, the jobs would stay behind in this replica's file.
      this.#successorWait ??= this.#term.changes.until(() => !this.#term.group.mayGrow, successorMs);
      await this.#successorWait;
    }
    const replication = this.#replication;
    const isMerged = (): boolean =>
      this.#work.isReconciled &&
      (member === this.#term.group.self || replication.linkTo(member)?.isReconciled === true);
    // Only the leader waits for a new replica, which a supervisor may not start until an old one has exited.
    const isKept = (): boolean => this.isOnDisk || (member !== this.#term.group.self && !this.#isReleased());
    const isSafe = (): boolean =>
      isMerged() &&
      replication.linkTo(member)?.member.replica.isDraining !== false &&
      (!this.isLast || this.#term.copy.store.size === 0 || (isKept() && !this.#work.awaitsResults));
    if (!(await this.#term.changes.until(isSafe, holdMs))) return refusal;
    const ok = (await this.#term.changes.until(replication.handover(), handoverHoldMs)) && isSafe();
    if (this.isOnDisk) return { ok, isAtRisk: this.isLast && this.#work.hasRunningJobs };
    return { ok, isAtRisk: member !== this.#term.group.self && replication.isAtRisk };
  }
}
