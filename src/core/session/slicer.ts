/**
 * Large answers cross a link in slices, so that other frames pass them.
 *
 * What is written can't be overtaken, and the kernel buffers seconds of a slow link. So the slices under way have a
 * window of their own, which follows the queueing delay as in LEDBAT (RFC 6817).
 */
import { type Batch, type Content, NewBatch } from "../batch.js";
import { reliableLimits } from "./lane.js";

/** Slow start begins with about the initial window of TCP (RFC 6928), so it adds little to a new link's own. */
const firstWindowBytes = 16_384;
/** Half a second at 128 kbit/s, which probes on the same uplink can wait. */
const windowMinBytes = 8_192;
/** With two slices in a window, one is on the wire while the ack of the other comes back. */
const slicesPerWindow = 2;
/** Small frames wait about this long behind slices. It is above LEDBAT's 100 ms, as our acks wait for an event loop. */
const targetDelayMs = 250;
/** A round trip over a satellite. */
const baseDelayMaxMs = 600;
const notePrefix = '{"slice":';

/** The window for the slices of one session. */
export class SliceWindow {
  /** Payload of the slices that are written or next in turn. */
  usedBytes = 0;
  #bytes = firstWindowBytes;
  #baseDelayMs = baseDelayMaxMs;

  get sliceBytes(): number {
    return Math.floor(this.#bytes / slicesPerWindow);
  }

  get hasRoom(): boolean {
    return this.usedBytes < this.#bytes;
  }

  /** A slice has its ack. The window doubles or halves with each round trip. */
  measured(bytes: number, delayMs: number): void {
    // On a slow link even the first slice queues behind itself, so the base has a limit.
    this.#baseDelayMs = Math.min(this.#baseDelayMs, Math.max(0, delayMs));
    const step = delayMs <= this.#baseDelayMs + targetDelayMs ? bytes : -bytes / 2;
    this.#bytes = Math.max(windowMinBytes, Math.min(reliableLimits.windowBytes, this.#bytes + step));
  }
}

/** A part of an answer. The last one has the answer's own note; the others have their offset in its place. */
export function sliceOf({ topic, payload, note }: Content, offset: number, bytes: number): Content {
  const isLast = offset + bytes >= payload.length;
  return { topic, payload: payload.subarray(offset, offset + bytes), note: isLast ? note : `${notePrefix}${offset}}` };
}

/** Whether more of this answer follows. */
export function isSlice({ notes }: Batch): boolean {
  return notes?.[0]?.startsWith(notePrefix) === true;
}

/** The slices of one answer that have come. */
export class SliceJoiner {
  readonly #payloads: Uint8Array[] = [];
  #bytes = 0;

  /** Ignores a second copy: a sender that has taken this peer for dead sends its slices again, with new numbers. */
  add(slice: Batch, maxPayloadBytes: number): void {
    const { payload, note } = slice.messages[0]!;
    if (note !== `${notePrefix}${this.#bytes}}` || payload.length === 0 || this.#bytes >= maxPayloadBytes) return;
    this.#payloads.push(payload);
    this.#bytes += payload.length;
  }

  whole(last: Batch): Batch {
    const { topic, payload: rest, note } = last.messages[0]!;
    const payload = new Uint8Array(this.#bytes + rest.length);
    let at = 0;
    for (const part of [...this.#payloads, rest]) {
      payload.set(part, at);
      at += part.length;
    }
    return new NewBatch(last, [{ topic, payload, note }]);
  }
}
