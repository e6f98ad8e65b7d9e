/** The batches that one reader has not confirmed: first those that were written, then those that wait. */
import type { Batch } from "../batch.js";
import type { Forward } from "../message.js";

/** A batch on its way to its readers. All their queues share it. */
export interface Parcel {
  /** Counts the parcels of this process. */
  readonly number: number;
  readonly batch: Batch;
  readonly isRetained: boolean;
  readonly publishedAt: number;
  readonly bytes: number;
  /** The sum over the processes that get it: see `Partners.audience`. */
  readonly audience: number;
  /** Set if some peers must get it on a tree. */
  readonly forward: Forward | undefined;
  /** Whether the publisher waits for its first receipt. */
  isAwaited: boolean;
  /** The reader that is asked for that receipt. Undefined: each one is. */
  asked: object | undefined;
  /** Number of peers that it goes to, or may go to. */
  readers: number;
  isConfirmed: boolean;
  /** Whether its readers announce it: they were asked to, or its audience lacks a peer. */
  isSpread: boolean;
  /** The bytes of all copies up to its own, and those of them that had no receipt then: see `uplink.ts`. */
  uplinkPlace: number;
  underWayBytes: number;
}

/** The size by which a batch counts in queues and windows. */
export function parcelBytesOf({ payloadBytes, count }: Batch): number {
  return payloadBytes + 2 * count + 200;
}

/** The parcels of one reader, in order. */
export class SendQueue {
  /** Size of all parcels, and of the written ones. */
  bytes = 0;
  writtenBytes = 0;
  /** Indexes, because `shift` copies a long array. */
  #parcels: Parcel[] = [];
  #first = 0;
  #next = 0;

  get size(): number {
    return this.#parcels.length - this.#first;
  }

  get first(): Parcel | undefined {
    return this.#first < this.#parcels.length ? this.#parcels[this.#first] : undefined;
  }

  /** The first parcel that was not written. */
  get next(): Parcel | undefined {
    return this.#next < this.#parcels.length ? this.#parcels[this.#next] : undefined;
  }

  all(): Parcel[] {
    return this.#parcels.slice(this.#first);
  }

  add(parcel: Parcel): void {
    parcel.batch.hold?.();
    this.#parcels.push(parcel);
    this.bytes += parcel.bytes;
  }

  /** {@link next} was written. */
  advance(): void {
    this.writtenBytes += this.#parcels[this.#next++]!.bytes;
  }

  /** All must be written again, on another link. */
  rewind(): void {
    this.#next = this.#first;
    this.writtenBytes = 0;
  }

  /** Removes {@link first}. */
  shift(): Parcel {
    const parcel = this.#parcels[this.#first++]!;
    this.bytes -= parcel.bytes;
    if (this.#first <= this.#next) this.writtenBytes -= parcel.bytes;
    else this.#next++;
    if (2 * this.#first >= this.#parcels.length) {
      this.#parcels = this.#parcels.slice(this.#first);
      this.#next -= this.#first;
      this.#first = 0;
    }
    parcel.batch.release?.();
    return parcel;
  }

  /** Removes those of the unwritten parcels that match. @returns them */
  takeUnwritten(matches: (parcel: Parcel) => boolean): Parcel[] {
    const taken: Parcel[] = [];
    for (const parcel of this.#parcels.splice(this.#next)) (matches(parcel) ? taken : this.#parcels).push(parcel);
    for (const { batch, bytes } of taken) {
      this.bytes -= bytes;
      batch.release?.();
    }
    return taken;
  }
}
