/** Chooses the voters that a queue should have, and the next change toward that list. */
import { type Address, splitAddress } from "../../core/model/address.js";
import { isBinding, type Voter } from "../consensus/voter-list.js";

/** A reachable replica, as a candidate for the voter list. */
export interface Nominee {
  readonly voter: Voter;
  /** Whether it stays, and can store the queue. */
  readonly isAvailable: boolean;
  /** Whether it has a complete copy. */
  readonly isFilled: boolean;
  readonly isLeader: boolean;
  /** Whether its application has opened the queue, as opposed to lending it a copy. */
  readonly isOwn: boolean;
}

const hostOf = ({ address }: Voter): string => splitAddress(address as Address).ip;
const has = (voters: readonly Voter[], { id }: Voter): boolean => voters.some((voter) => voter.id === id);

/**
 * Lower is better. Directories come first, because only they make a list binding. But if a queue has no directory of its
 * own, those of other services must not take the seats of its replicas, or the queue would depend on them.
 */
function rankOf({ voter: { kind }, isAvailable }: Nominee, hasOwnDirectory: boolean): number {
  if (!isAvailable) return kind === "file" ? 2 : 5;
  if (kind === "directory") return hasOwnDirectory ? 0 : 4;
  return kind === "file" ? 1 : 3;
}

/**
 * The voters that a queue should have: up to 2 × `copies` − 1. A voter that is absent or draining gives its seat to an
 * available replica, and keeps it if there is none. In a binding list only a directory can take a seat, or a
 * short-lived replica in memory would make the list non-binding.
 *
 * @param nominees - in order of preference, with distinct IDs
 */
export function wantedVoters(current: readonly Voter[], nominees: readonly Nominee[], copies: number): Voter[] {
  const binds = isBinding({ voters: current });
  if (copies === 1) return nominees.filter(({ isLeader }) => isLeader).map(({ voter }) => voter);
  const available = nominees.filter(({ voter, isAvailable }) => isAvailable && (!binds || voter.kind === "directory"));
  const absent = { isAvailable: false, isFilled: false, isLeader: false, isOwn: false };
  const seated = current.map((voter) => nominees.find((one) => one.voter.id === voter.id) ?? { ...absent, voter });
  const pool = [...new Set([...available, ...seated.filter(({ voter }) => voter.kind !== "temporary")])];
  // A replacement that is half done has one voter too many.
  const kept = binds && current.length % 2 === 0 ? current.length - 1 : current.length;
  const size = Math.min(2 * copies - 1, pool.length, Math.max(available.length, kept));
  const hasOwnDirectory = binds || available.some(({ voter, isOwn }) => isOwn && voter.kind === "directory");
  const wanted: Voter[] = [];
  const costOf = (one: Nominee): number =>
    64 * rankOf(one, hasOwnDirectory) +
    32 * Number(!one.isAvailable && !one.isFilled) +
    16 * Number(wanted.some((voter) => hostOf(voter) === hostOf(one.voter))) +
    // A binding list needs its majority to restart, so a service takes its seats back from those that stood in for it.
    8 * Number(binds && !one.isOwn) +
    4 * Number(!one.isLeader) +
    2 * Number(!has(current, one.voter)) +
    Number(!one.isOwn);
  while (wanted.length < size) {
    const best = pool.reduce((one, other) => (costOf(other) < costOf(one) ? other : one));
    pool.splice(pool.indexOf(best), 1);
    wanted.push(best.voter);
  }
  return wanted;
}

/**
 * The next list on the way from a binding list to the wanted one. A replacement adds first, and then removes. A replica
 * is filled before it is added, because until then it would raise the majority without helping to reach it.
 *
 * @returns undefined while a replica is being filled
 */
export function nextVoters(
  current: readonly Voter[],
  wanted: readonly Voter[],
  nominees: readonly Nominee[],
): readonly Voter[] | undefined {
  const isFilled = ({ id }: Voter): boolean => nominees.some((one) => one.voter.id === id && one.isFilled);
  const surplus = current.filter((voter) => !has(wanted, voter));
  const lacking = wanted.filter((voter) => !has(current, voter));
  if (current.length > wanted.length) {
    const removed = surplus.find((voter) => !isFilled(voter)) ?? surplus[0];
    return current.filter((voter) => voter !== removed);
  }
  if (lacking.length === 0) return current.map(({ id }) => wanted.find((voter) => voter.id === id)!);
  const added = lacking.find(isFilled);
  return added && [...current, added];
}
