/**
 * Gives the sockets a break between two long handlers.
 *
 * One turn of the event loop reads only what the kernel has buffered, often about 100 kB. The rest follows within a
 * round trip, and would wait out the next handler. So that handler waits while bulk data keeps arriving. The break is
 * a share of the last handlers' time, so a stream that never ends can't hold the handlers up.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { nextTurn } from "../platform/next-turn.js";

/** The longest break, and the silence that ends it, as shares of the time for which handlers have blocked. */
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
