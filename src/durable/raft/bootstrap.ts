/** The stored states with which a replica can begin: the first of a new group, an empty one, and a recovered one. */
import type { Base, RaftStorage, ReplicaId } from "./types.ts";

/** The base of a replica that has nothing. It knows no members, never campaigns, and waits for a leader's snapshot. */
export const emptyBase: Base = { index: 0, term: 0, members: { voters: [], learners: [] } };

/**
 * The base of a new group's first voter, whose state counts as having applied it. Its index is 1, so that no log
 * reaches back to an empty replica. Every other replica therefore begins with a snapshot, and learns the members from
 * that.
 */
export function firstBase(voter: ReplicaId): Base {
  return { index: 1, term: 0, members: { voters: [voter], learners: [] } };
}

/**
 * Makes a stopped replica the only voter, in a new term. All entries of its log will be committed, and any that only
 * other replicas have are lost. The host syncs the storage, and starts a new Raft on it.
 *
 * This begins another history, whose terms and indexes have nothing to do with those of the old one. So the host must
 * never again pass a message between the two, and the other replicas can join only as empty ones under new IDs.
 */
export function recoverAsOnlyVoter(storage: RaftStorage, self: ReplicaId): void {
  if (storage.lastIndex === 0) throw new RangeError("an empty replica has nothing to recover from");
  const term = storage.term + 1;
  storage.saveVote(term, self);
  storage.append(storage.lastIndex, [{ term, members: { voters: [self], learners: [] } }]);
}
