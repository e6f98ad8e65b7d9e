/** Tracks which of this peer's writes have reached another peer. */

import type { LocalLoad } from "../timing/local-load.ts";
import type { Timer } from "../timing/timers.ts";
import { longAgo } from "../timing/timers.ts";
import type { StoredEntry } from "./entry.ts";
import type { ReplicationStream } from "./replication-stream.ts";

/** How a flush ends. `alone`: there is no other peer. `timeout`: there was one, but none has confirmed the writes. */
export type FlushOutcome = "confirmed" | "alone" | "timeout";

/** A flush fails when no neighbor has confirmed anything for this long. */
export const flushTimeoutMs = 5_000;

/** What flushes need of the rest of the peer. */
export interface FlushSources {
  /** Runs {@link Flushes.timeout}. */
  readonly timer: Timer;
  readonly load: LocalLoad;
  streams(): Iterable<ReplicationStream>;
  /** Whether this neighbor's ack counts as confirmation. An observer's does not, as it may leave at any moment. */
  keeps(stream: ReplicationStream): boolean;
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
  readonly #unconfirmed = new Set<StoredEntry>();
  /** This peer's writes that no other peer has confirmed. */
  readonly unconfirmed: ReadonlySet<StoredEntry> = this.#unconfirmed;
  readonly #sources: FlushSources;
  /** The open flushes, oldest first. */
  readonly #open = new Set<Flush>();
  #progressAt = longAgo;

  constructor(sources: FlushSources) {
    this.#sources = sources;
  }

  /** Records a write of this peer. */
  track(stored: StoredEntry): void {
    this.#unconfirmed.add(stored);
  }

  /** Forgets a write that was replaced or removed. */
  untrack(stored: StoredEntry): void {
    this.#unconfirmed.delete(stored);
  }

  /** Calls `end` once all writes so far are confirmed or the flush has failed, possibly before this method returns. */
  begin(now: number, end: Flush["end"]): void {
    const hasKeeper = this.#sources.hasKeeper();
    // A confirmation counts for nothing once the peer that gave it has ended.
    if (hasKeeper === false) end("alone");
    else if (this.#unconfirmed.size === 0) end("confirmed");
    else {
      const positions = new Map(Array.from(this.#sources.streams(), (stream) => [stream, stream.writtenPosition]));
      this.#open.add({ positions, end, since: now, hadKeeper: hasKeeper === true });
      for (const stream of positions.keys()) stream.send(now);
      this.#sources.timer.setBy(now + flushTimeoutMs);
    }
  }

  /** Makes the open flushes wait for all writes that are now queued on this stream. */
  extend(stream: ReplicationStream): void {
    for (const { positions } of this.#open) positions.set(stream, stream.writtenPosition);
  }

  onAck(now: number, stream: ReplicationStream, nonce: number): void {
    const writes = stream.onAck(now, nonce);
    if (!this.#sources.keeps(stream)) return;
    this.#progressAt = Math.max(this.#progressAt, stream.confirmedAt);
    for (const [stored, entry] of writes) if (stored.entry === entry) this.#unconfirmed.delete(stored);
    for (const flush of this.#open) {
      if (flush.positions.get(stream)! > stream.confirmedPosition) break;
      this.#end(flush, "confirmed");
    }
  }

  /** The search for other peers has found none. */
  onAlone(): void {
    for (const flush of this.#open) if (!flush.hadKeeper) this.#end(flush, "alone");
  }

  /** The last other member has ended, so no confirmation will come. */
  onLastPeerEnded(): void {
    this.onAlone();
    for (const flush of this.#open) this.#end(flush, this.#unconfirmed.size === 0 ? "confirmed" : "timeout");
  }

  timeout(now: number): void {
    for (const flush of this.#open) {
      const deadline = this.#sources.load.afterTurns(Math.max(flush.since, this.#progressAt), flushTimeoutMs);
      if (deadline > now) this.#sources.timer.setBy(deadline);
      else this.#end(flush, this.#unconfirmed.size === 0 ? "confirmed" : "timeout");
    }
  }

  #end(flush: Flush, outcome: FlushOutcome): void {
    this.#open.delete(flush);
    if (this.#open.size === 0) this.#sources.timer.clear();
    flush.end(outcome);
  }
}
