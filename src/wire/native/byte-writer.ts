/**
 * Writes frames into few buffers.
 *
 * Bytes that were handed over are never written again, so the writer need not wait until a socket has sent them. The
 * next frames use the rest of the same block, because a new block for each write costs more than the frames in it.
 */
import { type PeerId, peerIdBytes } from "../../core/identity.js";

const encoder = new TextEncoder();
const minBlockBytes = 512;
const maxBlockBytes = 16_384;

/** Size of a frame's head: four bytes for the length of the body, and one for its type. */
export const frameHeadBytes = 5;

/** Maximum size of a text, whose length is one byte. */
export const maxTextBytes = 255;

/** Writes numbers, texts and bytes into frames. Throws a RangeError for a value that every reader would refuse. */
export class ByteWriter {
  #pieces: Uint8Array[] = [];
  #piecesBytes = 0;
  #block: Uint8Array = new Uint8Array(0);
  /** Index in the current block. The bytes from here on are in no piece yet. */
  #pieceStart = 0;
  #frameStart = 0;
  #at = 0;
  #nextBlockBytes = minBlockBytes;

  /** Number of bytes that {@link take} will return. */
  get bytes(): number {
    return this.#piecesBytes + this.#at - this.#pieceStart;
  }

  /** Size of the current frame's body so far. */
  get bodyBytes(): number {
    return this.#at - this.#frameStart - frameHeadBytes;
  }

  beginFrame(typeCode: number): void {
    this.#frameStart = this.#at;
    this.#reserve(frameHeadBytes);
    this.#at += frameHeadBytes;
    this.#block[this.#at - 1] = typeCode;
  }

  /** Ends the frame, and writes its length. */
  endFrame(): void {
    this.#setLength(this.bodyBytes);
  }

  /** Ends the frame with these bytes. They are not copied, so they must not change any more. */
  endFrameWith(bytes: Uint8Array): void {
    this.#setLength(this.bodyBytes + bytes.length);
    this.#cut(this.#at);
    this.#push(bytes);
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
    this.#piecesBytes = 0;
    this.#frameStart = this.#at;
    return pieces;
  }

  /** The bytes that `write` writes. The next call overwrites them. Only for a writer that writes no frames. */
  alone(write: (to: ByteWriter) => void): Uint8Array {
    this.dropFrame();
    write(this);
    return this.#block.subarray(this.#frameStart, this.#at);
  }

  u8(value: number): void {
    this.#check(value, 0xff);
    this.#reserve(1);
    this.#block[this.#at++] = value;
  }

  /** Two bytes, the higher one first. */
  u16(value: number): void {
    this.#check(value, 0xffff);
    this.#reserve(2);
    this.#block[this.#at++] = value >>> 8;
    this.#block[this.#at++] = value & 0xff;
  }

  /** Seven bits a byte, the lowest first. All bytes but the last have the highest bit set. */
  varint(value: number, most = Number.MAX_SAFE_INTEGER): void {
    this.#check(value, most);
    this.#reserve(8);
    this.#at = putVarint(this.#block, this.#at, value);
  }

  peerId(id: PeerId): void {
    this.#reserve(peerIdBytes);
    for (let digit = 0; digit < 2 * peerIdBytes; digit += 2) {
      this.#block[this.#at++] = (hexValue(id.charCodeAt(digit)) << 4) | hexValue(id.charCodeAt(digit + 1));
    }
  }

  /** A text with its length in one byte. */
  text(text: string): void {
    this.#reserve(1 + maxTextBytes);
    const start = this.#at + 1;
    const { read, written } = encoder.encodeInto(text, this.#block.subarray(start, start + maxTextBytes));
    if (read < text.length) throw new RangeError(`a text of more than ${maxTextBytes} bytes`);
    this.#block[this.#at] = written;
    this.#at = start + written;
  }

  /** Copies these bytes. */
  raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#block.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  #setLength(length: number): void {
    const block = this.#block;
    const at = this.#frameStart;
    block[at] = length >>> 24;
    block[at + 1] = length >>> 16;
    block[at + 2] = length >>> 8;
    block[at + 3] = length;
  }

  #reserve(count: number): void {
    if (this.#at + count > this.#block.length) this.#nextBlock(count);
  }

  /** The frames before the current one become a piece; the current one moves to a larger block. */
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
    if (end > this.#pieceStart) this.#push(this.#block.subarray(this.#pieceStart, end));
    this.#pieceStart = end;
  }

  #push(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#pieces.push(bytes);
    this.#piecesBytes += bytes.length;
  }

  #check(value: number, most: number): void {
    if (!Number.isInteger(value) || value < 0 || value > most) throw new RangeError(`${value} is not within 0–${most}`);
  }
}

function hexValue(code: number): number {
  return code < 58 ? code - 48 : code - 87;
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
