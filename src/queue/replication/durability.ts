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
  /** The follower that no job can crash, if the leader needs one. */
  readonly safeFollower: Follower | undefined;
  /** How many followers must have the jobs in memory for jobs to run. */
  readonly neededHolders: number;
}

/** At least `needed` of these followers must have the change. */
type Quorum = readonly [needed: number, among: readonly Follower[]];

const all = (among: readonly Follower[]): Quorum => [among.length, among];

const quorums = {
  /** For attempts and results. A full disk must not stop the workers, which free it, so a copy in memory counts. */
  recorded: ({ neededHolders, links }) => [[neededHolders, links]],
  /** For replies to `add` and to operators. */
  committed: ({ neededHealthy, counted, safeFollower }) => [
    [neededHealthy, counted],
    all(safeFollower ? [safeFollower] : []),
  ],
  /**
   * For a replica that leaves. A supervisor may not replace it until it has exited, so no more followers are required
   * than exist.
   */
  handedOver({ neededHolders, links }) {
    const staying = links.filter(({ isStaying }) => isStaying);
    return [[Math.min(neededHolders, staying.length), staying]];
  },
  /** Before a shutdown of everything, after which any one of the files may be the first to return. */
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
