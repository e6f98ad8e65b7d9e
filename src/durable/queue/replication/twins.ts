/**
 * Gives a copied directory an ID of its own.
 *
 * Two replicas also share an ID briefly when a process takes over the files of a killed one. A new ID would then cost
 * the queue a voter. So two replicas are treated as duplicates only if both still answer after the leader has seen them
 * together. By then, both have the leader's log and have voted for it, so either can keep the seat.
 */
import type { Progress } from "../consensus/progress.ts";
import type { ReplicaLink } from "./replica-link.ts";

/** Watches the followers of one leader. */
export class Twins {
  #pairs: readonly { readonly first: Progress; readonly second: ReplicaLink }[] = [];
  #round = 0;

  /** Looks for shared IDs. @param ask - begins a round in which all followers are called, and returns its number */
  find(self: Progress, links: readonly ReplicaLink[], ask: () => number): void {
    const followers = links.filter(({ isSynced, progress }) => isSynced && progress.copyId !== undefined);
    const all = [self, ...followers.map(({ progress }) => progress)];
    this.#pairs = followers
      .map((second) => ({ first: all.find(({ copyId }) => copyId === second.progress.copyId)!, second }))
      .filter(({ first, second }) => first !== second.progress);
    if (this.#pairs.length > 0) this.#round = ask();
  }

  /** Tells one replica of each pair that has answered to take a new ID. */
  separate(): void {
    for (const { first, second } of this.#pairs)
      if (Math.min(first.grant.round, second.progress.grant.round) >= this.#round) second.retireId();
  }
}
