/** Lists and reads the jobs that a move takes, in the order in which the target must get them. */
import type { JobJson, JobType } from "bullmq";
import type { Side } from "./side.ts";

/**
 * Stalled jobs come first, as in one queue. `paused` is the list in which BullMQ 5 kept the waiting jobs of a paused
 * queue. It survives an upgrade.
 */
export const movableStates = ["active", "paused", "waiting", "prioritized", "delayed"] as JobType[];

const idsPerPage = 20_000;
/** The size of jobs is unknown until they are read, so batches begin small, and double while they stay within both limits. */
const firstBatchJobs = 16;
const batchMaxJobs = 500;
const batchMaxBytes = 4 * 2 ** 20;

/** The IDs of the jobs in one state, in the order in which they move. */
export async function listIds(side: Side, state: JobType, target: Side): Promise<string[]> {
  // Backends return each page of a list with its newest job first.
  const isList = state !== "prioritized" && state !== "delayed";
  const ids = await listUnordered(side, state, (page) => (isList ? page.reverse() : page));
  return isList && !target.storage.storesMovedFields ? withLifoReversed(side, ids) : ids;
}

/** The IDs of the jobs in one state. @param arrange - orders each page */
export async function listUnordered(
  { backend }: Side,
  state: JobType,
  arrange: (page: string[]) => string[] = (page) => page,
): Promise<string[]> {
  const ids = new Set<string>();
  for (let start = 0; ; start += idsPerPage) {
    const page: string[] = (await backend.getRanges([state], start, start + idsPerPage - 1, true))[0] ?? [];
    for (const id of arrange(page)) ids.add(id);
    if (page.length < idsPerPage) return [...ids];
  }
}

/** Reads jobs in batches. @param onMissing - gets each ID whose job has been removed or evicted */
export async function* readBatches(
  side: Side,
  ids: readonly string[],
  onMissing?: (id: string) => Promise<void>,
): AsyncGenerator<JobJson[]> {
  for (let start = 0, size = firstBatchJobs; start < ids.length;) {
    const read = await Promise.all(ids.slice(start, start + size).map((id) => side.read(id)));
    await Promise.all(read.map((job, index) => job ?? onMissing?.(ids[start + index]!)));
    const jobs = read.filter((job) => job !== undefined);
    const bytes = jobs.reduce((sum, { data }) => sum + data.length, 0);
    yield jobs;
    start += size;
    size = Math.min(2 * size, batchMaxJobs, Math.ceil((size * batchMaxBytes) / bytes));
  }
}

/**
 * Reverses the `lifo` jobs at the head of the queue. A third-party backend gets them with that option, and puts each
 * first, so they keep their order only if they are added in reverse.
 */
async function withLifoReversed(side: Side, ids: string[]): Promise<string[]> {
  for await (const jobs of readBatches(side, ids)) {
    const firstOther = jobs.find(({ opts }) => !opts.lifo);
    if (firstOther !== undefined) return ids.splice(0, ids.indexOf(firstOther.id)).reverse().concat(ids);
  }
  return ids.reverse();
}
