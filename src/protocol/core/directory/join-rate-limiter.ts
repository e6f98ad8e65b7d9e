/**
 * Limits how many unknown peers each neighbor may add to the member list.
 *
 * An invented peer looks like a real one until it is dialed. It costs memory at all peers, and dials to an address that
 * the attacker chose. Honest neighbors seldom report many new peers, with two exceptions:
 * - Very many peers join at once. Each of five neighbors then is the first to report a few hundred. The burst allows
 *   for them.
 * - This peer itself is new. Until it has joined, any neighbor may report all peers of the network, because the join
 *   would otherwise end with an incomplete list. Afterwards only one may.
 *
 * A refused peer is not lost: anti-entropy brings it again.
 *
 * This only bounds the rate: of thousands of identities that an attacker invents, hundreds still enter the member list.
 */

import type { Neighbor } from "../model/identity.ts";
import { TokenBucket } from "../timing/rate-limits.ts";
import { longAgo } from "../timing/timers.ts";

/** The average number of new peers that a neighbor may add per second. */
const perSecond = 20;
/** The number of new peers that a neighbor may add in one burst. */
const burst = 800;
/** A peer counts as new for this long after it last knew no other peer. */
const newMs = 10_000;

/**
 * Keeps one token bucket per neighbor for the peers that it adds to the member list.
 *
 * Specification: docs/internals/protocol/directory.md, "Records".
 */
export class JoinRateLimiter {
  readonly #budgets = new Map<Neighbor, TokenBucket>();
  /** Buckets of former neighbors. New neighbors inherit them, so an attacker gains nothing by connecting again. */
  readonly #freeBudgets: TokenBucket[] = [];
  #newUntil = longAgo;
  /** The neighbor that is exempt from the limit while this peer is new. It is the first neighbor to report a peer. */
  #guide: Neighbor | undefined;

  /**
   * Whether a neighbor may add one more peer.
   *
   * @param known - number of peers in the member list, this one included
   * @param isJoining - whether this peer is still fetching its first member list
   */
  take(now: number, neighbor: Neighbor, known: number, isJoining: boolean): boolean {
    if (known === 1) this.#newUntil = now + newMs;
    if (now < this.#newUntil) {
      this.#guide ??= neighbor;
      if (isJoining || this.#guide === neighbor) return true;
    }
    const budget = this.#budgets.getOrInsertComputed(
      neighbor,
      () => this.#freeBudgets.pop() ?? new TokenBucket(perSecond, burst),
    );
    return budget.take(now, 1);
  }

  neighborDown(neighbor: Neighbor): void {
    if (this.#guide === neighbor) this.#guide = undefined;
    const budget = this.#budgets.get(neighbor);
    if (budget !== undefined) this.#freeBudgets.push(budget);
    this.#budgets.delete(neighbor);
  }
}
