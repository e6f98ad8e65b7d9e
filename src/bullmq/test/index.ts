/** `hearsay/bullmq/test`: real queues and workers of BullMQ 6 in a unit test, without Redis, a socket or a file. */
import type { BackendFactory } from "bullmq";
import { factoryOf } from "../factory.js";
import { checkVersion } from "../version.js";
import { TestStore } from "./test-store.js";

const entryPoint = "hearsay/bullmq/test";

/**
 * Makes a factory with a new, empty store in memory, which lasts as long as the factory. Delays, backoffs, schedulers and
 * rate limits follow the global clock, whether it is real or fake. Calls finish even while that clock is stopped.
 *
 * ```ts
 * beforeEach(() => setDefaultBackendFactory(createTestBackendFactory()));
 * ```
 *
 * @throws HearsayError `bad-option` if the application has loaded BullMQ 5 or older
 */
export function createTestBackendFactory(): BackendFactory {
  checkVersion(entryPoint);
  let store: TestStore | undefined;
  return factoryOf(entryPoint, () => {
    // Created with the first object, because a test may install its fake timers after it has made the factory.
    store ??= new TestStore();
    return store.acquire();
  });
}
