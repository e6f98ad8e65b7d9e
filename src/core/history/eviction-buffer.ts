/**
 * Batches that a full history has dropped, but that neighbors may still ask for.
 *
 * A neighbor with a congested link, or without a place on the tree, gets announcements, and asks a moment later. A
 * burst can push a batch out of the history before that. The reserve has its own limit, so a burst takes no room from
 * the messages of other publishers.
 */

import { Queue } from "../collections/queue.js";
import { intersect, noRanges, SequenceRanges } from "../collections/ranges.js";
import { type Batch, lastOfBatch } from "../model/batch.js";
import type { Ranges } from "../model/message.js";

/** A batch stays at least this long, if there is room. By default a slower neighbor loses its link. */
export const evictionGraceMs = 10_000;
/** Memory that a batch takes beside its payloads, and that each of its messages takes. */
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
  /** By the number of their first message. */
  readonly batches: Map<number, Retained>;
  droppedAt: number;
}

/** The reserve of one history. An epoch is named by the object that the history has for it. */
export class EvictionBuffer<Retained extends WithBatch> {
  readonly #maxBytes: number;
  readonly #epochs = new Map<object, OfEpoch<Retained>>();
  readonly #queue = new Queue<Evicted>();
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** When to call {@link expire}. Later than necessary, so that many batches go at once. */
  get dueAt(): number {
    return (this.#queue.first?.droppedAt ?? Number.POSITIVE_INFINITY) + 1.5 * evictionGraceMs;
  }

  add(now: number, epoch: object, retained: Retained): void {
    const { batch } = retained;
    batch.hold?.();
    const its = this.#epochs.get(epoch) ?? { seqs: new SequenceRanges(), batches: new Map(), droppedAt: now };
    this.#epochs.set(epoch, its);
    its.seqs.add(batch.seq, lastOfBatch(batch));
    its.batches.set(batch.seq, retained);
    its.droppedAt = now;
    this.#queue.push({ epoch, retained, droppedAt: now });
    this.#bytes += bytesOf(retained);
    while (this.#bytes > this.#maxBytes) this.#dropOldest();
  }

  /** The numbers for a neighbor that started at this time. One that started after the burst gets none. */
  seqs(epoch: object, startedAt: number): Ranges {
    const its = this.#epochs.get(epoch);
    return its === undefined || its.droppedAt < startedAt ? noRanges : its.seqs.bounds;
  }

  /** The batch that begins with the first reserved number from `seq` on. */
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
