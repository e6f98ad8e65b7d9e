/**
 * How a leader knows that it still leads. It can't tell by itself: it may have been frozen or cut off for a minute.
 *
 * A follower that takes a request has not voted for a later leader, and any later one needs its vote or that of another
 * follower of the same quorum. So `copies` − 1 replies show that the leader still led when it sent the requests. They
 * also grant it a *lease*, which the next leader waits for. That saves a round trip for each read and start.
 */
import type { Group } from "../group/group.js";

/**
 * The length of a lease. A failover may have to wait this long. A leader whose round trips take longer needs a round
 * trip for each read and start.
 */
export const leaseMs = 250;

/** The last request that a follower has taken. */
export interface Grant {
  /** When the request was sent, by `schedule.now`, which also counts the time in which a machine sleeps. */
  readonly sentAt: number;
  /** {@link Lease.round} at that time. */
  readonly round: number;
}

/** What a lease needs of its term. */
interface Holder {
  readonly group: Group;
  readonly settings: { readonly copies: number };
  changed(): void;
}

/**
 * Tells from the followers' grants whether the leader still leads. Nothing renews the lease while the queue is idle.
 */
export class Lease {
  readonly #term: Holder;
  readonly #followers: () => readonly { readonly grant: Grant }[];
  #round = 0;

  constructor(term: Holder, followers: () => readonly { readonly grant: Grant }[]) {
    this.#term = term;
    this.#followers = followers;
  }

  /** Counts the checks that had to ask. A follower whose last grant has a lower round must be called. */
  get round(): number {
    return this.#round;
  }

  get isHeld(): boolean {
    if (this.#term.settings.copies === 1) return true;
    const { now } = this.#term.group.schedule;
    return this.#hasQuorum(({ sentAt }) => now < sentAt + leaseMs);
  }

  /**
   * A predicate: whether the leader is known to have led at the time of this call or later. Without a lease, this asks
   * the followers.
   */
  check(): () => boolean {
    if (this.isHeld) return () => true;
    const round = ++this.#round;
    this.#term.changed();
    return () => this.#hasQuorum((grant) => grant.round >= round);
  }

  #hasQuorum(counts: (grant: Grant) => boolean): boolean {
    let count = 0;
    for (const { grant } of this.#followers()) if (counts(grant)) count++;
    return count >= this.#term.settings.copies - 1;
  }
}
