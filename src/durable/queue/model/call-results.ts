/** The latest results of each sender. They are replicated with the changes, so a resend runs once under any leader. */
import { type CallsRecord, recordBytes } from "./records.ts";

/**
 * A replica can't tell when a sender has gone, because senders don't announce themselves. So it forgets the least
 * recently active senders when it exceeds these limits.
 */
const sendersMax = 4_096;
const bytesMax = 4_194_304;

/**
 * A sender's results are kept for this long, even if other queues need the memory. `late-resends.ts` handles resends
 * that arrive after that.
 */
export const resendMaxMs = 600_000;
/** A reserved sender name, whose record stores {@link CallResults.forgottenUntil} in snapshots and files. */
const forgottenSenders = "forgotten";

/** The last `calls` record of each sender, at one replica. */
export class CallResults {
  /** Least recent first. */
  readonly #bySender = new Map<string, CallsRecord>();
  /** When {@link shrink} first found each record to be beyond the size limit. */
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
   * Forgets the least recently active senders, to bring the results down to `maxBytes`. A recent result may still be
   * needed for a resend, but records have no timestamp. So a record is dropped only if an earlier call found it beyond
   * the limit at least {@link resendMaxMs} ago.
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
