/** `hearsay/bullmq/test`: real queues and workers of BullMQ 6 in a unit test, without Redis, a socket or a file. */
import type { BackendFactory } from "bullmq";
import { factoryOf } from "../factory.ts";
import { checkVersion } from "../version.ts";
import { TestStore } from "./test-store.ts";

const entryPoint = "hearsay/bullmq/test";

/**
 * Makes a factory with a new, empty store in memory, which lasts as long as the factory. Delays, backoffs, schedulers and
 * rate limits follow the global clock, whether it is real or fake. Calls finish even while that clock is stopped.
 *
 * ```ts
 * beforeEach(() => setDefaultBackendFactory(createTestBackendFactory()));
 * ```
 *
 * - Fake `Date` together with the timers. Otherwise jobs still become due, but only approximately on time.
 * - With a synchronous tick, tick once for each run or retry. No job runs before the tick ends, as in a process that
 *   was stopped, so a scheduler skips the runs that it has missed.
 * - Don't call `runAllTimers`. It never ends while a worker is open, because BullMQ keeps checking for stalled jobs.
 * - `setSystemTime` fires no timer, so the store notices it only at the next call or timer. Setting the clock back
 *   leaves each job its remaining delay.
 * - A sandboxed processor runs in real time, and can't reach the store with a `Queue` of its own.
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
