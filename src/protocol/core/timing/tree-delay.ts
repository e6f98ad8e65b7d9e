/**
 * Measures how long batches queue along a tree, as LEDBAT does (RFC 6817): a batch's one-way delay minus the minimum
 * seen from the same origin. Both include the offset between the clocks, so it cancels out.
 *
 * Round trips to neighbors can't show this. A tree has many hops, and its longest queues are at other peers.
 */

import { lruSet } from "../collections/lru.ts";
import type { Batch } from "../model/batch.ts";
import type { PeerId } from "../model/identity.ts";

/** Weight of a new measurement, as in TCP's smoothed round trip (RFC 6298). */
const gain = 1 / 8;
/** A link with a longer queue would have been dropped, so a longer delay means that the origin's clock was set back. */
const queueMaxMs = 60_000;
/** A base delay rises at this rate, so that it follows a clock that was set, or a path that has become longer. */
const baseDrift = 1 / 32;
/** Limit for the origins whose base delay is remembered. */
const originsMax = 4_096;

/**
 * The queueing delay on the trees, as one peer sees it.
 *
 * Specification: docs/internals/protocol/timing.md, "Peer delays".
 */
export class TreeDelay {
  readonly #bases = new Map<PeerId, { baseMs: number; at: number }>();
  #smoothedMs = 0;
  #measuredAt = 0;

  /** A copy of a batch has come along a tree. */
  arrived(now: number, { origin, publishedAt }: Pick<Batch, "origin" | "publishedAt">): void {
    const oneWayMs = now - publishedAt;
    const base = this.#bases.get(origin);
    if (base === undefined) {
      lruSet(this.#bases, origin, { baseMs: oneWayMs, at: now }, originsMax);
      return;
    }
    const isClockSet = oneWayMs - base.baseMs > queueMaxMs;
    base.baseMs = isClockSet ? oneWayMs : Math.min(oneWayMs, base.baseMs + baseDrift * (now - base.at));
    base.at = now;
    const beforeMs = this.delayMs(now);
    this.#smoothedMs = beforeMs + gain * (oneWayMs - base.baseMs - beforeMs);
    this.#measuredAt = now;
  }

  /**
   * The smoothed delay in whole milliseconds, or 0 if nothing has arrived for so long that the queues must be empty.
   */
  delayMs(now: number): number {
    return now - this.#measuredAt > this.#smoothedMs + 1_000 ? 0 : Math.round(this.#smoothedMs);
  }
}
