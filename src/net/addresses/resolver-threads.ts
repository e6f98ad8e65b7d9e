/** How many DNS lookups Node.js runs at a time. It has no API for that, so this follows `threadpool.c` of libuv. */
import { isVisibleVariable } from "../platform/read-variable.js";

const poolSize = { unset: 4, max: 1_024 } as const;

/** Half of the thread pool, rounded up. libuv keeps the other threads for files and for computing. */
export function resolverThreads(): number {
  const isSet = isVisibleVariable("UV_THREADPOOL_SIZE");
  const size = isSet ? Number.parseInt(process.env.UV_THREADPOOL_SIZE!, 10) || 1 : poolSize.unset;
  // libuv stores the size without a sign, so a negative one is too large.
  return Math.ceil((size < 0 ? poolSize.max : Math.min(size, poolSize.max)) / 2);
}
