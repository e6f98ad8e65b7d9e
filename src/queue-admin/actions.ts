/** An operator's actions on a whole queue. */
import type { Peer } from "../api/peer.js";
import { openQueue, type Queue } from "../queue/index.js";
import { DirectoryStorage } from "../queue/internal.js";
import { knownQueues } from "./survey.js";

/** Maximum number of retries in flight together. */
const retriesMax = 1_000;

/**
 * Creates a queue in the peer's data directory, for a backup or a first job that comes before the application has opened
 * it. Resolves with its handle, or with undefined if there is no directory, or a replica stores the queue already.
 */
export async function createMissingQueue(peer: Peer, name: string, waitMs: number): Promise<Queue | undefined> {
  if (DirectoryStorage.of(peer)?.hasFile(name) !== false) return undefined;
  const queues = await knownQueues(peer, waitMs);
  return queues.some((known) => known.name === name && known.replicas > 0) ? undefined : openQueue(peer, name);
}

/**
 * Retries the jobs that are failed now, and resolves with their number. A listing ends at the job that was last when it
 * began, so jobs that fail again are not retried twice.
 */
export async function retryAllFailed(queue: Queue, waitMs: number): Promise<number> {
  const ids: string[] = [];
  let retried = 0;
  const flush = async (): Promise<void> => {
    const results = await Promise.all(ids.splice(0).map((id) => queue.retry({ id }, { waitMs })));
    retried += results.filter(Boolean).length;
  };
  for await (const { id } of queue.list("failed", { waitMs })) if (ids.push(id) === retriesMax) await flush();
  await flush();
  return retried;
}
