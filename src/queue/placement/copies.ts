/**
 * Decides a queue's `copies`. If each start took it from the environment, a missing variable or a passing script would
 * turn off replication. So it is stored with the voters.
 */
import { isBinding, type Membership } from "../consensus/voter-list.js";
import type { ReplicaTraits } from "../group/members.js";

/** What one replica in sight wants. */
export type Wish = Pick<ReplicaTraits, "kind" | "asksForCopies"> & {
  readonly copyId: string | undefined;
  readonly wantedCopies: number;
};

/** The highest number that the voters' processes have passed, if each of them has passed one. */
export function agreedCopies({ voters }: Membership, wishes: readonly Wish[]): number | undefined {
  const asked = voters.map(({ id }) => wishes.find(({ copyId }) => copyId === id));
  if (!asked.every((wish) => wish?.asksForCopies)) return undefined;
  return Math.max(0, ...asked.map((wish) => wish!.wantedCopies));
}

/**
 * The number in force. Any directory can raise it, and only all voters together can lower it. Under a list that is not
 * binding, a leader that has too few replicas for that number continues with its own.
 *
 * @param wishes - the leader's first
 */
export function copiesInForce(stored: Membership, wishes: readonly Wish[]): number {
  const own = wishes[0]!.wantedCopies;
  const ofDirectories = wishes.flatMap(({ kind, wantedCopies }) => (kind === "directory" ? wantedCopies : []));
  const copies = Math.max(agreedCopies(stored, wishes) ?? stored.copies, own, ...ofDirectories);
  if (isBinding(stored) || wishes.length >= copies) return copies;
  return stored.isCopiesForced ? stored.copies : own;
}
