/**
 * Whether this peer's own network works.
 *
 * A peer that hears from no other peer may be cut off, or may be the last one alive. Only a seed can tell the two apart.
 * Its answer has to be as recent as a neighbor's would be, because the network can fail at any moment, and leases are
 * renewed far too seldom for that. So the seeds are probed for as long as all peers are silent.
 */

import type { Keepalive } from "../links/keepalive.js";
import { longAgo } from "../timing/timers.js";

/** A peer that receives nothing for this long is cut off: normally something arrives every second. */
const unheardMs = 5_000;
/** This leaves the other half of that time for the answer of a seed. */
const seedProbeIntervalMs = unheardMs / 2;

/** What one peer knows about its own network. */
export class Connectivity {
  readonly #keepalive: Pick<Keepalive, "lastHeardAt">;
  #seedsProbedAt = longAgo;
  #seedAnsweredAt = longAgo;
  #unansweredSince: number | undefined;
  /** When the answer of a seed last ended a time of being cut off. */
  #restoredAt = longAgo;

  constructor(keepalive: Pick<Keepalive, "lastHeardAt">) {
    this.#keepalive = keepalive;
  }

  /** Since when no peer has been heard although the network works. Meaningless while {@link isCutOff}. */
  get silentSince(): number {
    return Math.max(this.#keepalive.lastHeardAt, this.#restoredAt);
  }

  /** When the seeds are probed next, unless a peer is heard before. */
  get seedProbeAt(): number {
    return Math.max(this.#keepalive.lastHeardAt, this.#seedsProbedAt) + seedProbeIntervalMs;
  }

  /** Whether no peer has been heard since the seeds were last probed. */
  get isProbingSeeds(): boolean {
    return this.#seedsProbedAt > this.#keepalive.lastHeardAt;
  }

  /** Whether no peer has been heard for much longer than usual. */
  arePeersSilent(now: number): boolean {
    return now - this.#keepalive.lastHeardAt >= unheardMs;
  }

  /** Whether no seed has been heard either. */
  isCutOff(now: number): boolean {
    return this.arePeersSilent(now) && now - this.#seedAnsweredAt >= unheardMs;
  }

  seedsProbed(now: number): void {
    this.#seedsProbedAt = now;
  }

  /** The seeds have really been asked, which waits until all neighbors are doubted. */
  seedsAsked(now: number): void {
    this.#unansweredSince ??= now;
  }

  seedAnswered(now: number): void {
    // A busy or distant peer doubts its neighbors late. A prompt answer to its first question shows no outage.
    const isPrompt = this.#unansweredSince !== undefined && now - this.#unansweredSince < seedProbeIntervalMs;
    if (this.isCutOff(now) && !isPrompt) this.#restoredAt = now;
    this.#seedAnsweredAt = now;
    this.#unansweredSince = undefined;
  }
}
