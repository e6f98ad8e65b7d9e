/** The latest results of each sender. They are replicated with the changes, so a resend runs once under any leader. */
import { type CallsRecord, recordBytes } from "./records.js";

/**
 * Callers don't announce themselves, so a replica can't tell when one has gone. Beyond these limits, the least recent
 * ones are forgotten.
 */
const sendersMax = 4_096;
const bytesMax = 4_194_304;

/** The last `calls` record of each sender, at one replica. */
export class CallResults {
  /** Least recent first. */
  readonly #bySender = new Map<string, CallsRecord>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  get(sender: string): CallsRecord | undefined {
    return this.#bySender.get(sender);
  }

  records(): CallsRecord[] {
    return [...this.#bySender.values()];
  }

  /** @returns false if the record is outdated */
  apply(record: CallsRecord): boolean {
    const old = this.get(record.sender);
    if (old !== undefined && old.last >= record.last) return false;
    if (old !== undefined) this.#delete(old);
    this.#bySender.set(record.sender, record);
    this.#bytes += recordBytes(record);
    while (this.#bySender.size > sendersMax || (this.#bytes > bytesMax && this.#bySender.size > 1))
      this.#delete(this.#bySender.values().next().value!);
    return true;
  }

  #delete(record: CallsRecord): void {
    this.#bySender.delete(record.sender);
    this.#bytes -= recordBytes(record);
  }
}
