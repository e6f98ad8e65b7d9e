/**
 * How a leader knows that it still leads. It can't tell by itself: it may have been frozen or cut off for a minute.
 *
 * A follower that accepts a request has not voted for a later leader, and a later leader needs the vote of at least one
 * member of each quorum. So the replies of a quorum show that the leader still led when it sent the requests. They also
 * grant it a *lease*: the next leader waits until that has expired. The lease saves a round trip for each read.
 */

/**
 * The length of a lease. A failover may have to wait this long. If a round trip takes longer, a lease expires before it
 * arrives, and each read needs its own round trip.
 */
export const leaseMs = 250;

/** The last request that a follower has accepted, which grants the leader a lease. */
export interface Grant {
  /** When the request was sent, by a clock that also counts the time in which a machine sleeps. */
  readonly sentAt: number;
  /** The value of `Consensus.round` when the request was sent. */
  readonly round: number;
}

/** A lease that has not expired. `holder` is empty if the lease may have been granted before a restart. */
export interface OpenLease {
  readonly holder: string;
  readonly leftMs: number;
}

/** The leases that one replica has granted. Its times are monotonic, because a step of the clock must not shorten one. */
export class GrantedLeases {
  readonly #grantedAt = new Map<string, number>();

  grant(holder: string, now: number): void {
    this.#grantedAt.set(holder, now);
  }

  open(now: number): OpenLease[] {
    for (const [holder, at] of this.#grantedAt) if (at + leaseMs <= now) this.#grantedAt.delete(holder);
    return Array.from(this.#grantedAt, ([holder, at]) => ({ holder, leftMs: Math.ceil(at + leaseMs - now) }));
  }
}
