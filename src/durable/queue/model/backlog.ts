/**
 * Records on their way to a file or a follower. The records of one call form a *group*, which must arrive whole or not
 * at all: half of a `replace` would leave no job, and a change without its result would run again when it is resent.
 */
import { Queue } from "../../../protocol/core/collections/queue.ts";
import { type QueueRecord, recordBytes } from "./records.ts";

/** One record, or a group. */
export type Change = QueueRecord | readonly QueueRecord[];

/** The records of a change. */
export function recordsIn(change: Change): readonly QueueRecord[] {
  return "type" in change ? [change] : change;
}

/** Upper bound for the encoded size of a change. */
export function bytesIn(change: Change): number {
  return "type" in change ? recordBytes(change) : change.reduce((sum, record) => sum + recordBytes(record), 0);
}

/** A queue of changes in the order of the log, from which pages are taken without splitting a group. */
export class Backlog {
  readonly #changes = new Queue<Change>();
  readonly #sizes = new Queue<number>();
  #size = 0;
  #bytes = 0;

  /** The number of records. */
  get size(): number {
    return this.#size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  push(change: Change, bytes: number = bytesIn(change)): void {
    this.#changes.push(change);
    this.#sizes.push(bytes);
    this.#size += "type" in change ? 1 : change.length;
    this.#bytes += bytes;
  }

  /** Takes whole changes, as many as fit, but at least one. */
  take(maxBytes: number): QueueRecord[] {
    const records: QueueRecord[] = [];
    let bytes = 0;
    while (this.#sizes.size > 0 && (records.length === 0 || bytes + this.#sizes.first! <= maxBytes)) {
      const change = this.#changes.shift()!;
      bytes += this.#sizes.shift()!;
      if ("type" in change) records.push(change);
      else for (const record of change) records.push(record);
    }
    this.#size -= records.length;
    this.#bytes -= bytes;
    return records;
  }
}
