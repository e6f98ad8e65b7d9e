/** `hearsay/bullmq`: a backend for BullMQ 6 that keeps the jobs in `hearsay/queue` instead of Redis. */
import type { BackendFactory } from "bullmq";
import type { Peer } from "../../peer/api/peer.ts";
import { factoryOf } from "./factory.ts";
import { leasesOn } from "./lease.ts";
import type { BackendOptions } from "./options.ts";
import { Queues } from "./queues.ts";
import { checkVersion } from "./version.ts";

export { moveQueue } from "./move/move-queue.ts";
export type {
  DeduplicatedJob,
  MovableQueue,
  MoveOptions,
  MoveProgress,
  MoveReport,
  SkippedItem,
} from "./move/types.ts";
export type { BackendOptions } from "./options.ts";

const entryPoint = "hearsay/bullmq";

/**
 * Makes a BullMQ backend on your own peer. Set it before the first `Queue` or `Worker` is made. Their `connection` then
 * only tells queues apart, by its database.
 *
 * ```ts
 * setDefaultBackendFactory(createBackendFactory(peer));
 * ```
 *
 * @throws HearsayError `bad-option`, also if the application has loaded BullMQ 5 or older
 */
export function createBackendFactory(peer: Peer, options: BackendOptions = {}): BackendFactory {
  checkVersion(entryPoint);
  return factoryOf(entryPoint, leasesOn(new Queues(peer, options)), peer);
}
