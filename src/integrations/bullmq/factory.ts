/** The function that BullMQ calls for each of its objects. */
import type { BackendFactory } from "bullmq";
import { createBackend, qualifiedNameOf } from "./backend.ts";
import { warnOfConnection } from "./connection-warnings.ts";
import { applicationCopy } from "./installed.ts";
import type { PeerLease } from "./lease.ts";
import { redisAddressOf } from "./redis-address.ts";
import { checkServer } from "./servers.ts";
import { versionError } from "./version.ts";
import { asWorker } from "./working.ts";

/**
 * Makes a factory whose backends each get a lease from `acquire`.
 *
 * @param entryPoint - the module that errors name, such as `hearsay/bullmq`
 * @param store - the same object for factories that share their queues
 */
export function factoryOf(entryPoint: string, acquire: () => PeerLease, store: object = {}): BackendFactory {
  // BullMQ calls the factory as a method, which is the only way to learn which worker a drain must close.
  return function (this: unknown, name, options, { withBlockingConnection = false } = {}) {
    // BullMQ 5 takes a connection class in this argument's place, and so calls the factory with `new`.
    if (new.target !== undefined) throw versionError(entryPoint, applicationCopy()?.version);
    // A `FlowProducer` has no queue.
    if (name !== "") checkServer(store, qualifiedNameOf(name, options), redisAddressOf(options.connection));
    const lease = acquire();
    try {
      // Unit tests get no warning, because the application may still need its Redis connection outside of them.
      if (lease.testClock === undefined) warnOfConnection(options.connection);
      return createBackend(lease, name, options, withBlockingConnection ? { worker: asWorker(this) } : undefined);
    } catch (error) {
      // No backend exists to release the lease. The caller gets the first error, even if the release fails too.
      lease.release(false).catch(() => {});
      throw error;
    }
  };
}
