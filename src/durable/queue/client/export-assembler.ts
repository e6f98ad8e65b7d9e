/** Turns the pages of an export into whole items, in the process that reads them. */

import { type Item, scheduleIn } from "../model/export-items.ts";
import { type AttributeRecord, idOf, type JobRecord, type QueueRecord, type StateRecord } from "../model/records.ts";

/** Joins each job with its state and attributes, which may span pages. */
export class ExportAssembler {
  /** The last job. The next page may have more of its attributes. */
  #open: { record: JobRecord; state: StateRecord | undefined; attributes: AttributeRecord[] } | undefined;
  /** The sequence number of each exported schedule's next run, by the run's producer. */
  readonly #nextRuns = new Map<string, number>();
  readonly #listedRuns = new Set<string>();

  /** The items that this page completes. */
  *take(records: readonly QueueRecord[], isLast: boolean): Iterable<Item> {
    for (const record of records) {
      if (record.type === "state" && this.#open !== undefined) this.#open.state = record;
      else if (record.type === "attribute") this.#open?.attributes.push(record);
      else yield* this.#close();
      if (record.type === "job" && this.#accept(record)) this.#open = { record, state: undefined, attributes: [] };
      if (record.type !== "entry") continue;
      const run = scheduleIn(record)?.run;
      if (run !== undefined) this.#nextRuns.set(run.producer, run.seq);
      yield record;
    }
    if (isLast) yield* this.#close();
  }

  *#close(): Iterable<Item> {
    if (this.#open !== undefined) yield this.#open;
    this.#open = undefined;
  }

  /**
   * Whether a job is exported. The leader lists a schedule's next run twice, so the second is left out. So are later
   * runs, because the schedule creates them again.
   */
  #accept(job: JobRecord): boolean {
    const next = this.#nextRuns.get(job.producer);
    if (next === undefined || job.seq < next) return true;
    if (job.seq > next || this.#listedRuns.has(idOf(job))) return false;
    this.#listedRuns.add(idOf(job));
    return true;
  }
}
