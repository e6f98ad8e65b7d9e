import type { ComponentSelf } from "../component.ts";
import type { History } from "../history/history.ts";
import { type Batch, type Content, type EpochId, lastOfBatch, NewBatch, unretainedSeqMin } from "../model/batch.ts";

/** The most sequence numbers skipped for one forged batch, so that a huge number cannot exhaust them all. */
export const skippedMax = 1_000;

/**
 * Numbers this process's messages, and detects batches forged in its name, which is possible without signatures.
 *
 * Retained and unretained messages have separate counters. Both only increase, so no number is used twice.
 *
 * Specification: docs/internals/protocol/broadcast.md#batch-format
 */
export class OwnEpoch {
  readonly #self: ComponentSelf;
  readonly #history: History;
  #seq = 0;
  #unretainedSeq = unretainedSeqMin;

  constructor(self: ComponentSelf, history: History) {
    this.#self = self;
    this.#history = history;
  }

  /** Whether {@link next} copies the payloads, by encoding them. Otherwise the batch refers to them. */
  get copiesPayloads(): boolean {
    return this.#self.signatures.seal !== undefined;
  }

  next(publishedAt: number, contents: readonly Content[], isRetained = true): Batch {
    const { epoch, contact, signatures } = this.#self;
    const { id: origin, address } = contact;
    const seq = isRetained ? this.#seq + 1 : this.#unretainedSeq;
    const batch = new NewBatch({ origin, epoch, seq, publishedAt, address }, contents);
    if (isRetained) this.#seq += batch.count;
    else this.#unretainedSeq += batch.count;
    return isRetained ? signatures.sign(batch) : (signatures.seal?.(batch) ?? batch);
  }

  /** Whether this process published the message, as far as its id tells. */
  has({ origin, epoch }: EpochId): boolean {
    return epoch === this.#self.epoch && origin === this.#self.contact.id;
  }

  /**
   * Whether a batch falsely claims to be from this process. If so, this process skips the forged sequence numbers,
   * unless they are far ahead of its own.
   */
  isImpersonated(now: number, batch: Batch): boolean {
    if (!this.has(batch)) return false;
    const last = lastOfBatch(batch);
    if (last <= this.#seq) return false;
    if (last - this.#seq <= skippedMax) {
      this.#history.skip(now, batch.origin, batch.epoch, [this.#seq + 1, last]);
      this.#seq = last;
    }
    return true;
  }
}
