/** `recoverQueue`, with which an operator continues a queue whose voters will not return. */
import { HearsayError } from "../../../peer/api/errors.ts";
import type { Queue, RecoveryOptions, RecoveryResult } from "../types.ts";

/** The handle's method. The symbol is global, because a process may load several copies of this module. */
export const recoverKey: unique symbol = Symbol.for("hearsay.queues.recover");

/**
 * Continues a queue with the replicas that are running, after it has lost a majority of its voters. In data directories,
 * that recovers all queues and stores of the deployment. Calls that only the missing voters had are lost, so first make
 * sure that those are gone for good, and not merely out of reach.
 *
 * ```ts
 * const { missing } = await recoverQueue(mail, { copies: 1 });
 * ```
 *
 * Never call it automatically after a timeout. Unlike `hearsay queue recover`, it does not wait for voters that are
 * just joining.
 *
 * @throws HearsayError as a rejection: `failed` while a majority is in reach; `timeout`, `aborted`, `bad-option`, `closed`
 */
export async function recoverQueue<Value>(queue: Queue<Value>, options: RecoveryOptions = {}): Promise<RecoveryResult> {
  const recover: unknown = Reflect.get(Object(queue), recoverKey);
  if (typeof recover !== "function")
    throw new HearsayError("bad-option", "recoverQueue needs a queue from `await openQueue()`");
  return await recover.call(queue, options);
}
