/**
 * Pauses between two long-running handlers, so that the sockets can be read.
 *
 * One turn of the event loop reads only what the kernel has buffered, often about 100 kB. The rest arrives within a
 * round trip, but would stay unread until the next handler has finished. So that handler waits while bulk data keeps
 * arriving. The break is limited to a fraction of the time that the previous handlers took, so an endless stream can't
 * starve the handlers.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { nextTurn } from "../platform/next-turn.ts";

/**
 * The longest break, and the silence that ends a break early, as fractions of the time for which handlers have blocked
 * the event loop.
 */
const breakShare = 0.1;
const silenceShare = 0.01;

/** Counts the bulk reads of one driver. */
export class ReadBreak {
  #bulkReads = 0;
  #seenReads = 0;

  /** A connection has read bulk data. */
  bulkRead(): void {
    this.#bulkReads++;
  }

  /** See `PeerRunner.readBreak`. */
  async take(blockedMs: number): Promise<void> {
    const endsAt = performance.now() + breakShare * blockedMs;
    // If the handler ran from a socket read, the first turn ends without polling other sockets. So wait for another.
    await nextTurn();
    while (this.#seenReads !== this.#bulkReads && performance.now() < endsAt) {
      this.#seenReads = this.#bulkReads;
      await sleep(silenceShare * blockedMs);
      await nextTurn();
    }
  }
}
