/** `hearsay/bullmq`: a backend for BullMQ 6 that keeps the jobs in `hearsay/queue` instead of Redis. */
import type { BackendFactory } from "bullmq";
import type { Peer } from "../../peer/api/peer.js";
import { factoryOf } from "./factory.js";
import { leasesOn } from "./lease.js";
import type { BackendOptions } from "./options.js";
import { Queues } from "./queues.js";
import { checkVersion } from "./version.js";

export { moveQueue } from "./move/move-queue.js";
export type {
  DeduplicatedJob,
  MovableQueue,
  MoveOptions,
  MoveProgress,
  MoveReport,
  SkippedItem,
} from "./move/types.js";
export type { BackendOptions } from "./options.js";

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
