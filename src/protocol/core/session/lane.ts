/**
 * The send queue of a lane, and all limits on what a session holds for a process that does not read.
 *
 * | lane | carries | when it is full |
 * |---|---|---|
 * | control | acks, cancellations, credits | never refused: each belongs to a call or a frame that was admitted |
 * | reliable | messages and requests to one peer | the call fails with `busy` |
 * | | replies | an answer is replaced by a short failure |
 * | drop-oldest | broadcasts | the oldest is dropped. Gossip repairs it, or the reader gets a loss report |
 *
 * A session also holds one incomplete payload that it receives: see `slicer.ts`. The lanes feed a link's write buffer.
 * That buffer counts as congested from 1 MiB on, and the drop-oldest lane then waits. `api/outbound/send-buffer.ts`
 * lists what is buffered before it reaches the lanes. Retained batches share their memory with the history.
 */

import { Queue } from "../collections/queue.ts";
import { broken } from "../invariant.ts";
import type { Writable } from "../writable.ts";

/** Limits of the reliable lane. */
export const reliableLimits = {
  /** Limit for unacknowledged payload. It stays below the 1 MiB at which the shared connection counts as congested. */
  windowBytes: 786_432,
  /**
   * The window for unsliced frames is the amount acknowledged in about the last second, but at least this. The full
   * window could occupy a slow uplink for so long that probes would time out.
   */
  windowMinBytes: 65_536,
  /** Limit for unacknowledged frames. The byte limit alone would allow any number of empty payloads. */
  windowFrames: 1_024,
  /** Limits for queued messages and requests. A larger payload is still accepted if no other is queued. */
  requestBytes: 16_777_216,
  requests: 10_000,
  /** Limit for the queued replies of all sessions together. Above it, each session may still queue `windowBytes`. */
  allReplyBytes: 268_435_456,
  /** With this many replies queued, further requests from that process are not accepted. It retransmits them. */
  replies: 100_000,
  /** Failure replies kept for absent requesters, in all sessions together. The oldest session's are dropped first. */
  allParkedReplies: 100_000,
  /** Everything queued fails after this time without an ack, even if the process counts as alive. */
  timeoutMs: 30_000,
} as const;

/** Limits of the drop-oldest lane. All sessions share the memory of a batch. */
export const broadcastLimits = {
  /** Limit for unacknowledged bytes: enough for 1 Gbit/s at a round trip of 30 ms. */
  windowBytes: 4_194_304,
  /** Backpressure starts when this many bytes are queued for a subscriber that acknowledges promptly. */
  backlogBytes: 8_388_608,
  /** The backpressure threshold for any other subscriber. It leaves capacity for one more batch. */
  laggingBytes: 31_457_280,
  /** Limit for the queued bytes. Beyond it, the oldest batch is dropped. */
  queueBytes: 33_554_432,
} as const;

/** Limits for the frames that a relay queues while it dials their destination: 16 MiB over all concurrent dials. */
export const transitLimits = { frames: 64, frameBytes: 4_096 } as const;

/** A go-back-N send queue. Items stay until a cumulative ack covers them, and written items precede unwritten ones. */
export class LaneQueue<Item extends { readonly bytes: number }> extends Queue<Item> {
  readonly bytes: number = 0;
  readonly writtenCount: number = 0;
  readonly writtenBytes: number = 0;
  /** The oldest item that is not written. */
  readonly next: Item | undefined = undefined;
  readonly #writable: Writable<LaneQueue<Item>> = this;

  override push(item: Item): void {
    super.push(item);
    this.#writable.bytes += item.bytes;
    this.#writable.next ??= item;
  }

  /** Marks {@link next} as written. */
  advance(): void {
    this.#writable.writtenBytes += (this.next ?? broken("only a queued item is written")).bytes;
    this.#writable.next = ++this.#writable.writtenCount < this.size ? this.at(this.writtenCount) : undefined;
  }

  /** Go-back-N: all items must be written again, because their route has changed. */
  rewind(): void {
    this.#writable.writtenCount = this.#writable.writtenBytes = 0;
    this.#writable.next = this.first;
  }

  override shift(): Item {
    const item = super.shift() ?? broken("only a queued item is removed");
    this.#writable.bytes -= item.bytes;
    if (this.writtenCount === 0) this.#writable.next = this.first;
    else {
      this.#writable.writtenCount--;
      this.#writable.writtenBytes -= item.bytes;
    }
    if (this.size === 0 && (this.bytes !== 0 || this.writtenBytes !== 0)) broken("an empty lane has no bytes");
    return item;
  }

  /** Removes the unwritten items that match. @returns them, in order */
  takeUnwritten(matches: (item: Item) => boolean): Item[] {
    const taken: Item[] = [];
    for (const [index, item] of this.takeAll().entries()) {
      if (index >= this.writtenCount && matches(item)) taken.push(item);
      else super.push(item);
    }
    for (const { bytes } of taken) this.#writable.bytes -= bytes;
    this.#writable.next = this.at(this.writtenCount);
    return taken;
  }
}
