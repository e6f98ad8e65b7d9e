/**
 * A lazy or congested neighbor gets an announcement, and requests the batch a moment later. A burst can evict the batch
 * from the history before that, so it is kept here briefly. The buffer has its own limit, so it displaces no retained
 * messages of other publishers.
 */

import { Queue } from "../collections/queue.ts";
import { intersect, noRanges, SequenceRanges } from "../collections/ranges.ts";
import { type Batch, lastOfBatch } from "../model/batch.ts";
import type { Ranges } from "../model/message.ts";

/** How long a batch stays, capacity permitting. By default, a neighbor that is slower than this is disconnected. */
export const evictionGraceMs = 10_000;
/** The memory overhead of a batch, and of each message in it. */
const overheadBytes = 400;
const messageBytes = 2;

interface WithBatch {
  readonly batch: Batch;
}

interface Evicted {
  readonly epoch: object;
  readonly retained: WithBatch;
  readonly droppedAt: number;
}

interface OfEpoch<Retained> {
  readonly seqs: SequenceRanges;
  /** The evicted batches, keyed by the sequence number of their first message. */
  readonly batches: Map<number, Retained>;
  droppedAt: number;
}

/**
 * A FIFO of recently evicted batches, bounded by bytes and age. Epochs are keyed by the history's object for them.
 *
 * Specification: docs/internals/protocol/anti-entropy.md#retention
 */
export class EvictionBuffer<Retained extends WithBatch> {
  readonly #maxBytes: number;
  readonly #epochs = new Map<object, OfEpoch<Retained>>();
  readonly #queue = new Queue<Evicted>();
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** When to call {@link expire}. It is deliberately late, so that one wake-up removes many batches. */
  get dueAt(): number {
    return (this.#queue.first?.droppedAt ?? Number.POSITIVE_INFINITY) + 1.5 * evictionGraceMs;
  }

  add(now: number, epoch: object, retained: Retained): void {
    const { batch } = retained;
    batch.hold?.();
    const its = this.#epochs.getOrInsertComputed(epoch, () => ({
      seqs: new SequenceRanges(),
      batches: new Map(),
      droppedAt: now,
    }));
    its.seqs.add(batch.seq, lastOfBatch(batch));
    its.batches.set(batch.seq, retained);
    its.droppedAt = now;
    this.#queue.push({ epoch, retained, droppedAt: now });
    this.#bytes += bytesOf(retained);
    while (this.#bytes > this.#maxBytes) this.#dropOldest();
  }

  /** The sequence numbers to offer to a neighbor. There are none if its process started after the last eviction. */
  seqs(epoch: object, startedAt: number): Ranges {
    const its = this.#epochs.get(epoch);
    return its === undefined || its.droppedAt < startedAt ? noRanges : its.seqs.bounds;
  }

  /** The first buffered batch that starts at or after `seq`. */
  next(epoch: object, seq: number): Retained | undefined {
    const its = this.#epochs.get(epoch);
    if (its === undefined || seq > its.seqs.last) return undefined;
    return its.batches.get(intersect(its.seqs.bounds, [seq, its.seqs.last])[0]!);
  }

  expire(now: number): void {
    while (this.#queue.first !== undefined && this.#queue.first.droppedAt + evictionGraceMs <= now) this.#dropOldest();
  }

  #dropOldest(): void {
    const { epoch, retained } = this.#queue.shift()!;
    const { batch } = retained;
    this.#bytes -= bytesOf(retained);
    const { seqs, batches } = this.#epochs.get(epoch)!;
    seqs.remove(batch.seq, lastOfBatch(batch));
    batches.delete(batch.seq);
    if (batches.size === 0) this.#epochs.delete(epoch);
    batch.release?.();
  }
}

function bytesOf({ batch }: WithBatch): number {
  return batch.payloadBytes + messageBytes * batch.count + overheadBytes;
}
