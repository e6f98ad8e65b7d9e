/**
 * Decides a queue's `copies`. If each start took it from the environment, a missing variable or a short-lived script
 * would turn off replication. So it is stored with the voters.
 */
import { isBinding, type Membership, type VoterList } from "../consensus/voter-list.ts";
import type { ReplicaTraits } from "../group/members.ts";

/** The `copies` that one reachable replica asks for. */
export type Wish = Pick<ReplicaTraits, "kind" | "standing" | "asksForCopies"> & {
  readonly copyId: string | undefined;
  readonly wantedCopies: number;
};

const isLent = ({ kind, standing }: Wish): boolean => kind === "directory" && standing !== "opened";

/** Who has chosen the `copies` in force. It matters only for `copies: 1`, which a default of 2 would otherwise override. */
export function chooserOf(stored: Membership, copies: number, wishes: readonly Wish[]): Membership["chosenBy"] {
  const own = wishes.filter((wish) => !isLent(wish));
  if (copies === stored.copies && (stored.chosenBy === "operator" || own.length === 0)) return stored.chosenBy;
  return copies === 1 && own.some(({ asksForCopies }) => asksForCopies) ? "application" : undefined;
}

/** The highest `copies` that the voters' processes have passed, if each of them has passed one. */
export function agreedCopies({ voters }: Membership, wishes: readonly Wish[]): number | undefined {
  const asked = voters.map(({ id }) => wishes.find(({ copyId }) => copyId === id));
  if (!asked.every((wish) => wish?.asksForCopies)) return undefined;
  return Math.max(0, ...asked.map((wish) => wish!.wantedCopies));
}

/**
 * The `copies` in force. Any directory can raise it, and only all voters together can lower it. Under an open list,
 * a leader that has too few replicas for that number continues with the value from its own options.
 *
 * @param wishes - one for each replica, beginning with the leader
 */
export function copiesInForce(stored: VoterList, wishes: readonly Wish[]): number {
  // A directory that stores the queue only for another application must not override that application's choice with its
  // own default while the application restarts.
  const wantedBy = (wish: Wish): number =>
    stored.chosenBy === "application" && isLent(wish) ? stored.copies : wish.wantedCopies;
  const own = wantedBy(wishes[0]!);
  const ofDirectories = wishes.filter(({ kind }) => kind === "directory").map(wantedBy);
  const copies = Math.max(agreedCopies(stored, wishes) ?? stored.copies, own, ...ofDirectories);
  if (isBinding(stored) || wishes.length >= copies) return copies;
  return stored.chosenBy === "operator" ? stored.copies : own;
}
