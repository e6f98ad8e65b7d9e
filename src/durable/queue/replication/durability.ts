/**
 * Defines when a change is durable. The leader's own write must have finished or failed, and enough followers must have
 * the change. How many are enough depends on the durability level.
 */

/** What a leader knows of one other replica. */
export interface Follower {
  /** The position in the leader's log that the replica has confirmed. -1 without a complete copy. */
  readonly position: number;
  /** False while the replica drains. */
  readonly isStaying: boolean;
}

/** The followers of a leader. */
export interface Followers {
  readonly consensus: { readonly needsMajority: boolean; readonly confirmed: number };
  readonly links: readonly Follower[];
  /** The followers whose confirmation counts for a commit. */
  readonly counted: readonly Follower[];
  readonly neededHealthy: number;
  /**
   * The replica that is kept free of jobs, so that no job can crash it, if the queue needs one. Every commit must
   * include it.
   */
  readonly safeFollower: Follower | undefined;
  /** How many followers must have the jobs in memory for jobs to run. */
  readonly neededHolders: number;
}

/** At least `needed` of these followers must have the change. */
type Quorum = readonly [needed: number, among: readonly Follower[]];

const all = (among: readonly Follower[]): Quorum => [among.length, among];

const quorums = {
  /**
   * The level for starts and results of jobs. A full disk must not stop the workers, because they free space. So a copy
   * counts even if it is only in memory.
   */
  recorded: ({ neededHolders, links }) => [[neededHolders, links]],
  /** The level for replies to `add` and to operators. */
  committed: ({ neededHealthy, counted, safeFollower }) => [
    [neededHealthy, counted],
    all(safeFollower ? [safeFollower] : []),
  ],
  /**
   * The level before a replica may leave. A supervisor may not start its replacement until it has exited, so no more
   * followers are required than exist.
   */
  handedOver({ neededHolders, links }) {
    const staying = links.filter(({ isStaying }) => isStaying);
    return [[Math.min(neededHolders, staying.length), staying]];
  },
  /**
   * The level before all replicas shut down. Any one of their files may be the first to return, so each needs the
   * change.
   */
  everywhere: ({ links }) => [all(links.filter(({ position }) => position >= 0))],
} satisfies Record<string, (followers: Followers) => Quorum[]>;

/** The name of a durability level. Each needs its own quorum of followers. */
export type Durability = keyof typeof quorums;

/** Whether enough followers have the log up to a position. Under a binding list, a reply needs a majority of the voters. */
export function hasQuorum(durability: Durability, position: number, followers: Followers): boolean {
  const { needsMajority, confirmed } = followers.consensus;
  if (needsMajority && durability === "recorded") return confirmed >= position;
  if (needsMajority && durability === "committed" && confirmed < position) return false;
  return quorums[durability](followers).every(([needed, among]) => {
    let count = 0;
    for (const follower of among) if (follower.position >= position) count++;
    return count >= needed;
  });
}
