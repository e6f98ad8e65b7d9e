/** Defenses against false accusers, this peer included. */

import { lruSet } from "../collections/lru.ts";
import type { PeerId } from "../model/identity.ts";
import { backoffMs } from "../timing/backoff.ts";
import { longAgo } from "../timing/timers.ts";

/**
 * After a false accusation, this peer accuses no peer of silence for this long. The time doubles with each further
 * false accusation.
 */
const muteFirstMs = 2_000;
const muteMaxMs = 120_000;
/** A refutation makes other accusations less credible for this time. */
const memoryMs = 60_000;
/** After a peer reported as gone has refuted, the grace period for such reports grows by this factor. */
const goneFactor = 10;
/** The same factor for reports of silence. It is smaller, because their grace period is longer to begin with. */
const silentFactor = 4;
/** Accusations of silence lose credibility after this many peers have refuted them. A single peer may just be slow. */
const refutersMin = 3;
/** In large networks, the threshold is one refuting peer in this many. */
const refutersShare = 20;
const refutersMax = 64;

/**
 * Slows failure detection down after accusations have proved false.
 *
 * Without signatures, a malicious member can accuse in any peer's name. Even with them, it can invent accusers.
 * Refutations expose that: a process that is gone can't refute, and several silent peers seldom refute together. After
 * such refutations, all suspects get a longer grace period for a minute. If this peer was the false accuser, it also
 * stops reporting silence for a while.
 *
 * Specification: docs/internals/protocol/directory.md, "Suspicion timeout".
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

  /** Records that a peer that this one had accused of silence is alive. */
  onOwnAccusationRefuted(now: number): void {
    // Several mistakes at the same time have one cause, and count once.
    if (now < this.#mistakenAt + muteFirstMs) return;
    this.#mistakes = now - this.#mistakenAt > 3 * muteMaxMs ? 1 : this.#mistakes + 1;
    this.#mistakenAt = now;
  }

  /** A peer has refuted although enough peers accused it. `isGone`: they said that its process was gone. */
  onRefuted(now: number, id: PeerId, isGone: boolean): void {
    if (isGone) this.#goneRefutedAt = now;
    lruSet(this.#refuters, id, now, refutersMax);
  }

  /** The factor by which a suspect's grace period grows. `others`: the number of peers that can be accused. */
  factor(now: number, isGone: boolean, others: number): number {
    if (isGone) return now - this.#goneRefutedAt <= memoryMs ? goneFactor : 1;
    let refuters = 0;
    for (const at of this.#refuters.values()) if (now - at <= memoryMs) refuters++;
    return refuters >= Math.min(refutersMax, Math.max(refutersMin, others / refutersShare)) ? silentFactor : 1;
  }
}
