/**
 * Without files, jobs that crash their workers could destroy every copy. So one replica is reserved, and is given no
 * jobs to run. A job can still destroy every copy just after a change of leader, or on a stranded replica.
 */
import type { ReplicaLink } from "../replication/replica-link.ts";
import type { Replication } from "../replication/replication.ts";
import type { Term } from "../replication/term.ts";

/** Chooses the reserved replica from the state of the links and the workers. */
export class Reserve {
  readonly #term: Term;
  readonly #replication: Replication;
  readonly #isBusy: (member: string) => boolean;

  constructor(term: Term, replication: Replication, isBusy: (member: string) => boolean) {
    this.#term = term;
    this.#replication = replication;
    this.#isBusy = isBusy;
  }

  /**
   * The follower whose copy no job can destroy, which lets a leader without a file run jobs. Every commit includes it.
   * That follower normally has a file or no worker. But the leader may already be running jobs from before its
   * election, or from before that follower called `work`. A follower with an idle worker is then accepted too.
   */
  get safeFollower(): ReplicaLink | undefined {
    const term = this.#term;
    if (!this.#isNeeded) return undefined;
    const isLeaderBusy = this.#isBusy(term.group.self);
    if (!isLeaderBusy && term.group.leader?.worker !== "active") return undefined;
    // A follower whose disk is full still has the jobs in memory, and the workers must go on to free that disk.
    const safe = this.#replication.links.filter(
      (link) => link.isSynced && link.isStaying && (link.isOnDisk || !this.#isBusy(link.member.name)),
    );
    return (
      safe.find((link) => link.isOnDisk) ??
      safe.find(({ member }) => member.worker !== "active") ??
      (isLeaderBusy ? safe[0] : undefined)
    );
  }

  /** The name of the replica that gets no jobs, so that jobs which crash their workers can't destroy every copy. */
  get reserved(): string | undefined {
    if (!this.#isNeeded) return undefined;
    const safeFollower = this.safeFollower;
    if (safeFollower === undefined) return this.#term.group.self;
    return safeFollower.isOnDisk ? undefined : safeFollower.member.name;
  }

  /** Whether the reserved replica still runs jobs from before it was reserved. */
  get isAtRisk(): boolean {
    const { reserved } = this;
    return reserved !== undefined && this.#isBusy(reserved);
  }

  /** Whether jobs run in all the replicas that stay. */
  get areAllWorkers(): boolean {
    const { replicas } = this.#term.group;
    return this.#isNeeded && replicas.every(({ replica, worker }) => replica.isDraining || worker !== undefined);
  }

  get #isNeeded(): boolean {
    return this.#term.copy.journal === undefined && this.#term.copies > 1 && !this.#term.isStranded;
  }
}
