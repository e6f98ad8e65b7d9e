/** Cuts frames into the fragments that the core asks for: see `core/links/send-queue.ts`. */
import { Queue } from "../../../protocol/core/collections/queue.ts";
import type { Message } from "../../../protocol/core/model/message.ts";
import { fragmentCode, fragmentMaxBytes } from "../../../protocol/wire/native/fragments.ts";
import { FrameWriter } from "../../../protocol/wire/native.ts";

/**
 * Fragments one frame at a time for a connection, and matches acknowledgements to fragments in FIFO order.
 *
 * Specification: docs/internals/protocol/connections.md, "Fragmentation".
 */
export class Fragmenter {
  readonly #writer: FrameWriter;
  readonly #encoder = new FrameWriter();
  /**
   * The unsent rest of the current frame. These pieces point into the batch's memory, which the core holds until it has
   * sent the last part.
   */
  #pieces: Uint8Array[] = [];
  #frameBytes = 0;
  /** For each unacknowledged fragment, whether the core awaits its ack. A part can take several fragments. */
  readonly #unacked = new Queue<boolean>();

  constructor(writer: FrameWriter) {
    this.#writer = writer;
  }

  /** See `FragmentEffects.send`. @throws RangeError like `FrameWriter.add`. The parts of that frame are then empty */
  write(message: Message, from: number, to: number): void {
    try {
      if (from === 0) this.#encode(message);
    } finally {
      this.#cut(Math.floor(to * this.#frameBytes) - Math.floor(from * this.#frameBytes));
    }
  }

  /** Writes an empty fragment, which the other side acknowledges like any other. */
  requestAck(): void {
    this.#writer.addRaw(fragmentCode);
    this.#unacked.push(true);
  }

  /** Records an ack. @returns whether the core is waiting for it */
  acked(): boolean {
    return this.#unacked.shift() === true;
  }

  #encode(message: Message): void {
    this.#frameBytes = 0;
    this.#encoder.add(message);
    this.#frameBytes = this.#encoder.bytes;
    this.#pieces = this.#encoder.take();
  }

  #cut(bytes: number): void {
    if (bytes === 0) this.requestAck();
    for (let leftBytes = bytes; leftBytes > 0;) {
      const piece = this.#pieces.shift()!;
      const body = piece.subarray(0, Math.min(leftBytes, fragmentMaxBytes));
      if (body.length < piece.length) this.#pieces.unshift(piece.subarray(body.length));
      leftBytes -= body.length;
      this.#writer.addRaw(fragmentCode, body);
      this.#unacked.push(leftBytes === 0);
    }
  }
}
