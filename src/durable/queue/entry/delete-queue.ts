/** Deletes a whole queue, for applications, the command line and the admin endpoint. */
import { HearsayError } from "../../../peer/api/errors.ts";
import { checkNames } from "../../../peer/api/options/option-names.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { abortable } from "../../../peer/api/scheduling/waiting.ts";
import type { Endpoint } from "../endpoint/endpoint.ts";
import { isBullmqName, Requests } from "../group/storage-requests.ts";
import { registryOf } from "../local-queues.ts";
import { isStore, titleOf } from "../model/store-name.ts";
import { checkName, optionsOf, waitMsOf } from "../options.ts";
import type { Queue, QueueCallOptions, QueueStatus } from "../types.ts";
import { visitQueue } from "./visit-queue.ts";

/** What `deleteQueue` or `deleteStore` has done. */
export interface DeletionResult {
  /**
   * False if the empty queue or store is still listed. That is so while a process has it open.
   */
  readonly isGone: boolean;
}

/**
 * @throws HearsayError `busy` if the queue has workers or running jobs, or the store has held locks, which suggests
 * that the caller has named the wrong one
 */
export function checkDeletable({ name, workers, counts, locks = 0 }: QueueStatus): void {
  if (locks > 0)
    throw new HearsayError("busy", `${titleOf(name)} is in use: stop the holders of its locks before you delete it`);
  if (workers > 0 || counts.running > 0)
    throw new HearsayError(
      "busy",
      `the queue ${JSON.stringify(name)} is in use: stop its workers before you delete it`,
    );
}

/**
 * Deletes a queue with all its jobs, schedules and settings. Stop its workers and close its handles first. A
 * deletion that is interrupted can leave the queue paused, so repeat it.
 *
 * ```ts
 * await tenant.close();
 * const { isGone } = await deleteQueue(peer, "tenant-42");
 * ```
 *
 * `hearsay queue delete` and BullMQ's `obliterate` delete a queue too.
 *
 * You can use the name again at once.
 *
 * @param options - `waitMs` applies to each step, because a large queue is deleted in pages
 * @throws HearsayError as a rejection: `busy` while the queue has workers or running jobs; `no-responder` if no replica
 * of it is running, as for an unknown name; `storage`, `timeout`, `aborted`, `bad-topic`, `bad-option`, `closed`
 */
export async function deleteQueue(peer: Peer, name: string, options: QueueCallOptions = {}): Promise<DeletionResult> {
  checkName(name);
  checkNames(options, optionsOf.call);
  const call = { waitMs: waitMsOf(options), signal: options.signal };
  return visitQueue(peer, name, call, (queue) => deleteVisited(peer, queue, call));
}

/** Deletes the queue or store of a visitor's handle. */
export async function deleteVisited(peer: Peer, queue: Queue, call: QueueCallOptions): Promise<DeletionResult> {
  const endpoint = registryOf<Endpoint>(peer).byName.get(queue.name)!;
  await erase(endpoint, queue, call);
  return { isGone: await replicasEnd(peer, endpoint, call) };
}

async function erase({ client }: Endpoint, queue: Queue, call: QueueCallOptions): Promise<void> {
  const status = await queue.status(call);
  checkDeletable(status);
  // A store has no workers that could take a job meanwhile.
  const pauses = !status.isPaused && !isStore(queue.name);
  if (pauses) await queue.pause(call);
  for (;;) {
    const { value: hasMore, refusal } = await client.command(queue, "erase", { evenRunning: false }, call);
    if (refusal !== undefined) {
      if (pauses) await queue.resume(call);
      const cause = isStore(queue.name) ? "granted a lock" : "was resumed or got a worker";
      throw new HearsayError("busy", `${titleOf(queue.name)} ${cause} during its deletion`);
    }
    if (!hasMore) return;
  }
}

/**
 * Waits for data directories and factories to drop an erased queue. They reconsider a queue only when the storage
 * requests for it change, and the handle of `visitQueue` publishes none. So this publishes an empty request while it
 * waits.
 */
async function replicasEnd(peer: Peer, { group }: Endpoint, call: QueueCallOptions): Promise<boolean> {
  const requests = Requests.of(peer, group.hooks);
  const others = (requests.byQueue.get(group.queue) ?? []).filter(({ id }) => id !== peer.id);
  const isOpen = [requests.own(group.queue), ...others].some(({ use }) => use !== undefined);
  const isGone = (): boolean => group.replicas.length === 0;
  // Without a data directory, a native handle publishes no request. But its replica in memory ends only with it.
  const isOpenInMemory = !isBullmqName(group.queue) && group.replicas.some(({ replica }) => !replica.hasFile);
  if (isOpen || isOpenInMemory) return isGone();
  const owner = {};
  requests.set(group.queue, owner, {});
  try {
    return await abortable<boolean>(call.signal, ({ resolve }) => {
      void group.changes.until(isGone, call.waitMs).then(resolve);
    });
  } finally {
    requests.set(group.queue, owner, undefined);
  }
}
