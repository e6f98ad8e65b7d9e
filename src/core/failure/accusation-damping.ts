/** Defenses against false accusers, this peer included. */

import { lruSet } from "../collections/lru.js";
import type { PeerId } from "../model/identity.js";
import { backoffMs } from "../timing/backoff.js";
import { longAgo } from "../timing/timers.js";

/** How long this peer accuses nobody of silence after a wrong accusation. It doubles with each further one. */
const muteFirstMs = 2_000;
const muteMaxMs = 120_000;
/** A refutation makes other accusations less credible for this time. */
const memoryMs = 60_000;
/** The time to refute grows by this factor for a peer whose process is said to be gone. */
const goneFactor = 10;
/** The time to refute grows by this factor for a peer that is said to be silent. That time is longer from the start. */
const silentFactor = 4;
/** Accusations of silence lose credibility after this many peers have refuted them. A single peer may just be slow. */
const refutersMin = 3;
/** In large networks, one in this many peers must have refuted. */
const refutersShare = 20;
const refutersMax = 64;

/**
 * How credible accusations are at the moment.
 *
 * Without signatures, a liar can accuse in any peer's name. With signatures, it can still invent peers.
 * Refutations expose it. A process that is gone can't refute, and several silent peers seldom refute together. After
 * such refutations, a slow peer or a liar may sit between the accused and this peer. So the accused get more time for a
 * minute.
 */
export class AccusationDamping {
  #goneRefutedAt = longAgo;
  /** When each peer last refuted. */
  readonly #refuters = new Map<PeerId, number>();
  #mistakes = 0;
  #mistakenAt = longAgo;

  /** Whether this peer may accuse others of silence. */
  mayAccuse(now: number): boolean {
    return this.#mistakes === 0 || now >= this.#mistakenAt + backoffMs(this.#mistakes - 1, muteFirstMs, muteMaxMs);
  }

  /** A peer that this one had accused of silence is alive. */
  wasWrong(now: number): void {
    // Several mistakes at the same time have one cause, and count once.
    if (now < this.#mistakenAt + muteFirstMs) return;
    this.#mistakes = now - this.#mistakenAt > 3 * muteMaxMs ? 1 : this.#mistakes + 1;
    this.#mistakenAt = now;
  }

  /** A peer has refuted although enough observers accused it. `isGone`: they said that its process was gone. */
  refuted(now: number, id: PeerId, isGone: boolean): void {
    if (isGone) this.#goneRefutedAt = now;
    lruSet(this.#refuters, id, now, refutersMax);
  }

  /** The factor by which the time to refute grows. `others`: peers that can be accused. */
  factor(now: number, isGone: boolean, others: number): number {
    if (isGone) return now - this.#goneRefutedAt <= memoryMs ? goneFactor : 1;
    let refuters = 0;
    for (const at of this.#refuters.values()) if (now - at <= memoryMs) refuters++;
    return refuters >= Math.min(refutersMax, Math.max(refutersMin, others / refutersShare)) ? silentFactor : 1;
  }
}
