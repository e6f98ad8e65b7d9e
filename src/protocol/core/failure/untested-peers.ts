/** Tracks the peers that are new at their address. Such a peer may be behind a NAT, and not have found out yet. */

import { lruSet } from "../collections/lru.ts";
import type { PeerId } from "../model/identity.ts";
import { longAgo } from "../timing/timers.ts";

const rememberedMax = 4_096;

/** The peers that have not had time to test their address. */
export class UntestedPeers {
  /** When each peer's grace period for detecting a NAT ends. Oldest first. */
  readonly #times = new Map<PeerId, { readonly until: number; readonly unloadedUntil: number }>();
  readonly #failed = new Map<PeerId, true>();

  /** @param unloadedUntil - like `until`, without the allowance for load */
  add(id: PeerId, until: number, unloadedUntil: number = until): void {
    lruSet(this.#times, id, { until, unloadedUntil }, rememberedMax);
  }

  /** When a new peer's grace period for detecting a NAT ends. `longAgo` if it has none. */
  until(id: PeerId): number {
    return this.#times.get(id)?.until ?? longAgo;
  }

  /** Like {@link until}, without an allowance for load. */
  unloadedUntil(id: PeerId): number {
    return this.#times.get(id)?.unloadedUntil ?? longAgo;
  }

  /** Records that a peer asked this peer to test its address, and that the test dial went unanswered. */
  markFailed(id: PeerId): void {
    lruSet(this.#failed, id, true, rememberedMax);
  }

  /** A test has passed, or the peer's record has changed in a way that outdates the result. */
  clearFailure(id: PeerId): void {
    this.#failed.delete(id);
  }

  /** Whether dials to a peer went unanswered even while it was running. It may not have read that result yet. */
  hasFailed(id: PeerId): boolean {
    return this.#failed.has(id);
  }

  /** Frees the entries whose grace period had ended by this time. */
  expire(endedBy: number): void {
    for (const [id, { until }] of this.#times) {
      if (until > endedBy) break;
      this.#times.delete(id);
    }
  }
}
