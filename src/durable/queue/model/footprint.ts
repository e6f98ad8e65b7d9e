/**
 * How much of a queue's capacity each job takes, and whether it can be evicted. No runtime reports the heap size of an
 * object, so the sizes are estimates that lie above what whole queues take per job on Node.js 26.
 */
import { isEvictableFailure, type StoredJob } from "./job-index.ts";
import { contentBytes, type JobRecord } from "./records.ts";

/** The heap overhead of a job: its record, the headers of its strings, and its entries in the store and the index. */
const jobHeapBytes = 400;
const keyHeapBytes = 96;
const stateHeapBytes = 160;
const extensionHeapBytes = 240;
const attributeHeapBytes = 160;

/**
 * Whether and when a job can be evicted. `pinned` jobs are never evicted. The other two tiers are the queue's *history*
 * of finished jobs, and `completed` ones are evicted before `failed` ones.
 */
export type Tier = "pinned" | "failed" | "completed";

/** An amount of a queue's capacity. */
export interface Footprint {
  jobs: number;
  /** What counts toward `maxBytes`. */
  bytes: number;
  heapBytes: number;
}

/** An empty footprint, as the start of a sum for {@link addTo}. */
export function noFootprint(): Footprint {
  return { jobs: 0, bytes: 0, heapBytes: 0 };
}

/** Adds a footprint to a sum, or takes it away. @returns the sum */
export function addTo(sum: Footprint, { jobs, bytes, heapBytes }: Readonly<Footprint>, sign: 1 | -1 = 1): Footprint {
  sum.jobs += sign * jobs;
  sum.bytes += sign * bytes;
  sum.heapBytes += sign * heapBytes;
  return sum;
}

/** Says whether and when a job is evicted from a full queue. */
export function tierOf(job: StoredJob): Tier {
  return job.state?.phase === "completed" ? "completed" : isEvictableFailure(job) ? "failed" : "pinned";
}

/** The footprint of a job. One that has just been added has only its record. */
export function footprintOf({
  record,
  state,
  attributes,
}: { readonly record: JobRecord } & Partial<Pick<StoredJob, "state" | "attributes">>): Footprint {
  let bytes = contentBytes(record);
  let heapBytes = jobHeapBytes + (record.key ? keyHeapBytes : 0) + (record.dedupeKey ? keyHeapBytes : 0);
  if (state !== undefined) {
    heapBytes += stateHeapBytes + (state.extension === undefined ? 0 : extensionHeapBytes);
    // A running job's `detail` is its worker's name, which is not the application's data, and so does not count. A
    // failed job's error does count. So does a state extension, which can be larger than a small job.
    if (state.phase === "failed" || state.extension !== undefined) bytes += contentBytes(state);
  }
  if (attributes !== undefined) {
    const text = footprintOfText(attributes.bytes, 1 + attributes.named.length + attributes.lines.length);
    return { jobs: 1, bytes: bytes + text.bytes, heapBytes: heapBytes + bytes + text.heapBytes };
  }
  return { jobs: 1, bytes, heapBytes: heapBytes + bytes };
}

/**
 * The footprint of attributes or entries. Strings count twice on the heap, because a single character outside Latin-1
 * makes the whole string take two bytes per character.
 */
export function footprintOfText(bytes: number, records = 1): Footprint {
  return { jobs: 0, bytes, heapBytes: 2 * bytes + records * attributeHeapBytes };
}
