/**
 * A large payload would block its connection, so it is sent in slices with other frames in between.
 * `timing/uplink-window.ts` paces the slices.
 */
import { type Content, NewBatch } from "../model/batch.ts";
import type { Direct } from "../model/message.ts";

/** A slice's header, stored in `note`: its offset, the total size and, in the last slice, the original note. */
const sliceNote = /^slice (\d+) (\d+) (.*)/;

/** Creates the slice that carries `bytes` of a message's payload, starting at `offset`. */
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

  /** @returns the complete message, `more` if slices are missing, or `refused` for an oversized or misplaced slice */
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
