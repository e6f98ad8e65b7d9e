/**
 * Decides which replicas hold a copy of the jobs, and which are standbys. Sending every job to every replica would slow
 * the queue down with each further process.
 */
import { mayReplace } from "../group/standing.ts";
import type { ReplicaLink } from "../replication/replica-link.ts";
import type { Replication } from "../replication/replication.ts";
import type { Term } from "../replication/term.ts";
import type { Voters } from "./voters.ts";

/** Sets the `copyPlan` of each link. */
export class CopyPlan {
  readonly #term: Term;
  readonly #replication: Replication;
  readonly #voters: Voters;
  /** The position after the last merge. A replica's copy may be dropped only when others have all that came from it. */
  #mergedAt = 0;
  #isMergeWritten = (): boolean => false;
  #isFixed = false;

  constructor(term: Term, replication: Replication, voters: Voters) {
    this.#term = term;
    this.#replication = replication;
    this.#voters = voters;
  }

  /** Whether every replica is needed, so that neither time nor a position can change the plan. */
  get isFixed(): boolean {
    return this.#isFixed;
  }

  merged(): void {
    this.#mergedAt = this.#replication.log.position;
    this.#isMergeWritten = this.#term.copy.flush();
  }

  /**
   * Updates the plan. These replicas hold a copy:
   *
   * - The voters.
   * - At least `copies` followers. Together with the leader, that is one more than needed, so a failure stops nothing.
   * - The next leader, so that a failover is quick.
   * - Up to `copies` newcomers, because all older replicas may be about to leave together.
   */
  update(): void {
    const { copies, group } = this.#term;
    const { links } = this.#replication;
    const seated = links.filter(({ progress }) => this.#voters.needsCopyAt(progress.copyId));
    let holders = 0;
    let complete = 0;
    let newcomers = 0;
    for (const link of new Set([...seated.filter(({ isStaying }) => isStaying), ...links])) {
      if (!link.isStaying && !seated.includes(link) && this.#isFileObsolete(link)) this.#drop(link);
      else if (holders < copies || link.member === group.replicas[1] || seated.includes(link)) {
        link.copyPlan = "hold";
        if (link.fileError === undefined && link.unfitError === undefined) holders++;
        if (this.#isComplete(link)) complete++;
      } else if (link.isStaying && link.isNewcomer && newcomers++ < copies) link.copyPlan = "hold";
      else if (link.isStaying && this.#lacksReplacements(link)) link.copyPlan = "hold";
      else if (complete >= copies && link.isStaying && !link.member.replica.isOffering) this.#drop(link);
      else link.copyPlan = "keep";
    }
    this.#isFixed = links.length <= copies && links.every(({ isStaying }) => isStaying);
  }

  /**
   * Plans to drop a replica's copy. The copy is kept until a binding list is confirmed, because a later leader might
   * still need the replica as a voter.
   */
  #drop(link: ReplicaLink): void {
    const { needsMajority, isSettled } = this.#replication.consensus;
    const isDropped = link.copyPlan === "drop" && link.state === "standby";
    link.copyPlan = isDropped || isSettled || !needsMajority ? "drop" : "keep";
  }

  /**
   * Whether fewer than `copies` of the preferred replicas can replace this one. Copies that other services lend to the
   * queue can't: see `mayReplace`.
   */
  #lacksReplacements(link: ReplicaLink): boolean {
    const { group, copies } = this.#term;
    const { links } = this.#replication;
    const isAhead = (other: ReplicaLink, index: number): boolean =>
      index < links.indexOf(link) || (other.isStaying && this.#voters.needsCopyAt(other.progress.copyId));
    const ahead = [group.leader!, ...links.filter(isAhead).map(({ member }) => member)];
    return ahead.filter((other) => mayReplace(other, link.member)).length < copies;
  }

  #isComplete(link: ReplicaLink): boolean {
    return link.isHealthy && link.position >= this.#mergedAt;
  }

  /**
   * Whether the file of a leaving replica should be emptied. A shutdown never empties it, because the disks of the
   * replicas that stay may not last. But a file that goes out of use is emptied, once `copies` of those have all its
   * jobs in their own files. If the queue has never had a job, the file stays as it is, or its replica would later warn
   * of jobs that it has left to others.
   */
  #isFileObsolete({ member, position, isReconciled }: ReplicaLink): boolean {
    const { copy, group, replica, copies } = this.#term;
    if (!member.replica.hasFile || member.replica.kind !== "temporary") return false;
    if (!isReconciled || copy.store.isBlank) return false;
    const isOwnKept =
      replica.state === "serving" && copy.isOnDisk && this.#isMergeWritten() && mayReplace(group.leader!, member);
    const replacements = this.#replication.links.filter(
      (link) =>
        link.isStaying &&
        link.isOnDisk &&
        this.#isComplete(link) &&
        link.position >= position &&
        mayReplace(link.member, member),
    );
    return Number(isOwnKept) + replacements.length >= copies;
  }
}
