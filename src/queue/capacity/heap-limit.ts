/** Finds out how much this thread can keep in its heap. */
import { getHeapStatistics } from "node:v8";
import { resourceLimits } from "node:worker_threads";

const mebibyte = 1_048_576;
/** The young generation of Node.js 24. Earlier versions have a smaller one. */
const youngMaxBytes = 192 * mebibyte;

function flags(): string[] {
  // Deno may not be allowed to read the environment, and ignores this variable.
  const options = "deno" in process.versions ? undefined : process.env.NODE_OPTIONS;
  return [options ?? "", ...process.execArgv];
}

/**
 * The limit of the old generation, where stored jobs end up. V8 reports it only together with the young generation,
 * which can be the larger part of a small heap. So a limit that was set explicitly is read from where it was set.
 */
export function heapLimitBytes(): number {
  const { heap_size_limit: wholeBytes } = getHeapStatistics();
  const flag = [
    ...flags()
      .join(" ")
      .matchAll(/--max[-_]old[-_]space[-_]size[= ](\d+)/g),
  ].at(-1)?.[1];
  const givenBytes = mebibyte * (Number(flag) || (resourceLimits?.maxOldGenerationSizeMb ?? 0));
  return givenBytes > 0 && givenBytes < wholeBytes ? givenBytes : wholeBytes - Math.min(youngMaxBytes, wholeBytes / 16);
}
