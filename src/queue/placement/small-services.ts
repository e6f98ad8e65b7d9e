/**
 * The voters of a named service that has fewer than three directories, in a network where other services have more.
 *
 * The other directories keep copies of its queues. Under an open list, each side of a partition could therefore confirm
 * calls. But if they held a majority, the queue would need disks that may be replaced while it is down. So its list is
 * *provisional*: binding, with a majority that the service's own directories always make by themselves.
 */
import { isProvisional, markOf, type Voter } from "../consensus/voter-list.js";
import { has, type Seating, stays } from "./nominees.js";
import { bestOf, wantedVoters } from "./voter-plan.js";

/**
 * The voters that a provisional list should have: the service's running directories, and a lent one that breaks a tie.
 * Without that one, a crash of one of two machines would stop the queue, although it has its copies.
 * A voter that has gone gives up its seat, because the others would otherwise depend on the lent one.
 */
export function provisionalVoters(seating: Seating): Voter[] {
  const staying = wantedVoters({ ...seating, nominees: seating.nominees.filter(stays) });
  const own = staying.some((voter) => has(seating.list.voters, voter)) ? staying : wantedVoters(seating);
  const lenders = seating.lenders.filter(stays);
  const mayTie = own.length > 0 && own.length % 2 === 0;
  return mayTie && lenders.length > 0 ? [...own, bestOf(lenders, seating, own).voter] : own;
}

/**
 * Whether the service's directories may continue without a majority of a provisional list, as they could in a network of
 * their own. Otherwise machines that are replaced after they have stopped would strand the queue.
 *
 * The directory that lost its seat last can't do that alone, because it may only be cut off from a voter that still
 * runs. That doubt ends once all voters have drained, so a service can return to its previous disk.
 */
export function mayRecover({ list, nominees }: Seating): boolean {
  const own = nominees.filter((one) => one.isAvailable && one.isOwn && one.voter.kind !== "temporary");
  const isEnough = own.length >= Math.min(list.copies, list.voters.length);
  const barred = list.voters.every(({ isExcused }) => isExcused) ? undefined : markOf(list)?.unseated;
  return isProvisional(list) && isEnough && own.some(({ voter }) => voter.id !== barred);
}
