/**
 * Bounds the heap that pending calls take. A limit per queue can't do that: a process may have many queues, and its heap
 * may be small.
 */

/** The heap that the promises, closures and timer of one call take. Node.js 26 needs 2.9 kB, and 3.1 kB with a `catch`. */
const callBytes = 3_200;
/** The caller or an interceptor often holds on to the original payload until the call settles. */
const payloadCopies = 2;
/** The share of the heap for pending calls. The rest is for the application. */
const callsShare = 0.5;

const costOf = (jobBytes: number): number => callBytes + payloadCopies * jobBytes;

/** The budget of all queues that share a heap. */
export class HeapBudget {
  /** How large the heap can become. Until that is known, every call fits. */
  heapBytes: number | undefined;
  #usedBytes = 0;

  /** Whether one more call fits. If no other call is pending, it always does, because waiting would free no memory. */
  fits(jobBytes: number): boolean {
    if (this.#usedBytes === 0 || this.heapBytes === undefined) return true;
    return this.#usedBytes + costOf(jobBytes) <= callsShare * this.heapBytes;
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
