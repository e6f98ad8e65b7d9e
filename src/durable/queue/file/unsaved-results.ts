/** Finds the jobs that have ended while a file could not be written. A restart from that file runs them again. */
import { idOf, isFinished, type JobKey, type QueueRecord } from "../model/records.ts";
import type { Store } from "../model/store.ts";

/**
 * The limit for the jobs that are tracked per completion record. A record from another replica can cover every job that
 * its producer has ever added.
 */
const rangeMax = 16_384;

/**
 * The jobs that were unfinished at the last successful write. Only their sequence numbers are stored, so the jobs
 * themselves can be freed.
 */
export class UnsavedResults {
  readonly #store: Store;
  readonly #byProducer = new Map<string, number[]>();

  /** @param unwritten - the records that the store has applied, and that the file may lack */
  constructor(store: Store, unwritten: readonly QueueRecord[]) {
    this.#store = store;
    for (const { record, state } of store.jobs()) if (!isFinished(state)) this.#add(record);
    for (const record of unwritten) {
      if (record.type === "removal" || (record.type === "state" && isFinished(record))) this.#add(record);
      if (record.type !== "done") continue;
      const { producer, last } = record;
      for (let seq = Math.max(record.seq, last - rangeMax); seq <= last; seq++) this.#add({ producer, seq });
    }
  }

  /** The IDs of those jobs that have since finished or been removed. */
  ids(): string[] {
    const ids = new Set<string>();
    // The store was emptied because other replicas have everything in their files.
    if (this.#store.isCleared) return [];
    for (const [producer, seqs] of this.#byProducer) {
      for (const seq of seqs) {
        const job = this.#store.get({ producer, seq });
        if (job === undefined || isFinished(job.state)) ids.add(idOf({ producer, seq }));
      }
    }
    return [...ids];
  }

  #add({ producer, seq }: JobKey): void {
    if (!this.#byProducer.has(producer)) this.#byProducer.set(producer, []);
    this.#byProducer.get(producer)!.push(seq);
  }
}
