/**
 * Output that waits for a slow client, copied into dedicated memory. A string may be a slice of a publisher's whole
 * read, and a small buffer a slice of Node's pool. Without the copy, such slices would keep the traffic of other
 * channels in memory.
 */
import type { Binary } from "./resp/binary.ts";

/** Bytes for a client. A buffer is large, and is shared by all clients that get it. */
export type Piece = Binary | Buffer;

/** Blocks double in size, so that a short backlog is cheap, and a long one has few objects. */
const blockMinBytes = 256;
const blockMaxBytes = 65_536;
const noBlock: Buffer = Buffer.alloc(0);

/** A queue of bytes. */
export class Backlog {
  /** The number of queued bytes. */
  length = 0;
  readonly #buffers: Buffer[] = [];
  #block = noBlock;
  /** The part of the block that is filled, and not in `#buffers` yet. */
  #start = 0;
  #end = 0;

  /** Copies a string, or keeps a buffer. */
  add(piece: Piece): void {
    this.length += piece.length;
    if (typeof piece !== "string") {
      this.#seal();
      this.#buffers.push(piece);
      return;
    }
    for (let at = 0; at < piece.length;) {
      if (this.#end === this.#block.length) this.#newBlock();
      const room = this.#block.length - this.#end;
      this.#end += this.#block.write(piece.slice(at, at + room), this.#end, "latin1");
      at += room;
    }
  }

  /** Removes the oldest buffers, until they have `bytes` together or none is left. */
  take(bytes = Number.POSITIVE_INFINITY): Buffer[] {
    if (this.length <= bytes || this.#buffers.length === 0) this.#seal();
    const before = this.length;
    let count = 0;
    while (count < this.#buffers.length && before - this.length < bytes) this.length -= this.#buffers[count++]!.length;
    if (this.length === 0) [this.#block, this.#start, this.#end] = [noBlock, 0, 0];
    return this.#buffers.splice(0, count);
  }

  #newBlock(): void {
    this.#seal();
    this.#block = Buffer.allocUnsafeSlow(Math.min(blockMaxBytes, Math.max(blockMinBytes, 2 * this.#block.length)));
    this.#start = this.#end = 0;
  }

  #seal(): void {
    if (this.#end > this.#start) this.#buffers.push(this.#block.subarray(this.#start, this.#end));
    this.#start = this.#end;
  }
}
