/** What a follower must get to have the leader's copy. */
import { partialHistory } from "../model/history.ts";
import type { StoredJob } from "../model/job-index.ts";
import type { JobSet } from "../model/job-marks.ts";
import { type RecordSource, sourceOf } from "../model/pages.ts";
import type { QueueRecord } from "../model/records.ts";
import { changesOf, recordsOf, type Store } from "../model/store.ts";
import type { Merge } from "../recovery/merge.ts";

/** The leader's copy at one position. The records that are written afterwards must follow it. */
export interface FollowerSnapshot {
  /** The jobs and keys that the follower lacks, completion records and events. They are applied page by page. */
  readonly additions: RecordSource;
  /** The records that replace the follower's own states and values. They are one group. */
  readonly replacements: QueueRecord[];
}

/**
 * Computes what a follower lacks of the leader's copy.
 *
 * @param held - the jobs that the follower has
 * @param merge - what the leader has learned of those jobs. Undefined if the follower has been a standby since its
 *   merge
 */
export function followerSnapshot(
  store: Store,
  held: JobSet,
  merge: Merge | undefined,
  hasCopy: boolean,
): FollowerSnapshot {
  const lacking: StoredJob[] = [];
  const replacements: QueueRecord[] = [];
  store.visitJobs((job) => {
    if (merge?.agreed.get(job) === job.revision) return;
    if (!held.has(job)) lacking.push(job);
    else {
      replacements.push({ type: "reset", producer: job.record.producer, seq: job.record.seq });
      for (const record of changesOf(job)) replacements.push(record);
    }
  });
  const keys = merge === undefined ? store.keys.transferTo() : merge.keys.transfer();
  if (keys !== undefined) replacements.push(keys.end);
  replacements.push({ type: "resetValues" });
  for (const record of store.values()) replacements.push(record);
  // The horizon comes last, because it is true only for a replica that has all jobs.
  if (!store.isCleared) replacements.push({ type: "horizon", at: store.horizon });
  // If the leader's copy was emptied, the follower is marked as emptied too. Otherwise it would look like a complete
  // copy, and suppress the warning that jobs are missing.
  const first: QueueRecord[] = store.isCleared ? [store.pause, { type: "clear" }] : [];
  // A new copy gets the voter list before any job. If the snapshot is interrupted, the copy then waits for those
  // voters, instead of founding the queue again with only some of the jobs.
  if (!hasCopy && store.history.length > 0 && !merge?.hadHistory)
    first.push({ type: "voters", list: store.voters }, { type: "history", spans: partialHistory });
  const events = [...store.events.after(0)].filter((event) => !merge?.sharedEvents.has(event));
  const completions = store.completions();
  function* additions(): Iterable<QueueRecord> {
    for (const part of [first, completions, events, keys?.staged ?? []]) yield* part;
    for (const job of lacking) if (store.getEvenRemoved(job.record) === job) yield* recordsOf(job);
  }
  return { additions: sourceOf(additions()), replacements };
}
