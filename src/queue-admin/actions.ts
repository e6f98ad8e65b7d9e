/** An operator's actions on a whole queue. */
import type { Queue } from "../queue/index.js";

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
