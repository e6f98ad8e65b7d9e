/** Which replicas are enough to elect a leader, to confirm a change, and to grant a lease. */
import type { Progress } from "./progress.ts";
import { type Membership, majorityOf } from "./voter-list.ts";

/**
 * One rule for a quorum. It reads the replicas' progress live, and is made anew when the replicas or their IDs change.
 */
export interface Quorum {
  /** How many more replicas would have to pass a test. Negative if there are more than enough. */
  shortfall(passes: (replica: Progress) => boolean): number;
}

/**
 * A majority of the voters. The leader counts only if it is a voter.
 *
 * A copied directory gives two replicas one ID, until the leader has one of them take a new one. Either replica may end
 * up keeping the ID, so the voter counts once, and only if both pass the test. If only one of them has a session, the
 * other is ignored, because it is usually the previous process of the same directory.
 */
export function majorityQuorum(list: Membership, replicas: readonly Progress[]): Quorum {
  const needed = majorityOf(list);
  const seats = list.voters.flatMap(({ id }) => {
    const claimants = replicas.filter(({ copyId }) => copyId === id);
    const active = claimants.filter(({ state }) => state !== "voting");
    return claimants.length === 0 ? [] : [active.length > 0 ? active : claimants];
  });
  return {
    shortfall(passes) {
      let count = 0;
      for (const claimants of seats) if (claimants.every((one) => one.isDurable && passes(one))) count++;
      return needed - count;
    },
  };
}

/**
 * An *open* quorum: the leader and any other replicas, `copies` in all. Two such quorums are sure to overlap only if
 * there are at most 2 × `copies` − 1 replicas.
 */
export function openQuorum(copies: number, others: readonly Progress[]): Quorum {
  return {
    shortfall(passes) {
      let count = 1;
      for (const replica of others) if (passes(replica)) count++;
      return copies - count;
    },
  };
}
