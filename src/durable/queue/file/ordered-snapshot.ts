/** The records of a compacted file. */
import type { StoredJob } from "../model/job-index.ts";
import type { QueueRecord } from "../model/records.ts";
import { recordsOf, type Store } from "../model/store.ts";

/**
 * Like `Store.snapshot`, with the keys. Jobs that were promoted or requeued in the same millisecond start in the order
 * of those changes, which no record stores. So they come last, in that order.
 */
export function orderedSnapshot(store: Store): Iterable<QueueRecord> {
  const moved: StoredJob[] = [];
  const unmoved = store.snapshot((job) => {
    if (job.state?.phase !== "waiting" || (job.state.extension?.placement ?? "kept") === "kept") return recordsOf(job);
    moved.push(job);
    return [];
  });
  const keys = store.keys.snapshot();
  function* records(): Iterable<QueueRecord> {
    yield* keys;
    yield* unmoved;
    moved.sort((one, other) => Math.abs(other.turn) - Math.abs(one.turn));
    while (moved.length > 0) yield* recordsOf(moved.pop()!);
  }
  return records();
}
