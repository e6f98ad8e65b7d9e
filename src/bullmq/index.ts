/** `hearsay/bullmq`: a backend for BullMQ 6 that keeps the jobs in `hearsay/queue` instead of Redis. */
import type { BackendFactory } from "bullmq";
import type { Peer } from "../api/peer.js";
import { createBackend } from "./backend.js";
import type { BackendOptions } from "./options.js";
import { Queues } from "./queues.js";
import { asWorker } from "./working.js";

export type { BackendOptions } from "./options.js";

/**
 * Makes BullMQ use a peer. Call it before the first `Queue` or `Worker` is made. Their `connection` is then ignored.
 *
 * ```ts
 * setDefaultBackendFactory(createBackendFactory(peer, { store: true }));
 * ```
 *
 * @throws HearsayError `bad-option`
 */
export function createBackendFactory(peer: Peer, options: BackendOptions = {}): BackendFactory {
  const queues = new Queues(peer, options);
  // BullMQ calls the factory as a method, which is the only way to learn which worker a drain must close.
  return function (this: unknown, name, queueOptions, { withBlockingConnection = false } = {}) {
    return createBackend(queues, name, queueOptions, withBlockingConnection ? { worker: asWorker(this) } : undefined);
  };
}
