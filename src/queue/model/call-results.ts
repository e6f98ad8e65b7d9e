/** The latest results of each sender. They are replicated with the changes, so a resend runs once under any leader. */
import { type CallsRecord, recordBytes } from "./records.js";

/**
 * Callers don't announce themselves, so a replica can't tell when one has gone. Beyond these limits, the least recent
 * ones are forgotten.
 */
const sendersMax = 4_096;
const bytesMax = 4_194_304;

/** A sender may still be resending for this long, so it is not forgotten sooner to make space for other queues. */
export const resendMaxMs = 600_000;

/** The last `calls` record of each sender, at one replica. */
export class CallResults {
  /** Least recent first. */
  readonly #bySender = new Map<string, CallsRecord>();
  /** Since when each record has exceeded the size given to {@link shrink}. */
  readonly #excessSince = new WeakMap<CallsRecord, number>();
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

  /**
   * Forgets the least recent senders that exceed a size. Records have no time of their own, so each goes only if an
   * earlier call has found it in excess at least {@link resendMaxMs} ago.
   */
  shrink(maxBytes: number, now: number): void {
    let bytes = this.#bytes;
    for (const record of this.#bySender.values()) {
      if (bytes <= maxBytes) return;
      bytes -= recordBytes(record);
      const since = this.#excessSince.get(record);
      if (since === undefined) this.#excessSince.set(record, now);
      else if (now - since >= resendMaxMs) this.#delete(record);
    }
  }

  #delete(record: CallsRecord): void {
    this.#bySender.delete(record.sender);
    this.#bytes -= recordBytes(record);
  }
}
