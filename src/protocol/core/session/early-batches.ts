import { Heap } from "../collections/heap.ts";
import type { Straight } from "../model/message.ts";
import { broadcastLimits } from "./lane.ts";

/** A `straight` frame, and whether it came from a zone relay instead of its publisher. */
export interface Arrival {
  readonly frame: Straight;
  readonly isPassed: boolean;
}

/** More than a publisher has in flight. A frame beyond it is dropped, and retransmitted for lack of an ack. */
const maxBytes = 2 * broadcastLimits.backlogBytes;

/**
 * Holds back the frames of one publisher that have overtaken their predecessor, because one of the two went through a
 * zone relay. Acks are cumulative, so a frame that was accepted early would hide the loss of the earlier one.
 *
 * Specification: docs/internals/protocol/broadcast.md#zone-relays
 */
export class EarlyBatches {
  readonly #heap = new Heap<Arrival & { readonly bytes: number; place: number }>(
    (one, other) => one.frame.after! < other.frame.after!,
  );
  #bytes = 0;

  /** All frames, in the order of their numbers. */
  get frames(): Straight[] {
    return this.#heap.items.map(({ frame }) => frame).sort((one, other) => one.number - other.number);
  }

  /** @param frame - must have `after` */
  add({ frame, isPassed }: Arrival, bytes: number): void {
    if (this.#bytes + bytes > maxBytes) return;
    this.#bytes += bytes;
    this.#heap.add({ frame, isPassed, bytes, place: 0 });
  }

  /** Removes a frame whose predecessor has at most this number. @returns undefined if there is none */
  takeAfter(number: number): Arrival | undefined {
    const [first] = this.#heap.items;
    if (first === undefined || first.frame.after! > number) return undefined;
    this.#bytes -= first.bytes;
    return this.#heap.remove(first);
  }
}
