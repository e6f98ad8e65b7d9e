/** An operator's actions on a whole queue. */
import { HearsayError } from "../api/errors.js";
import type { Peer } from "../api/peer.js";
import type { Queue, QueueStatus } from "../queue/index.js";
import { Requests } from "../queue/internal.js";
import { endpointOf, senderOf } from "./queue-pages.js";

/** Maximum number of retries in flight together. */
const retriesMax = 1_000;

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

/**
 * @throws HearsayError `busy` if the queue has workers or running jobs, which suggests that the operator has named the
 * wrong queue
 */
export function checkDeletable({ name, workers, counts }: QueueStatus): void {
  if (workers > 0 || counts.running > 0)
    throw new HearsayError(
      "busy",
      `the queue ${JSON.stringify(name)} is in use: stop its workers before you delete it`,
    );
}

/**
 * Deletes all jobs, schedules and settings of a queue, as BullMQ's `obliterate` does.
 *
 * @returns whether the queue is gone. It stays, empty, while a process has it open or one of its replicas is down
 * @throws HearsayError as a rejection: also `busy`, see {@link checkDeletable}
 */
export async function deleteQueue(peer: Peer, queue: Queue, waitMs: number): Promise<boolean> {
  const status = await queue.status({ waitMs });
  checkDeletable(status);
  await queue.pause({ waitMs });
  for (;;) {
    const { value: hasMore, refusal } = await senderOf(peer, queue, { waitMs })("erase", { evenRunning: false });
    if (refusal !== undefined) {
      if (!status.isPaused) await queue.resume({ waitMs });
      throw new HearsayError(
        "busy",
        `the queue ${JSON.stringify(queue.name)} was resumed or got a worker during its deletion`,
      );
    }
    if (!hasMore) return replicasEnd(peer, queue, waitMs);
  }
}

/**
 * Waits for data directories and factories to drop an erased queue. They review a queue only when the requests for it
 * change, and a tool's handle publishes none. So this publishes an empty request while it waits.
 */
async function replicasEnd(peer: Peer, queue: Queue, waitMs: number): Promise<boolean> {
  const { group } = endpointOf(peer, queue);
  const requests = Requests.of(peer, group.hooks);
  const others = (requests.byQueue.get(queue.name) ?? []).filter(({ id }) => id !== peer.id);
  const all = [requests.own(queue.name), ...others];
  const isOpen = all.some(({ use }) => use !== undefined) || !all.some(({ stored }) => stored !== undefined);
  const isGone = (): boolean => group.replicas.length === 0;
  if (isOpen) return isGone();
  requests.set(queue.name, queue, {});
  try {
    return await group.changes.until(isGone, waitMs);
  } finally {
    requests.set(queue.name, queue, undefined);
  }
}
