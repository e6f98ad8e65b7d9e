/**
 * A peer fetches retained messages while it joins, before the application can subscribe. If its history overflows in
 * that time, the replay lacks messages that the core has received, and so never reports as lost.
 */

import { intersect, subtract, union } from "../../../protocol/core/collections/ranges.ts";
import { gapOf } from "../../../protocol/core/history/history.ts";
import { type Batch, type EpochId, lastOfBatch } from "../../../protocol/core/model/batch.ts";
import { epochKey, type Ranges } from "../../../protocol/core/model/message.ts";
import type { PeerEventMap } from "../events/peer-events.ts";

interface Sources {
  /** Events are held until the application has had the chance to subscribe. */
  readonly events: { readonly isHeld: boolean };
  emit(event: PeerEventMap["gap"]): void;
}

/** Remembers what is evicted while the peer starts, and reports it if the application then asks for a replay. */
export class EarlyEvictions {
  readonly #sources: Sources;
  readonly #unreported = new Map<string, EpochId & { readonly seqs: Ranges }>();

  constructor(sources: Sources) {
    this.#sources = sources;
  }

  /** A size limit has evicted this batch. */
  add(batch: Batch): void {
    if (!this.#sources.events.isHeld) return;
    const { origin, epoch, seq } = batch;
    const key = epochKey(batch);
    const seqs = union(this.#unreported.get(key)?.seqs ?? [], [seq, lastOfBatch(batch)]);
    this.#unreported.set(key, { origin, epoch, seqs });
  }

  /**
   * Emits a `gap` for the evicted messages that a new reader misses.
   *
   * @param passedUpTo - the last number of an epoch that the reader can get only by a replay
   */
  report(passedUpTo: (epoch: EpochId) => number): void {
    if (!this.#sources.events.isHeld) return;
    for (const [key, { origin, epoch, seqs }] of this.#unreported) {
      const lost = intersect(seqs, [0, passedUpTo({ origin, epoch })]);
      this.#unreported.set(key, { origin, epoch, seqs: subtract(seqs, lost) });
      for (let i = 0; i < lost.length; i += 2) {
        this.#sources.emit({ type: "gap", ...gapOf(origin, epoch, lost[i]!, lost[i + 1]!) });
      }
    }
  }
}
