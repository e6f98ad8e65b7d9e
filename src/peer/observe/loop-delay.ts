/** Measures how late this process runs its timers, but only while the result is being read. */
import { readFileSync } from "node:fs";

const stepMs = 50;
/** Length of one period. The result is the longest delay of this period and the one before. */
const spanMs = 5_000;
/** Measuring stops if `read` has not been called for this long. */
const idleMs = 20_000;

/**
 * Measures how long the event loop keeps a timer waiting. It does not use `monitorEventLoopDelay`, with which Deno 2.9
 * always reports 0, and Node.js misses a stall that begins right after `enable` or `reset`.
 */
export class LoopDelay {
  #timer: NodeJS.Timeout | undefined;
  #askedAt = 0;
  #spanAt = 0;
  #before = 0;
  #longest = 0;

  /** Longest delay in the last five to ten seconds, in milliseconds; 0 at the first call, which starts measuring. */
  read(): number {
    const at = performance.now();
    this.#askedAt = at;
    if (this.#timer === undefined) {
      [this.#spanAt, this.#before, this.#longest] = [at, 0, 0];
      this.#wait(at);
    }
    return Math.round(Math.max(this.#before, this.#longest));
  }

  #wait(from: number): void {
    this.#timer = setTimeout(() => {
      const at = performance.now();
      this.#longest = Math.max(this.#longest, at - from - stepMs);
      if (at - this.#spanAt > spanMs) [this.#spanAt, this.#before, this.#longest] = [at, this.#longest, 0];
      if (at - this.#askedAt < idleMs) this.#wait(at);
      else this.#timer = undefined;
    }, stepMs).unref();
  }
}

/**
 * How long the main thread has waited for a CPU since its start, in milliseconds. Undefined if the system is not Linux.
 * See https://docs.kernel.org/scheduler/sched-stats.html.
 */
export function processorWaitMs(): number | undefined {
  try {
    const [, waitedNs] = readFileSync("/proc/self/schedstat", "utf8").split(" ");
    return Math.round(Number(waitedNs) / 1e6);
  } catch {
    return undefined;
  }
}
