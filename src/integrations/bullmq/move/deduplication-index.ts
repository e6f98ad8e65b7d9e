/**
 * Finds a queue's jobs by their deduplication ID. A backend knows only the job that holds an ID now, so finding those
 * whose window has ended takes a scan. A throttled ID can have thousands of jobs in both queues, so a lookup is by time.
 */
import type { JobType } from "bullmq";
import { firstReaching } from "../../../durable/queue/internal.ts";
import { listUnordered, readBatches } from "./listing.ts";
import type { Side } from "./side.ts";

const scannedStates: JobType[] = ["waiting", "prioritized", "delayed", "active", "completed", "failed"];

/** The jobs with one deduplication ID. */
interface Group {
  /** Oldest first. */
  readonly jobs: { readonly id: string; readonly timestamp: number }[];
  longestTtl: number;
}

/** The jobs that a queue had at the first lookup. */
export class DeduplicationIndex {
  readonly #side: Side;
  #groups: Promise<Map<string, Group>> | undefined;

  constructor(side: Side) {
    this.#side = side;
  }

  /** The IDs of the jobs that were added by `until`, without those whose `ttl` had certainly passed at `from`. */
  async between(deduplicationId: string, from: number, until: number): Promise<string[]> {
    this.#groups ??= this.#scan();
    const { jobs = [], longestTtl = 0 } = (await this.#groups).get(deduplicationId) ?? {};
    const start = firstReaching(jobs, ({ timestamp }) => timestamp + longestTtl >= from);
    const end = firstReaching(jobs, ({ timestamp }) => timestamp > until);
    return jobs.slice(start, end).map(({ id }) => id);
  }

  async #scan(): Promise<Map<string, Group>> {
    const groups = new Map<string, Group>();
    for (const state of scannedStates)
      for await (const jobs of readBatches(this.#side, await listUnordered(this.#side, state)))
        for (const { id, timestamp, opts } of jobs) {
          if (!opts.deduplication) continue;
          const key = String(opts.deduplication.id);
          const group = groups.getOrInsertComputed(key, () => ({ jobs: [], longestTtl: 0 }));
          group.jobs.push({ id, timestamp });
          group.longestTtl = Math.max(group.longestTtl, opts.deduplication.ttl ?? 0);
        }
    for (const { jobs } of groups.values()) jobs.sort((one, other) => one.timestamp - other.timestamp);
    return groups;
  }
}
