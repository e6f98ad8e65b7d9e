/**
 * Large payloads cross a link in slices, so that other frames pass them. `timing/uplink-window.ts` admits each slice.
 */
import { type Content, NewBatch } from "../model/batch.js";
import type { Direct } from "../model/message.js";

/** The note of a slice: its offset, the size of the whole, and in the last one the message's own note. */
const sliceNote = /^slice (\d+) (\d+) (.*)/;

/** A part of a message. */
export function sliceOf({ topic, payload, note = "" }: Content, offset: number, bytes: number): Content {
  const own = offset + bytes < payload.length ? "" : note;
  return { topic, payload: payload.subarray(offset, offset + bytes), note: `slice ${offset} ${payload.length} ${own}` };
}

/**
 * Reassembles sliced payloads. It holds at most one, because the sender slices one at a time. The sender may abandon a
 * payload at any point, so a slice at offset 0 always starts a new one.
 *
 * Specification: docs/internals/protocol/sessions.md#slices
 */
export class SliceJoiner {
  #bytes = 0;
  #payload: Uint8Array | undefined;

  /** The bytes received so far of an incomplete payload. */
  get bytes(): number {
    return this.#bytes;
  }

  /** @returns the whole message, `more` before its last slice, or `refused` for a slice that continues nothing */
  take(frame: Direct, maxPayloadBytes: number): Direct | "more" | "refused" {
    const head = frame.batch.notes && sliceNote.exec(frame.batch.notes[0]!);
    if (!head) return frame;
    const [offset, total] = [Number(head[1]), Number(head[2])];
    const { topic, payload: slice } = frame.batch.messages[0]!;
    if (offset + slice.length > total || total > maxPayloadBytes) return "refused";
    if (offset === 0) [this.#payload, this.#bytes] = [new Uint8Array(total), 0];
    const payload = this.#payload;
    if (payload?.length !== total || offset !== this.#bytes) return "refused";
    payload.set(slice, offset);
    this.#bytes += slice.length;
    if (this.#bytes < total) return "more";
    [this.#payload, this.#bytes] = [undefined, 0];
    return { ...frame, batch: new NewBatch(frame.batch, [{ topic, payload, note: head[3] || undefined }]) };
  }
}
