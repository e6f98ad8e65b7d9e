/** The latest results of each sender. They are replicated with the changes, so a resend runs once under any leader. */
import { type CallsRecord, recordBytes } from "./records.js";

/**
 * Callers don't announce themselves, so a replica can't tell when one has gone. Beyond these limits, the least recent
 * ones are forgotten.
 */
const sendersMax = 4_096;
const bytesMax = 4_194_304;

/**
 * A sender is remembered for this long, even if other queues need the space. See `late-resends.ts` for later resends.
 */
export const resendMaxMs = 600_000;
/** No lane has this sender. Its record carries {@link CallResults.forgottenUntil} into snapshots and files. */
const forgottenSenders = "forgotten";

/** The last `calls` record of each sender, at one replica. */
export class CallResults {
  /** Least recent first. */
  readonly #bySender = new Map<string, CallsRecord>();
  /** Since when each record has exceeded the size given to {@link shrink}. */
  readonly #excessSince = new WeakMap<CallsRecord, number>();
  #bytes = 0;
  #forgottenUntil: number | undefined;

  /** Results from up to this time, by the machine's clock, may have been dropped by {@link shrink}. */
  get forgottenUntil(): number | undefined {
    return this.#forgottenUntil;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get(sender: string): CallsRecord | undefined {
    return this.#bySender.get(sender);
  }

  records(): CallsRecord[] {
    const records = [...this.#bySender.values()];
    const last = this.#forgottenUntil;
    if (last !== undefined) records.push({ type: "calls", sender: forgottenSenders, last, results: "{}" });
    return records;
  }

  /** @returns false if the record is outdated */
  apply(record: CallsRecord): boolean {
    if (record.sender === forgottenSenders) return this.#noteForgotten(record.last);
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
      else if (now - since >= resendMaxMs) {
        this.#delete(record);
        this.#noteForgotten(Math.ceil(since));
      }
    }
  }

  #noteForgotten(until: number): boolean {
    if (until <= (this.#forgottenUntil ?? -1)) return false;
    this.#forgottenUntil = until;
    return true;
  }

  #delete(record: CallsRecord): void {
    this.#bySender.delete(record.sender);
    this.#bytes -= recordBytes(record);
  }
}
