/** Which of a replica's jobs other replicas are known to have. An unfinished handover loses only the rest. */

import type { Writable } from "../../../protocol/core/writable.ts";
import type { ReplicaMember } from "../group/members.ts";
import type { StoredJob } from "../model/job-index.ts";
import { JobSet } from "../model/job-marks.ts";
import type { Store } from "../model/store.ts";

/** Which of this replica's jobs one other replica is known to have. */
export class Holding {
  member: ReplicaMember;
  /** Whether the other replica has confirmed that its file has these jobs. */
  isOnDisk = false;
  /** Whether the other replica has said that it can't write its file. Only a leader learns this and `isOnDisk`. */
  hasFileError = false;
  /** The other replica has all jobs whose `StoredJob.order` is below this. */
  readonly below: number = 0;
  readonly #writable: Writable<Holding> = this;
  /** The further jobs that the other replica has, during a merge or a snapshot. */
  readonly some = new JobSet();

  constructor(member: ReplicaMember) {
    this.member = member;
  }

  has(job: StoredJob): boolean {
    return job.order < this.below || this.some.has(job);
  }

  /** Notes that the other replica has exactly the jobs whose order of arrival is below `order`. */
  setBelow(order: number): void {
    this.#writable.below = order;
    this.some.clear();
  }
}

/** A {@link Holding} for each other replica. They outlive this replica's terms and sessions. */
export class Holdings {
  readonly #store: Store;
  readonly #dispensable: () => ReadonlySet<StoredJob>;
  /** By member name. */
  readonly #holdings = new Map<string, Holding>();
  /** All jobs whose `StoredJob.order` is below this are in the file of a replica that has drained. */
  #filedBelow = 0;
  #leaderName: string | undefined;

  /** @param dispensable - the jobs that no replica needs to keep */
  constructor(store: Store, dispensable: () => ReadonlySet<StoredJob>) {
    this.#dispensable = dispensable;
    this.#store = store;
  }

  /** Whether all jobs are in the file of a replica that has drained. */
  get isFiled(): boolean {
    return this.#filedBelow > 0 && this.#filedBelow >= this.#store.arrivals;
  }

  of(member: ReplicaMember): Holding {
    if (!this.#holdings.has(member.name)) this.#holdings.set(member.name, new Holding(member));
    return this.#holdings.get(member.name)!;
  }

  /**
   * Whether another replica will keep the changes so far after this one has ended. A draining replica that can't write
   * them to a file counts only if it is the leader: see {@link unsaved}.
   */
  hasKeeper(leader: ReplicaMember | undefined): boolean {
    return this.#keepers(leader).length > 0;
  }

  /**
   * Updates the holdings after the members have changed.
   *
   * @returns whether a replica with a file has just drained, and has accounted for the changes so far: either its file
   *   has them, or it was the leader, and has itself reported any that it could not save
   */
  membersChanged(replicas: readonly ReplicaMember[]): boolean {
    let hasFiled = false;
    for (const [name, holding] of this.#holdings) {
      const member = replicas.find((one) => one.name === name);
      if (member !== undefined) holding.member = member;
      else {
        this.#holdings.delete(name);
        // The file of a replica that has crashed may be gone with its machine.
        if (holding.isOnDisk && holding.member.replica.isDraining)
          this.#filedBelow = Math.max(this.#filedBelow, holding.below);
        const { isDraining, hasFile } = holding.member.replica;
        hasFiled ||=
          isDraining && hasFile && (holding.isOnDisk || (name === this.#leaderName && !holding.hasFileError));
      }
    }
    this.#leaderName = replicas[0]?.name;
    return hasFiled;
  }

  /**
   * The jobs that would be lost if this replica ended now. If draining replicas relied on each other's memory, none
   * would report the loss. So a draining replica's copy in memory counts only if that replica is the leader, which
   * reports its own losses.
   */
  unsaved(leader: ReplicaMember | undefined): StoredJob[] {
    const keepers = this.#keepers(leader);
    const dispensable = this.#dispensable();
    return this.#store
      .jobs()
      .filter((job) => !dispensable.has(job))
      .filter(
        (job) =>
          job.state?.phase !== "completed" && job.order >= this.#filedBelow && !keepers.some((one) => one.has(job)),
      );
  }

  #keepers(leader: ReplicaMember | undefined): Holding[] {
    return [...this.#holdings.values()].filter(
      ({ member, isOnDisk }) => isOnDisk || !member.replica.isDraining || member.name === leader?.name,
    );
  }
}
