/**
 * Large payloads cross a link in slices, so that other frames pass them.
 *
 * What is written can't be overtaken, and the kernel buffers seconds of a slow link. So the slices under way have a
 * window of their own, which follows the queueing delay as in LEDBAT (RFC 6817).
 */
import { type Content, NewBatch } from "../batch.js";
import type { Direct } from "../message.js";

/** Slow start begins with about the initial window of TCP (RFC 6928), so it adds little to a new link's own. */
const firstWindowBytes = 16_384;
/** Half a second at 128 kbit/s, which probes on the same uplink can wait. */
const windowMinBytes = 8_192;
/** The last slice may exceed the window, so it must be a small part of it. */
const slicesPerWindow = 4;
/** Small frames wait about this long behind slices, as in LEDBAT. More would overflow the queues of usual routers. */
const targetDelayMs = 100;
/** A round trip over a satellite. */
const baseDelayMaxMs = 600;
/** Acks within this time count as one arrival. */
const bunchMs = 50;
/** The note of a slice: its offset, the size of the whole, and in the last one the message's own note. */
const sliceNote = /^slice (\d+) (\d+) (.*)/;

/** The window for the slices of one session, or the fragments of one link. */
export class SliceWindow {
  /** Payload of the slices that are written or next in turn. */
  usedBytes = 0;
  #bytes = firstWindowBytes;
  #baseDelayMs = baseDelayMaxMs;
  /** The last two arrivals of acks. */
  #ackedAt = Number.NEGATIVE_INFINITY;
  #ackedBeforeAt = Number.NEGATIVE_INFINITY;
  readonly #maxBytes: number;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get sliceBytes(): number {
    return Math.floor(this.#bytes / slicesPerWindow);
  }

  get hasRoom(): boolean {
    return this.usedBytes < this.#bytes;
  }

  /** A slice has its ack. In a round trip the window takes the size that meets the target, but at most doubles. */
  measured(now: number, bytes: number, delayMs: number, lagMs = 0): void {
    // On a slow link even the first slice queues behind itself, so the base has a limit.
    this.#baseDelayMs = Math.min(this.#baseDelayMs, Math.max(0, delayMs));
    if (now - this.#ackedAt > bunchMs) [this.#ackedBeforeAt, this.#ackedAt] = [this.#ackedAt, now];
    // A slow link spaces its acks. If a whole window has them at once, it has waited for a busy receiver.
    const isSpaced = this.#ackedBeforeAt > now - delayMs + bunchMs;
    // A slice and its ack wait for four turns of busy event loops. That is no delay of the link.
    const gain = (this.#baseDelayMs + targetDelayMs + 4 * lagMs) / Math.max(1, delayMs) - 1;
    const step = bytes * (gain < 0 && !isSpaced ? 1 : Math.min(1, gain));
    // A window that is not used proves nothing (RFC 7661).
    if (step > 0 && 2 * this.usedBytes < this.#bytes) return;
    this.#bytes = Math.max(windowMinBytes, Math.min(this.#maxBytes, this.#bytes + step));
  }
}

/** A part of a message. */
export function sliceOf({ topic, payload, note = "" }: Content, offset: number, bytes: number): Content {
  const own = offset + bytes < payload.length ? "" : note;
  return { topic, payload: payload.subarray(offset, offset + bytes), note: `slice ${offset} ${payload.length} ${own}` };
}

/** Joins the slices of one session. Their sender cuts one message at a time, and may give it up at any point. */
export class SliceJoiner {
  /** What has come of an incomplete payload. Only this class changes it. */
  bytes = 0;
  #payload: Uint8Array | undefined;

  /** @returns the whole message, `more` before its last slice, or `refused` for a slice that continues nothing */
  take(frame: Direct, maxPayloadBytes: number): Direct | "more" | "refused" {
    const head = frame.batch.notes && sliceNote.exec(frame.batch.notes[0]!);
    if (!head) return frame;
    const [offset, total] = [Number(head[1]), Number(head[2])];
    const { topic, payload: slice } = frame.batch.messages[0]!;
    if (offset + slice.length > total || total > maxPayloadBytes) return "refused";
    if (offset === 0) [this.#payload, this.bytes] = [new Uint8Array(total), 0];
    const payload = this.#payload;
    if (payload?.length !== total || offset !== this.bytes) return "refused";
    payload.set(slice, offset);
    this.bytes += slice.length;
    if (this.bytes < total) return "more";
    [this.#payload, this.bytes] = [undefined, 0];
    return { ...frame, batch: new NewBatch(frame.batch, [{ topic, payload, note: head[3] || undefined }]) };
  }
}
