/**
 * Direct fan-out is the cheapest way to deliver a message, but only once its connections exist. In a large network, a
 * peer that publishes now and then would spend more on handshakes than they ever save, and the network would end up with
 * a connection for every pair of peers. So such a peer uses a broadcast tree.
 *
 * No queue holds a batch that takes a tree, though. If that peer suddenly publishes more than the others retain, a paused
 * subscriber would lose messages. So a burst does not wait for connections to be opened gradually.
 */

import { Queue } from "../collections/queue.ts";
import type { HistoryConfig } from "../config.ts";
import type { Batch, MessageId } from "../model/batch.ts";
import { queuedBytesOf } from "../session/broadcast-receiver.ts";
import { TokenBucket } from "../timing/rate-limits.ts";
import { longAgo } from "../timing/timers.ts";

/**
 * How a peer publishes retained messages:
 * - `occasional`: it opens no connection, and uses a tree unless other traffic connects it to most peers.
 * - `steady`: it opens connections gradually, and uses those that it has.
 * - `burst`: it has just stopped being occasional. It dials all peers at once, and queues its batches for them.
 */
export type Pattern = "occasional" | "steady" | "burst";

/** A publisher is occasional while it stays within this rate of batches, after a first few. */
const occasional = { perSecond: 0.5, batches: 16 } as const;
/** How long a publisher stays steady after it last exceeded a limit. An unused connection is kept for as long. */
const steadyMs = 300_000;
/** How long gradual dials take to connect a steady publisher to 256 peers. After that, a burst needs no special route. */
const connectingMs = 60_000;
/** The *allowance* is the volume that a publisher may send at once without being in a burst: this share of retention. */
const retentionShare = 0.1;
/** Below this rate, retention outlasts the gradual dials, so a paused subscriber can still fetch what it has missed. */
const allowancesPerSecond = 1 / 8;
/** Limit for the allowance in bytes, because a burst begins by sending that much again to each peer. */
const allowanceMaxBytes = 262_144;
/** After this time, a tree has delivered a batch even if it had to be repaired. */
const deliveredMs = 10_000;

interface RecentBatch extends MessageId {
  readonly at: number;
  /** Its share of the allowance. */
  readonly volume: number;
}

/**
 * Classifies this peer's own publishing, from the batches that direct fan-out could carry.
 *
 * Specification: docs/internals/protocol/broadcast.md#occasional-publishers
 */
export class PublishPattern {
  readonly #allowance: { readonly messages: number; readonly bytes: number };
  readonly #batches = new TokenBucket(occasional.perSecond, occasional.batches);
  /** Counts in allowances. */
  readonly #volume = new TokenBucket(allowancesPerSecond, 1);
  /** The newest batches that have taken a tree, up to two allowances. */
  readonly #recent = new Queue<RecentBatch>();
  #recentVolume = 0;
  #steadyUntil = longAgo;
  /** When the gradual dials will have ended, counted from when the publisher last became steady. */
  #connectedAt = longAgo;
  #burstUntil = longAgo;

  constructor({ retainedMax, retainedPerOriginMax, retainedMaxBytes }: HistoryConfig) {
    this.#allowance = {
      messages: Math.max(1, retentionShare * Math.min(retainedMax, retainedPerOriginMax)),
      bytes: Math.max(1, Math.min(allowanceMaxBytes, retentionShare * retainedMaxBytes)),
    };
  }

  at(now: number): Pattern {
    if (now < this.#burstUntil) return "burst";
    return now < this.#steadyUntil ? "steady" : "occasional";
  }

  /** Counts a batch that is about to be sent. */
  add(now: number, batch: Batch): void {
    const volume = this.#volumeOf(batch);
    const isBulk = !this.#volume.take(now, Math.min(1, volume)) || volume > 1;
    if (!this.#batches.take(now, 1) || isBulk) {
      if (now >= this.#steadyUntil) this.#connectedAt = now + connectingMs;
      this.#steadyUntil = now + steadyMs;
    }
    if (isBulk) this.#burstUntil = this.#connectedAt;
  }

  /** Notes a batch that has taken a tree, for {@link takeRecent}. Only those before a burst are sent again. */
  remember(at: number, batch: Batch): void {
    if (at < this.#burstUntil) return;
    const { origin, epoch, seq } = batch;
    const volume = this.#volumeOf(batch);
    this.#recent.push({ origin, epoch, seq, at, volume });
    this.#recentVolume += volume;
    // The bucket admits one batch beyond the allowance.
    while (this.#recentVolume > 2) this.#recentVolume -= this.#recent.shift()!.volume;
  }

  /**
   * Returns the batches that preceded a burst, once, and oldest first. A peer that pauses on their tree holds them up,
   * and the burst would evict them from all histories meanwhile. So the publisher sends them directly as well.
   */
  takeRecent(now: number): MessageId[] {
    const recent: MessageId[] = [];
    while (this.#recent.size > 0) {
      const oldest = this.#recent.shift()!;
      if (now - oldest.at < deliveredMs) recent.push(oldest);
    }
    this.#recentVolume = 0;
    return recent;
  }

  #volumeOf(batch: Batch): number {
    return Math.max(batch.count / this.#allowance.messages, queuedBytesOf(batch) / this.#allowance.bytes);
  }
}
