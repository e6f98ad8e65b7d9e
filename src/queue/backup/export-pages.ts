/**
 * Lists all jobs of a live queue in pages, at the leader. The order is that of the job IDs, so any leader can continue
 * after the last job of a page, and a job that is stored throughout an export is listed exactly once.
 */
import type { Change } from "../messages.js";
import { sourceOf, takePage } from "../pages.js";
import type { JobKey, QueueRecord } from "../records.js";
import { recordsOf } from "../replication/store.js";
import type { Term } from "../replication/term.js";

/** The list keeps finished jobs in memory, so it is dropped after this time without a request. */
const unusedMs = 60_000;

function compareKeys(one: JobKey, other: JobKey): number {
  return one.producer === other.producer ? one.seq - other.seq : one.producer < other.producer ? -1 : 1;
}

/** The exports of one term. They share the latest list, which has every job that is older than any of them. */
export class ExportPages {
  readonly #term: Term;
  #keys: readonly JobKey[] | undefined;
  #cancelExpiry: (() => void) | undefined;

  constructor(term: Term) {
    this.#term = term;
  }

  /** @param after - the last job of the previous page. Undefined begins an export */
  page(after: JobKey | undefined): Change {
    const { copy, group } = this.#term;
    const keys =
      (after && this.#keys) ??
      copy.store
        .jobs()
        .map(({ record }) => record)
        .sort(compareKeys);
    function* records(): Iterable<QueueRecord> {
      for (let i = after === undefined ? 0 : firstAfter(keys, after); i < keys.length; i++) {
        const job = copy.store.get(keys[i]!);
        if (job !== undefined) yield* recordsOf(job);
      }
    }
    const source = sourceOf(records());
    const page = takePage(source, group.pageBytes);
    const hasMore = source.first !== undefined;
    this.end();
    if (hasMore) {
      this.#keys = keys;
      this.#cancelExpiry = group.schedule.after(unusedMs, () => this.end());
    }
    return { records: page, hasMore };
  }

  /** Drops the list. An export that continues gets a new one. */
  end(): void {
    this.#cancelExpiry?.();
    this.#keys = undefined;
  }
}

function firstAfter(keys: readonly JobKey[], after: JobKey): number {
  let low = 0;
  for (let high = keys.length; low < high; ) {
    const middle = (low + high) >> 1;
    if (compareKeys(keys[middle]!, after) <= 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
