/** The unit of an export. */
import type { JobRecord, QueueRecord, StateRecord } from "../records.js";

/** A job with its state, which is undefined until its first attempt. */
export interface WholeJob {
  readonly record: JobRecord;
  readonly state: StateRecord | undefined;
}

/** The jobs of a page, in which a state follows its job. */
export function jobsOf(records: readonly QueueRecord[]): WholeJob[] {
  return records.flatMap((record, index) => {
    const next = records[index + 1];
    return record.type === "job" ? { record, state: next?.type === "state" ? next : undefined } : [];
  });
}

/** The same job on a clock that is ahead by `byMs`. */
export function shifted({ record, state }: WholeJob, byMs: number): WholeJob {
  return {
    record: { ...record, addedAt: record.addedAt + byMs, dueAt: record.dueAt + byMs },
    state: state && { ...state, at: state.at + byMs },
  };
}
