/**
 * The frames of the short path.
 *
 * Specification: docs/internals/protocol/formats.md, "The short path".
 */
import { type Bytes, joined, viewOf } from "../messages/payload.ts";

/** The kinds of frames. The index is the code. */
const kinds = ["hello", "welcome", "request", "answer", "failed", "declined"] as const;

/** One frame. Only `hello` and `request` have a `text`, and only `request` and `answer` a payload. */
export interface Frame {
  readonly kind: (typeof kinds)[number];
  /** The number of the call, as its caller has chosen it. */
  readonly call: number;
  /** The ticket of a `hello`, or the topic of a `request`. */
  readonly text: string;
  readonly payload: Uint8Array;
}

/** A frame that was read. */
export interface ReadFrame extends Frame {
  readonly payload: Bytes;
}

/** The length of the frame, its kind, the number of its call, and the length of its text. */
const headBytes = 11;

/**
 * The limit for a frame. A Unix socket buffers little, and a frame that does not fit needs several turns of both event
 * loops. In a busy process each turn can take a whole job, so larger payloads take the peer's connection.
 */
export const frameMaxBytes = 65_536;

/** The highest number of a call. */
export const callMax = 2 ** 30;

/** For a frame without a payload. */
export const noBytes: Uint8Array = new Uint8Array(0);

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

const uint16At = (bytes: Uint8Array, at: number): number => (bytes[at]! << 8) | bytes[at + 1]!;
const uint32At = (bytes: Uint8Array, at: number): number => uint16At(bytes, at) * 0x1_0000 + uint16At(bytes, at + 2);

/** Small frames share blocks of this size, because a buffer for each would cost more than the rest of their encoding. */
const blockBytes = 16_384;
let block = new DataView(new ArrayBuffer(0));
let usedBytes = 0;
/** Most requests have the topic of the one before. */
let lastText = { text: "", bytes: noBytes };

/** @returns undefined if the frame would exceed {@link frameMaxBytes} */
export function encodeFrame({ kind, call, text, payload }: Frame): Bytes | undefined {
  if (text !== "" && text !== lastText.text) lastText = { text, bytes: encoder.encode(text) };
  const textBytes = text === "" ? noBytes : lastText.bytes;
  const length = headBytes + textBytes.length + payload.length;
  if (length > frameMaxBytes) return undefined;
  if (usedBytes + length > block.byteLength) {
    block = new DataView(new ArrayBuffer(Math.max(length, blockBytes)));
    usedBytes = 0;
  }
  block.setUint32(usedBytes, length);
  block.setUint8(usedBytes + 4, kinds.indexOf(kind));
  block.setUint32(usedBytes + 5, call);
  block.setUint16(usedBytes + 9, textBytes.length);
  const bytes = viewOf(block.buffer, usedBytes, length);
  usedBytes += length;
  bytes.set(textBytes, headBytes);
  bytes.set(payload, headBytes + textBytes.length);
  return bytes;
}

/** The length of the frame that begins at `at`. Undefined if its head is malformed. */
function lengthAt(bytes: Bytes, at: number): number | undefined {
  const length = uint32At(bytes, at);
  const isValid =
    length <= frameMaxBytes && length >= headBytes + uint16At(bytes, at + 9) && bytes[at + 4]! < kinds.length;
  return isValid ? length : undefined;
}

/** Splits a stream of bytes into frames. It keeps at most one incomplete frame. */
export class FrameReader {
  readonly #take: (frame: ReadFrame) => void;
  /** The beginning of a frame, in the pieces in which it has arrived. */
  readonly #pieces: Bytes[] = [];
  /** How many more bytes complete the head of that frame, or else the frame. */
  #missingBytes = 0;
  #isBroken = false;

  /** @param take - its payloads share memory with the bytes that were read */
  constructor(take: (frame: ReadFrame) => void) {
    this.#take = take;
  }

  /**
   * Passes on the frames that these bytes complete. A frame is judged by its head, without waiting for the rest.
   *
   * @returns false from the first malformed or oversized frame on, after which no frame is passed on
   */
  read(chunk: Bytes): boolean {
    if (this.#isBroken) return false;
    let bytes = chunk;
    if (this.#pieces.length > 0) {
      this.#pieces.push(chunk);
      this.#missingBytes -= chunk.length;
      if (this.#missingBytes > 0) return true;
      bytes = joined(this.#pieces.splice(0));
    }
    for (let at = 0; at < bytes.length;) {
      const leftBytes = bytes.length - at;
      const length = leftBytes < headBytes ? headBytes : lengthAt(bytes, at);
      this.#isBroken = length === undefined;
      if (length === undefined) return false;
      if (length > leftBytes) {
        this.#pieces.push(bytes.subarray(at));
        this.#missingBytes = length - leftBytes;
        break;
      }
      const textEnd = at + headBytes + uint16At(bytes, at + 9);
      this.#take({
        kind: kinds[bytes[at + 4]!]!,
        call: uint32At(bytes, at + 5),
        text: textEnd === at + headBytes ? "" : decoder.decode(bytes.subarray(at + headBytes, textEnd)),
        payload: bytes.subarray(textEnd, at + length),
      });
      at += length;
    }
    return true;
  }
}
