/** The records of a job as workers and readers get them: with its current payload, and without its log. */

import type { AttributeName } from "./attributes.ts";
import type { JobRecord, QueueRecord, StateRecord } from "./records.ts";

/** A job as a reader has received it. */
export interface JobView {
  readonly record: JobRecord;
  state: StateRecord | undefined;
  readonly attributes: { [Name in AttributeName]?: string };
}

/** Groups records by job. The state and the attributes of a job follow its `job` record. */
export function viewsOf(records: readonly QueueRecord[] = []): JobView[] {
  const views: JobView[] = [];
  for (const record of records) {
    if (record.type === "job") views.push({ record, state: undefined, attributes: {} });
    else if (record.type === "state") views.at(-1)!.state = record;
    else if (record.type === "attribute") views.at(-1)!.attributes[record.name as AttributeName] = record.value;
  }
  return views;
}
