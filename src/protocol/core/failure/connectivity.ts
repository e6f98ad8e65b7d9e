/**
 * Determines whether this peer's own network works.
 *
 * A peer that hears from no other peer may be cut off, or may be the last one alive. Only a seed can tell the two
 * apart. Its answer has to be as recent as a neighbor's would be, because the network can fail at any moment, and
 * leases are renewed far too seldom for that. So the seeds are probed for as long as all peers are silent.
 *
 * A seed on the same host also answers when that host is cut off, so this peer then takes itself for the last one.
 */

import type { Keepalive } from "../links/keepalive.ts";
import { longAgo } from "../timing/timers.ts";

/** A peer that receives nothing for this long counts as cut off: normally something arrives every second. */
const unheardMs = 5_000;
/** Seeds are probed after half of `unheardMs`, which leaves the other half for their reply. */
const seedProbeIntervalMs = unheardMs / 2;

/**
 * Tracks whether this peer hears other peers, hears only seeds, or is cut off. The state follows from the times of the
 * last replies, so it needs no timer.
 *
 * Specification: docs/internals/protocol/directory.md, "Suspicion timeout".
 */
export class Connectivity {
  readonly #keepalive: Pick<Keepalive, "lastHeardAt">;
  #seedsProbedAt = longAgo;
  #seedAnsweredAt = longAgo;
  #unansweredSince: number | undefined;
  /** When a seed's reply last ended an outage. */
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

  /** Whether neither a peer nor a seed has been heard recently. */
  isCutOff(now: number): boolean {
    return this.arePeersSilent(now) && now - this.#seedAnsweredAt >= unheardMs;
  }

  onSeedProbeDue(now: number): void {
    this.#seedsProbedAt = now;
  }

  /** Records that a due probe was sent. It is skipped while a neighbor still answers. */
  onSeedProbeSent(now: number): void {
    this.#unansweredSince ??= now;
  }

  onSeedAnswered(now: number): void {
    // A busy or distant peer probes the seeds late, and so may look cut off only because it had not asked. If its first
    // probe is answered promptly, there was no outage.
    const isPrompt = this.#unansweredSince !== undefined && now - this.#unansweredSince < seedProbeIntervalMs;
    if (this.isCutOff(now) && !isPrompt) this.#restoredAt = now;
    this.#seedAnsweredAt = now;
    this.#unansweredSince = undefined;
  }
}
