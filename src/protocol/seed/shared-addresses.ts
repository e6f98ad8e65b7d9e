/**
 * Recognizes live peers that register the same address, as Docker's containers do without `advertise`. The registry
 * keeps one id per address, so such peers never hear of each other, and only the seed can say why.
 *
 * A new id at an address proves nothing, because that is also what a restart or a reused IP looks like. But those
 * replace a process for good, while live processes take turns.
 *
 * Specification: docs/internals/protocol/directory.md, "Duplicate addresses".
 */

import { lruSet } from "../core/collections/lru.ts";
import { describeDuplicates } from "../core/directory/duplicate-addresses.ts";
import type { Address } from "../core/model/address.ts";
import type { Contact, PeerId } from "../core/model/identity.ts";

/** Live peers register the same address, `peer`. */
export interface SharedAddressEvent {
  readonly type: "duplicate-address";
  /** The address that several peers advertise. */
  readonly peer: Address;
  /** The ids of these peers. */
  readonly ids: readonly PeerId[];
  /** What is wrong and what to do, in words. */
  readonly message: string;
}

/** One process that registers a contested address. */
interface Claim {
  readonly epoch: number;
  readonly since: number;
  registeredAt: number;
  isDialable: boolean;
  isReported: boolean;
}

interface Contest {
  readonly claims: Map<PeerId, Claim>;
  reportedAt: number;
}

/**
 * Two processes must still take turns this long after both have appeared. The last registration of a dead process may
 * arrive late, and a new peer needs time to find out that it is behind NAT.
 */
const overlapMs = 10_000;
/** The shortest time between two reports about one address, because a whole fleet may register it. */
const reportGapMs = 60_000;
const contestsMax = 1_000;
/** Limit for the claims of one address. Further ones are ignored, so that the known ones can complete their turns. */
const claimsMax = 64;

/** Watches the addresses whose id has changed. It has no timer of its own. */
export class SharedAddresses {
  readonly #leaseMs: number;
  readonly #report: (event: SharedAddressEvent) => void;
  readonly #contests = new Map<Address, Contest>();

  /** @param leaseMs - how long a claim lasts without another registration */
  constructor(leaseMs: number, report: (event: SharedAddressEvent) => void) {
    this.#leaseMs = leaseMs;
    this.#report = report;
  }

  /** Another id has taken over this address. */
  onReplaced(address: Address): void {
    const contest = this.#contests.get(address) ?? { claims: new Map(), reportedAt: Number.NEGATIVE_INFINITY };
    lruSet(this.#contests, address, contest, contestsMax);
  }

  /** Notes a registration. @returns the other live peers that it proves to be at this address */
  onRegistered(now: number, { id, address }: Contact, epoch: number, isDialable: boolean): PeerId[] {
    const contest = this.#contests.get(address);
    if (contest === undefined) return [];
    const { claims } = contest;
    for (const [other, claim] of claims) if (now - claim.registeredAt > this.#leaseMs) claims.delete(other);
    const own = claims.get(id);
    if (own?.epoch !== epoch) {
      if (own !== undefined || claims.size < claimsMax)
        claims.set(id, { epoch, since: now, registeredAt: now, isDialable, isReported: false });
      return [];
    }
    own.isDialable = isDialable;
    const rivals = [...claims].filter(([, other]) => hasTakenTurn(other, own)).map(([other]) => other);
    own.registeredAt = now;
    if (rivals.length > 0) this.#reportIfNew(now, address, contest, [id, ...rivals].sort());
    return rivals;
  }

  #reportIfNew(now: number, address: Address, contest: Contest, ids: readonly PeerId[]): void {
    const named = ids.map((id) => contest.claims.get(id)!);
    if (now - contest.reportedAt < reportGapMs || named.every(({ isReported }) => isReported)) return;
    contest.reportedAt = now;
    for (const claim of named) claim.isReported = true;
    const message = describeDuplicates(address, ids, "they can't find each other");
    this.#report({ type: "duplicate-address", peer: address, ids, message });
  }
}

/**
 * Whether `other` has registered both before and after the previous registration of `own`. Peers behind NAT don't
 * count: they may have the same private address, and are reached through relays.
 */
function hasTakenTurn(other: Claim, own: Claim): boolean {
  const isAlternating = other.since <= own.registeredAt && own.registeredAt < other.registeredAt;
  const isLasting = other.registeredAt >= Math.max(other.since, own.since) + overlapMs;
  return isAlternating && isLasting && other.isDialable && own.isDialable;
}
