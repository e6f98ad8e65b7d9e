/**
 * Hands a queue over before a data directory or a factory stops its replica. The process itself may keep running, so
 * these waits have their own timeouts.
 */
import { isBinding } from "../consensus/voter-list.ts";
import type { StorageContext, StoredQueue } from "./stored-queue.ts";

/** A pause that is long enough for the other replicas to get the last changes, and this process's storage requests. */
export const settleMs = 1_000;
/** The same as the default timeout of a drain. */
const handoverTimeoutMs = 25_000;

/** Waits for {@link settleMs}. */
export function settle({ hooks }: StorageContext): Promise<void> {
  return new Promise((resolve) => hooks.schedule.after(settleMs, resolve));
}

/**
 * Waits until other replicas have the jobs, or the handover has timed out.
 *
 * @param isForced - whether the file goes out of use
 */
export function handOver({ replica }: StoredQueue, { hooks }: StorageContext, isForced = false): Promise<void> {
  const { schedule } = hooks;
  return new Promise((resolve) => {
    const cancel = schedule.after(handoverTimeoutMs, resolve);
    void Promise.resolve(replica?.handOver(schedule.now + handoverTimeoutMs, isForced))
      .then(cancel)
      .then(resolve);
  });
}

/**
 * Passes on the seat and the jobs of a running replica whose folder stops storing the queue.
 *
 * @param isRunning - whether the folder still stores any queue
 */
export async function passOn(queue: StoredQueue, context: StorageContext, isRunning: () => boolean): Promise<void> {
  const { store } = queue.replica!;
  // A voter that vanished without a handover would be reported as missing, even if the queue has never had a job.
  const isSeated = store.voters.voters.some(({ id }) => id === store.vote.copyId);
  if (!store.isBlank || isSeated || isBinding(store.voters)) await handOver(queue, context, true);
  // If the other replicas have gone meanwhile, jobs that are only in memory would end with this one. So it waits for a
  // new replica, and hands over again.
  while (isRunning() && queue.replica?.copy.isOnDisk === false && store.hasData && queue.otherReplicas === 0) {
    await settle(context);
    await handOver(queue, context, true);
  }
}
