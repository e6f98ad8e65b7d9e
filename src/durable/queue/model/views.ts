/** The records of a job as workers and readers get them: with its current payload, and without its log. */

import type { AttributeName } from "./attributes.ts";
import type { StoredJob } from "./job-index.ts";
import { type AttributeRecord, contentBytes, type JobRecord, type QueueRecord, type StateRecord } from "./records.ts";

/** A job as a reader has received it. */
export interface JobView {
  readonly record: JobRecord;
  state: StateRecord | undefined;
  readonly attributes: { [Name in AttributeName]?: string };
}

/** The job's record, with the payload that an update has given it. */
export function currentRecordOf({ record, attributes }: StoredJob): JobRecord {
  const payload = attributes?.get("payload")?.value;
  return payload === undefined ? record : { ...record, payload };
}

/**
 * The records of a job's view.
 *
 * @param maxBytes - a merge can give a job more attributes than a message holds. Those that don't fit are left out
 */
export function viewRecordsOf(job: StoredJob, maxBytes: number): QueueRecord[] {
  const record = currentRecordOf(job);
  const records: QueueRecord[] = job.state === undefined ? [record] : [record, job.state];
  if (job.attributes === undefined) return records;
  let bytes = contentBytes(record);
  for (const attribute of job.attributes.named) {
    if (attribute.name === "payload" || attribute.value === "") continue;
    bytes += contentBytes(attribute);
    if (bytes <= maxBytes) records.push(attribute);
  }
  return records;
}

/** The error message if a job's view would not fit into a message after these changes. Undefined if it would fit. */
export function whyViewTooLarge(
  { record, attributes }: StoredJob,
  changes: readonly AttributeRecord[],
  maxBytes: number,
): string | undefined {
  const kept = attributes?.named.filter(({ name }) => !changes.some((change) => change.name === name)) ?? [];
  let bytes = contentBytes(record);
  for (const attribute of [...kept, ...changes])
    bytes += contentBytes(attribute) - (attribute.name === "payload" ? record.payload.length : 0);
  return bytes <= maxBytes
    ? undefined
    : `the job would have ${bytes} bytes with its progress and result, and the limit is ${maxBytes}`;
}

/** The reverse of {@link viewRecordsOf}, for any number of jobs. */
export function viewsOf(records: readonly QueueRecord[] = []): JobView[] {
  const views: JobView[] = [];
  for (const record of records) {
    if (record.type === "job") views.push({ record, state: undefined, attributes: {} });
    else if (record.type === "state") views.at(-1)!.state = record;
    else if (record.type === "attribute") views.at(-1)!.attributes[record.name as AttributeName] = record.value;
  }
  return views;
}
