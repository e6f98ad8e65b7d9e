/** Tracks which of this peer's writes have reached another peer. */

import type { LocalLoad } from "../timing/local-load.js";
import type { Timer } from "../timing/timers.js";
import { longAgo } from "../timing/timers.js";
import type { StoredEntry } from "./entry.js";
import type { ReplicationStream } from "./replication-stream.js";

/** How a flush ends. `alone`: there was no other peer. `timeout`: there was one, but none has confirmed the writes. */
export type FlushOutcome = "confirmed" | "alone" | "timeout";

/** A flush fails when no neighbor has confirmed anything for this long. */
export const flushTimeoutMs = 5_000;

/** What flushes need of the rest of the peer. */
export interface FlushSources {
  /** Runs {@link Flushes.timeout}. */
  readonly timer: Timer;
  readonly load: LocalLoad;
  feeds(): Iterable<ReplicationStream>;
  /** Whether a neighbor stays, and so keeps what it confirms. An observer may leave at any moment. */
  keeps(feed: ReplicationStream): boolean;
  /** Whether another peer is there to keep the writes. Undefined while this peer is still looking for one. */
  hasKeeper(): boolean | undefined;
}

interface Flush {
  /** For each stream, the position that completes the flush. */
  readonly positions: Map<ReplicationStream, number>;
  readonly end: (outcome: FlushOutcome) => void;
  readonly since: number;
  readonly hadKeeper: boolean;
}

/**
 * Tracks unconfirmed writes, and the flushes that wait for them. Each flush ends once, with a {@link FlushOutcome}. One
 * neighbor's ack is enough, unless that neighbor is an observer.
 *
 * Specification: docs/internals/protocol/maps.md, "Flow control".
 */
export class Flushes {
  /** This peer's writes that no other peer has confirmed. */
  readonly unconfirmed = new Set<StoredEntry>();
  readonly #sources: FlushSources;
  /** The oldest comes first. */
  readonly #open = new Set<Flush>();
  #progressAt = longAgo;

  constructor(sources: FlushSources) {
    this.#sources = sources;
  }

  /** Calls `end` when all writes so far are confirmed, or will not be. It may be called before this returns. */
  begin(now: number, end: Flush["end"]): void {
    const hasKeeper = this.#sources.hasKeeper();
    if (this.unconfirmed.size === 0) end("confirmed");
    else if (hasKeeper === false) end("alone");
    else {
      const positions = new Map(Array.from(this.#sources.feeds(), (feed) => [feed, feed.writtenPosition]));
      this.#open.add({ positions, end, since: now, hadKeeper: hasKeeper === true });
      for (const feed of positions.keys()) feed.send(now);
      this.#sources.timer.setBy(now + flushTimeoutMs);
    }
  }

  /** Makes the open flushes wait for all writes that are now queued on this stream. */
  extend(feed: ReplicationStream): void {
    for (const { positions } of this.#open) positions.set(feed, feed.writtenPosition);
  }

  acked(now: number, feed: ReplicationStream, nonce: number): void {
    const writes = feed.acked(now, nonce);
    if (!this.#sources.keeps(feed)) return;
    this.#progressAt = Math.max(this.#progressAt, feed.confirmedAt);
    for (const [held, entry] of writes) if (held.entry === entry) this.unconfirmed.delete(held);
    for (const flush of this.#open) {
      if (flush.positions.get(feed)! > feed.confirmedPosition) break;
      this.#end(flush, "confirmed");
    }
  }

  /** The search for other peers has found none. */
  alone(): void {
    for (const flush of this.#open) if (!flush.hadKeeper) this.#end(flush, "alone");
  }

  /** The last other member has ended, so no confirmation will come. */
  lastPeerEnded(): void {
    this.alone();
    for (const flush of this.#open) this.#end(flush, this.unconfirmed.size === 0 ? "confirmed" : "timeout");
  }

  timeout(now: number): void {
    for (const flush of this.#open) {
      const deadline = this.#sources.load.afterTurns(Math.max(flush.since, this.#progressAt), flushTimeoutMs);
      if (deadline > now) this.#sources.timer.setBy(deadline);
      else this.#end(flush, this.unconfirmed.size === 0 ? "confirmed" : "timeout");
    }
  }

  #end(flush: Flush, outcome: FlushOutcome): void {
    this.#open.delete(flush);
    if (this.#open.size === 0) this.#sources.timer.clear();
    flush.end(outcome);
  }
}
