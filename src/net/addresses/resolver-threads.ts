/** How many DNS lookups Node.js runs at a time. It has no API for that, so this follows `threadpool.c` of libuv. */
import { randomFill } from "node:crypto";
import { readSystemFile } from "../platform/machine.js";
import { isVisibleVariable } from "../platform/read-variable.js";

const poolSize = { unset: 4, max: 1_024 } as const;

/** Half of the thread pool, rounded up. libuv keeps the other threads for files and for computing. */
export function resolverThreads(): number {
  const asked = askedPoolSize();
  return Math.ceil((asked > poolSize.unset && !mayHaveThreads(asked) ? poolSize.unset : asked) / 2);
}

function askedPoolSize(): number {
  if (!isVisibleVariable("UV_THREADPOOL_SIZE")) return poolSize.unset;
  const size = Number.parseInt(process.env.UV_THREADPOOL_SIZE!, 10) || 1;
  // libuv stores the size without a sign, so a negative one is too large.
  return size < 0 ? poolSize.max : Math.min(size, poolSize.max);
}

/**
 * The variable has no effect if the program sets it after the pool has started, as every ES module does. Linux shows
 * that, because the process then has too few threads. Other systems don't, so the variable is believed there.
 */
function mayHaveThreads(count: number): boolean {
  // The first task starts all threads of the pool.
  randomFill(new Uint8Array(1), () => {});
  const threads = /^Threads:\s*(\d+)/m.exec(readSystemFile("/proc/self/status") ?? "")?.[1];
  return threads === undefined || Number(threads) > count;
}
