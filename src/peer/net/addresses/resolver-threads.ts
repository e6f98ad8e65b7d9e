/** How many DNS lookups Node.js runs at a time. It has no API for that. */
import { isVisibleVariable } from "../platform/read-variable.ts";

const poolSize = { unset: 4, max: 1_024 } as const;

/** Half of the thread pool, rounded up. libuv keeps the other threads for files and for computing. */
export function resolverThreads(): number {
  const asked = isVisibleVariable("UV_THREADPOOL_SIZE") ? Number.parseInt(process.env.UV_THREADPOOL_SIZE!, 10) : 0;
  return Math.ceil((asked > 0 ? Math.min(asked, poolSize.max) : poolSize.unset) / 2);
}
