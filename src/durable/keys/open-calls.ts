/** The calls of one handle that wait for the store: their limits, and the order of reads and writes. */

import { HearsayError } from "../../peer/api/errors.ts";
import { BusyMap } from "../../protocol/core/collections/busy-map.ts";
import { heapBudget, titleOf } from "../queue/internal.ts";

/** The open writes of one key that no read separates. */
interface Writes {
  /** The writes before the last read count as one. */
  open: number;
  /** Set once a read waits for them. Later writes then begin another group, so that they can't delay that read. */
  settled: PromiseWithResolvers<void> | undefined;
}

/**
 * Reads and writes travel in different lanes, because a read must not wait for a disk. So a read would overtake a write
 * of the same key that its caller has not awaited, and is held back until that write has settled.
 */
export class OpenCalls {
  readonly #queue: string;
  readonly #writes = new BusyMap<string, Writes>();
  #count = 0;
  #bytes = 0;

  /** @param queue - the name of the queue that holds the store */
  constructor(queue: string) {
    this.#queue = queue;
  }

  /**
   * Counts a call until it settles. While a store is out of reach, each call stays open until its timeout, and they could
   * fill the heap. The only open call always fits, because waiting would free nothing.
   *
   * @param bytes - the size of its key and value
   * @param writtenKeys - the keys that it changes
   * @throws HearsayError `busy`, without starting the call
   */
  run<Value>(bytes: number, start: () => Promise<Value>, writtenKeys: readonly string[] = []): Promise<Value> {
    if (this.#count > 0 && !heapBudget.fits(bytes))
      throw new HearsayError(
        "busy",
        `${this.#count} calls with ${this.#bytes} bytes are already waiting for ${titleOf(this.#queue)}: await some first`,
      );
    const call = start();
    const writes = writtenKeys.map((key) => this.#beginWrite(key));
    this.#count++;
    this.#bytes += bytes;
    heapBudget.take(bytes);
    const end = (): void => {
      this.#count--;
      this.#bytes -= bytes;
      heapBudget.release(bytes);
      for (const [at, key] of writtenKeys.entries()) this.#endWrite(key, writes[at]!);
    };
    call.then(end, end);
    return call;
  }

  /** Resolves when the writes of a key that are open now have settled. Undefined if there are none. */
  writesOf(key: string): Promise<void> | undefined {
    const writes = this.#writes.get(key);
    if (writes === undefined) return undefined;
    writes.settled ??= Promise.withResolvers();
    return writes.settled.promise;
  }

  /** Like {@link writesOf}, for all keys with this prefix. */
  writesUnder(prefix: string): Promise<unknown> | undefined {
    const keys = [...this.#writes.keys()].filter((key) => key.startsWith(prefix));
    return keys.length === 0 ? undefined : Promise.all(keys.map((key) => this.writesOf(key)));
  }

  #beginWrite(key: string): Writes {
    const earlier = this.#writes.get(key);
    if (earlier !== undefined && earlier.settled === undefined) {
      earlier.open++;
      return earlier;
    }
    const writes = { open: earlier === undefined ? 1 : 2, settled: undefined };
    this.#writes.set(key, writes);
    void earlier?.settled?.promise.then(() => this.#endWrite(key, writes));
    return writes;
  }

  #endWrite(key: string, writes: Writes): void {
    if (--writes.open > 0) return;
    if (this.#writes.get(key) === writes) this.#writes.delete(key);
    writes.settled?.resolve();
  }
}
