/** Finds out how much this thread can keep in its heap. */
import { getHeapStatistics } from "node:v8";
import { resourceLimits } from "node:worker_threads";

const isDeno = "deno" in process.versions;
const mebibyte = 1_048_576;
/** The young generation of Node.js 24. Earlier versions have a smaller one. */
const youngMaxBytes = 192 * mebibyte;

function flags(): string[] {
  // Deno may not be allowed to read the environment, and ignores this variable.
  const options = isDeno ? undefined : process.env.NODE_OPTIONS;
  return [options ?? "", ...process.execArgv];
}

/**
 * The limit of the old generation, where stored jobs end up. V8 reports it only together with the young generation,
 * which can be the larger part of a small heap. So an explicit limit is read from the flags, or from the thread's
 * options.
 */
export function heapLimitBytes(): number {
  const { heap_size_limit: wholeBytes } = getHeapStatistics();
  const flag = [
    ...flags()
      .join(" ")
      .matchAll(/--max[-_]old[-_]space[-_]size[= ](\d+)/g),
  ].at(-1)?.[1];
  const givenBytes = mebibyte * (Number(flag) || (resourceLimits?.maxOldGenerationSizeMb ?? 0));
  if (givenBytes > 0 && givenBytes < wholeBytes) return givenBytes;
  // A limit that was set in another way can't be read. So the young generation is subtracted, whose size follows from
  // the machine's memory.
  const memoryBytes = (isDeno ? 0 : process.constrainedMemory?.()) || Number.POSITIVE_INFINITY;
  return wholeBytes - Math.min(youngMaxBytes, memoryBytes / 16, 0.6 * wholeBytes);
}
