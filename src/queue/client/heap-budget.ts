/**
 * Bounds the heap that pending calls of `add` take. A limit per queue can't do that: a process may have many queues,
 * and its heap may be small.
 */

/** The promises, closures and timer of one call, as measured on Node.js 20. */
const callBytes = 2_560;
/** The caller or an interceptor often holds on to the original payload until the call settles. */
const payloadCopies = 2;
/** The rest is left for the application, and for the jobs that the process stores as a replica. */
const heapShare = 0.5;

const costOf = (jobBytes: number): number => callBytes + payloadCopies * jobBytes;

/** The budget of all queues that share a heap. */
export class HeapBudget {
  #maxBytes = Number.POSITIVE_INFINITY;
  #usedBytes = 0;

  /** Until this is called, there is no bound. */
  setHeapLimit(heapBytes: number): void {
    this.#maxBytes = heapShare * heapBytes;
  }

  /** Whether one more job fits. The first one always does, because waiting could never help it. */
  fits(jobBytes: number): boolean {
    return this.#usedBytes === 0 || this.#usedBytes + costOf(jobBytes) <= this.#maxBytes;
  }

  take(jobBytes: number): void {
    this.#usedBytes += costOf(jobBytes);
  }

  release(jobBytes: number): void {
    this.#usedBytes -= costOf(jobBytes);
  }
}

/** The budget of this thread. */
export const heapBudget: HeapBudget = new HeapBudget();
