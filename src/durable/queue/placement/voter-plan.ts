/** Chooses the voters that a queue should have. `voter-changes.ts` finds the way there. */
import { type Address, splitAddress } from "../../../protocol/core/model/address.ts";
import { isBinding, type Voter } from "../consensus/voter-list.ts";
import { has, isDirectory, type Nominee, type Seating, seatedIn, stays } from "./nominees.ts";

/** Negative if the first nominee is the better voter, and 0 if the rule does not tell them apart. */
type Rule = (one: Nominee, other: Nominee) => number;

const hostOf = ({ address }: Voter): string => splitAddress(address as Address).ip;

function prefer(passes: (one: Nominee) => boolean): Rule {
  return (one, other) => Number(passes(other)) - Number(passes(one));
}

/** Equal ages are ordered by address, so that all queues choose the same directories. */
function preferOlder({ createdAt: a, voter }: Nominee, { createdAt: b, voter: { address } }: Nominee): number {
  if (a === undefined || b === undefined) return 0;
  return a - b || Number(voter.address > address) - Number(voter.address < address);
}

/**
 * Prefers the zone with the fewest seats. A nominee that names no zone may or may not share one with a voter, so it
 * comes after a zone without a seat, and before a zone that has one.
 */
function preferEmptierZone(nominees: readonly Nominee[], chosen: readonly Voter[]): Rule {
  const zones = nominees.filter(({ voter }) => has(chosen, voter)).map(({ zone }) => zone);
  const seatsIn = ({ zone }: Nominee): number =>
    zone === undefined ? 0.5 : zones.filter((one) => one === zone).length;
  return (one, other) => seatsIn(one) - seatsIn(other);
}

/** The rules for the next seat. The first one that tells two nominees apart decides. */
function rulesFor({ list, nominees }: Seating, chosen: readonly Voter[]): Rule[] {
  const needsDirectories = isBinding(list) || nominees.some((one) => one.isAvailable && one.isOwn && isDirectory(one));
  return [
    // Dedicated replicas have been given disks for this queue, whereas an application's directory may end with its pod.
    prefer((one) => stays(one) && one.isDedicated),
    // A directory comes back with its jobs. But a queue that has none of its own must not come to depend on others.
    prefer((one) => stays(one) && isDirectory(one) && needsDirectories),
    // A directory that offers its seat may yet keep running, unlike one that drains.
    prefer((one) => one.isAvailable && isDirectory(one) && needsDirectories),
    prefer((one) => one.isAvailable),
    prefer((one) => !isDirectory(one)),
    // A voter that is leaving still helps to confirm the changes, unlike an absent one.
    prefer((one) => one.isAvailable || one.isFilled),
    prefer(stays),
    // A directory that has given up its seat may be stopped at any moment, so those that leave don't swap seats.
    prefer((one) => stays(one) || has(seatedIn(list), one.voter)),
    // Replicas in one zone fail together, and so do those on one host.
    preferEmptierZone(nominees, chosen),
    prefer((one) => !chosen.some((voter) => hostOf(voter) === hostOf(one.voter))),
    // The queue needs its majority to restart, so its application takes the seats back from those that stood in for it.
    prefer((one) => isDirectory(one) && one.isOwn),
    // A directory that has lasted long is the most likely to last.
    preferOlder,
    // The remaining rules save messages, and changes of the list.
    prefer((one) => one.isLeader),
    prefer((one) => has(list.voters, one.voter)),
    prefer((one) => one.isOwn),
  ];
}

/** The nominee that gets the next seat, after those that are chosen. */
export function bestOf(pool: readonly Nominee[], seating: Seating, chosen: readonly Voter[]): Nominee {
  const rules = rulesFor(seating, chosen);
  const compare: Rule = (one, other) => rules.reduce((order, rule) => order || rule(one, other), 0);
  return pool.reduce((one, other) => (compare(other, one) < 0 ? other : one));
}

/**
 * Whether a replica can take a seat. A binding list waits for its voters, and a copy in memory never returns.
 */
function canTakeSeat(one: Nominee, { list }: Seating): boolean {
  return one.isAvailable && (isDirectory(one) || !isBinding(list));
}

/**
 * The voters that a queue should have: up to 2 × `copies` − 1. A voter that is absent or leaving gives its seat to an
 * available replica, and keeps it if there is none.
 */
export function wantedVoters(seating: Seating): Voter[] {
  const { list, nominees, copies } = seating;
  if (copies === 1) return nominees.filter(({ isLeader }) => isLeader).map(({ voter }) => voter);
  const current = seatedIn(list);
  const available = nominees.filter((one) => canTakeSeat(one, seating));
  const seated = nominees.filter(({ voter }) => has(current, voter) && voter.kind !== "temporary");
  const pool = [...new Set([...available, ...seated])];
  // A replacement that is half done has one voter too many.
  const isHalfDone = isBinding(list) && current.length > 2 && current.length % 2 === 0;
  // A replica that offers its seat may have exited unnoticed. A further seat for it would only raise the majority.
  const growsTo = (isBinding(list) ? available.filter(stays) : available).length;
  const size = Math.min(2 * copies - 1, pool.length, Math.max(growsTo, current.length - Number(isHalfDone)));
  const wanted: Voter[] = [];
  while (wanted.length < size) {
    const best = bestOf(pool, seating, wanted);
    pool.splice(pool.indexOf(best), 1);
    wanted.push(best.voter);
  }
  return wanted;
}
