/**
 * Writes frames into few buffers.
 *
 * Bytes that were handed over are never written again, so the writer need not wait until a socket has sent them. The
 * next frames use the rest of the same block, because a new block for each write costs more than the frames in it.
 */
import { type PeerId, peerIdBytes } from "../../core/model/identity.ts";
import { bytesOfId } from "./id-bytes.ts";

const encoder = new TextEncoder();
const minBlockBytes = 512;
const maxBlockBytes = 16_384;
const shortTextMax = 64;

/** Size of a frame's header: four bytes for the length of the body, and one for its type. */
export const frameHeadBytes = 5;

/** Maximum size of a string, whose length is one byte. */
export const maxTextBytes = 255;

/** Writes numbers, strings and bytes into frames. Throws a RangeError for a value that every reader would refuse. */
export class ByteWriter {
  #pieces: Uint8Array[] = [];
  #block: Uint8Array = new Uint8Array(0);
  /** The index in the current block of the first byte that has not been added to `#pieces` yet. */
  #pieceStart = 0;
  #frameStart = 0;
  #at = 0;
  #nextBlockBytes = minBlockBytes;

  /** Size of the current frame's body so far. */
  get bodyBytes(): number {
    return this.#at - this.#frameStart - frameHeadBytes;
  }

  beginFrame(typeCode: number): void {
    this.#frameStart = this.#at;
    if (this.#at + frameHeadBytes > this.#block.length) this.#nextBlock(frameHeadBytes);
    this.#at += frameHeadBytes;
    this.#block[this.#at - 1] = typeCode;
  }

  /**
   * Ends the frame, and writes its length.
   *
   * @param tail - its last bytes. They are not copied, so they must not change any more
   * @returns the size of the whole frame
   */
  endFrame(tail?: Uint8Array): number {
    const block = this.#block;
    const start = this.#frameStart;
    const length = this.#at - start - frameHeadBytes + (tail?.length ?? 0);
    block[start] = length >>> 24;
    block[start + 1] = length >>> 16;
    block[start + 2] = length >>> 8;
    block[start + 3] = length;
    if (tail !== undefined) {
      this.#cut(this.#at);
      this.#pieces.push(tail);
    }
    return frameHeadBytes + length;
  }

  /** The frame that has just ended, without its tail. */
  lastFrame(): Uint8Array {
    return this.#block.subarray(this.#frameStart, this.#at);
  }

  /** Appends a whole frame. */
  copyFrame(frame: Uint8Array): void {
    this.#frameStart = this.#at;
    this.raw(frame);
  }

  /** Removes what was written of the current frame. */
  dropFrame(): void {
    this.#at = this.#frameStart;
  }

  /** All written bytes, to be sent in this order. They will not change. */
  take(): Uint8Array[] {
    this.#cut(this.#at);
    const pieces = this.#pieces;
    this.#pieces = [];
    this.#frameStart = this.#at;
    return pieces;
  }

  /**
   * Encodes values without a frame, and returns their bytes, which the next call overwrites. Don't use this on a writer
   * that also writes frames.
   */
  alone(write: (to: ByteWriter) => void): Uint8Array {
    this.dropFrame();
    write(this);
    return this.lastFrame();
  }

  // Each method checks the capacity inline, because this code mostly runs unoptimized, where a call costs more than
  // writing a field.

  u8(value: number): void {
    if (value !== (value & 0xff)) throw outOfRange(value, 0xff);
    if (this.#at === this.#block.length) this.#nextBlock(1);
    this.#block[this.#at++] = value;
  }

  /** Two bytes, the higher one first. */
  u16(value: number): void {
    if (value !== (value & 0xffff)) throw outOfRange(value, 0xffff);
    this.u8(value >>> 8);
    this.u8(value & 0xff);
  }

  /** Four bytes, the highest first. */
  u32(value: number): void {
    if (value !== value >>> 0) throw outOfRange(value, 0xffff_ffff);
    if (this.#at + 4 > this.#block.length) this.#nextBlock(4);
    for (let shift = 24; shift >= 0; shift -= 8) this.#block[this.#at++] = value >>> shift;
  }

  /** Seven bits a byte, the lowest first. All bytes but the last have the highest bit set. */
  varint(value: number, most = Number.MAX_SAFE_INTEGER): void {
    if (!Number.isInteger(value) || value < 0 || value > most) throw outOfRange(value, most);
    if (this.#at + 8 > this.#block.length) this.#nextBlock(8);
    if (value < 0x80) this.#block[this.#at++] = value;
    else this.#at = putVarint(this.#block, this.#at, value);
  }

  peerId(id: PeerId): void {
    if (this.#at + peerIdBytes > this.#block.length) this.#nextBlock(peerIdBytes);
    this.#block.set(bytesOfId(id), this.#at);
    this.#at += peerIdBytes;
  }

  /** A string with its length in one byte. */
  text(text: string): void {
    if (this.#at + 1 + maxTextBytes > this.#block.length) this.#nextBlock(1 + maxTextBytes);
    const block = this.#block;
    const start = this.#at + 1;
    // Most strings are short and ASCII. For those, the encoder's call into native code costs more than this loop.
    let length = 0;
    if (text.length <= shortTextMax) {
      for (; length < text.length && text.charCodeAt(length) < 0x80; length++)
        block[start + length] = text.charCodeAt(length);
    }
    if (length < text.length) {
      const { read, written } = encoder.encodeInto(text, block.subarray(start, start + maxTextBytes));
      if (read < text.length) throw new RangeError(`a text of more than ${maxTextBytes} bytes`);
      length = written;
    }
    block[this.#at] = length;
    this.#at = start + length;
  }

  /** Copies these bytes. */
  raw(bytes: Uint8Array): void {
    if (this.#at + bytes.length > this.#block.length) this.#nextBlock(bytes.length);
    this.#block.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  /** Allocates a new block. Finished frames are added to `#pieces`, and the unfinished frame is copied to the block. */
  #nextBlock(count: number): void {
    const begun = this.#block.subarray(this.#frameStart, this.#at);
    const block = new Uint8Array(Math.max(this.#nextBlockBytes, 2 * begun.length + count));
    block.set(begun);
    this.#cut(this.#frameStart);
    this.#nextBlockBytes = Math.min(2 * this.#nextBlockBytes, maxBlockBytes);
    this.#block = block;
    this.#pieceStart = this.#frameStart = 0;
    this.#at = begun.length;
  }

  #cut(end: number): void {
    if (end > this.#pieceStart) this.#pieces.push(this.#block.subarray(this.#pieceStart, end));
    this.#pieceStart = end;
  }
}

function outOfRange(value: number, most: number): RangeError {
  return new RangeError(`${value} is not within 0–${most}`);
}

/** Writes a number like {@link ByteWriter.varint}, without checks. @returns the index after it */
export function putVarint(bytes: Uint8Array, start: number, value: number): number {
  let at = start;
  let rest = value;
  // Bit operations take 32 bits. Numbers up to 2^53 need a division.
  for (; rest > 0x7fffffff; rest = Math.floor(rest / 0x80)) bytes[at++] = (rest % 0x80) | 0x80;
  for (; rest >= 0x80; rest >>>= 7) bytes[at++] = (rest & 0x7f) | 0x80;
  bytes[at++] = rest;
  return at;
}
