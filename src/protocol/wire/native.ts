/**
 * Hearsay's own protocol: bytes ⇄ {@link Message}. docs/internals/protocol/ describes the format.
 *
 * Each side of a connection sends a preamble of four bytes, then frames: the length of the body in four bytes, a type
 * in one, the body. The length has a fixed place and size. So a writer can fill it in last, and a reader knows after
 * five bytes whether it wants the rest.
 *
 * A batch is encoded once, by its publisher. All others pass on the same bytes.
 */

import type { Message } from "../core/model/message.ts";
import type { AckTiming } from "../core/timing/ack-delay.ts";
import { batchFrameMaxBytes, encodeBatch } from "./native/batch.ts";
import { ByteReader } from "./native/byte-reader.ts";
import { ByteWriter, frameHeadBytes } from "./native/byte-writer.ts";
import { datagramOfferCode, offerBytes } from "./native/datagrams.ts";
import { fragmentAckBody, fragmentAckCode, fragmentCode, fragmentMaxBytes } from "./native/fragments.ts";
import { rawMemory, recycle } from "./native/memory.ts";
import { type Codec, codecs, firstSkippable } from "./native/messages.ts";
import { distrustAlert, framingVersion, preamble, preambleMagic } from "./native/preamble.ts";
import { Malformed, type NativeRefusal } from "./refusals.ts";

export { encodeBatch } from "./native/batch.ts";
export type { NativeRefusal } from "./refusals.ts";

/** Largest payload in bytes, unless the network has another limit. */
export const defaultMaxPayloadBytes = 1_048_576;

/** Maximum size of a frame's body, if it has no batch. */
export const maxPlainBodyBytes = 65_536;

/** From this size on, a batch is sent without a copy. Smaller ones cost less to copy than to send separately. */
export const referencedBytes = 2048;

/** The first bytes of a connection, from either side. Each call returns a new array. */
export function nativePreamble(): Uint8Array {
  return Uint8Array.from(preamble);
}

/** Sent in place of the preamble, or of a frame, to a side that is not trusted. */
export function distrustNotice(): Uint8Array {
  return Uint8Array.from(distrustAlert);
}

/** The frame of one message. For many messages, use {@link FrameWriter}. */
export function encodeNative(message: Message): Uint8Array {
  const writer = new FrameWriter();
  writer.add(message);
  const pieces = writer.take();
  if (pieces.length === 1) return pieces[0]!;
  const whole = new Uint8Array(pieces.reduce((sum, piece) => sum + piece.length, 0));
  let at = 0;
  for (const piece of pieces) {
    whole.set(piece, at);
    at += piece.length;
  }
  return whole;
}

/**
 * The same message with a batch is usually written to many links in a row, so its encoded frame is cached if the batch
 * is small.
 */
let lastMessage: Message | undefined;
let lastFrame: Uint8Array;

/**
 * Encodes the messages for one link into a few buffers. Call {@link add} for each message during a turn of the event
 * loop, and then {@link take} the buffers to send them together.
 */
export class FrameWriter {
  /** Number of bytes that {@link take} will return. Only this class changes it. */
  bytes = 0;
  /** Whether unsigned direct messages encode their notes as fields, not in the topic list. See `encodeBatch`. */
  hasNoteFields = false;
  readonly #to = new ByteWriter();
  /** Another writer's frame, while it is the only one queued here. It is copied only if a second frame follows. */
  #shared: Uint8Array | undefined;

  /**
   * Appends a message. A large batch is not copied, so the caller must hold it until its bytes are sent.
   *
   * @throws RangeError for a message that every reader would refuse: a number that is not a safe integer, a string of
   *   more than 255 bytes, or a list above its limit. Nothing of it is written. The size of payloads is not checked
   */
  add(message: Message): void {
    const to = this.#to;
    if (this.#shared !== undefined) to.copyFrame(this.#shared);
    this.#shared = undefined;
    if (message === lastMessage) {
      if (this.bytes === 0) this.#shared = lastFrame;
      else to.copyFrame(lastFrame);
      this.bytes += lastFrame.length;
      return;
    }
    const codec = codecs[message.type] as Codec<Message>;
    to.beginFrame(codec.code);
    let tail: Uint8Array | undefined;
    try {
      codec.write(to, message);
      if ("batch" in message) {
        // Broadcasts and signed frames are forwarded unchanged, so they use the one encoding that a signature covers.
        const isForReader = message.type === "direct" && message.proof === undefined;
        const bytes = encodeBatch(message.batch, isForReader && this.hasNoteFields);
        if (bytes.length >= referencedBytes) tail = bytes;
        else to.raw(bytes);
      } else if (to.bodyBytes > maxPlainBodyBytes) {
        throw new RangeError(`a ${message.type} of ${to.bodyBytes} bytes, of at most ${maxPlainBodyBytes}`);
      }
    } catch (error) {
      to.dropFrame();
      throw error;
    }
    this.bytes += to.endFrame(tail);
    if (tail !== undefined || (message.type !== "straight" && message.type !== "gossip")) return;
    lastMessage = message;
    lastFrame = to.lastFrame();
  }

  /** Appends a frame that is not a message. Its body is not copied, and must not change. */
  addRaw(code: number, body?: Uint8Array): void {
    this.#beginRaw(code);
    this.bytes += this.#to.endFrame(body);
  }

  /** Appends the ack of a fragment. */
  addFragmentAck(timing: AckTiming): void {
    this.#beginRaw(fragmentAckCode);
    fragmentAckBody.write(this.#to, timing);
    this.bytes += this.#to.endFrame(undefined);
  }

  #beginRaw(code: number): void {
    if (this.#shared !== undefined) this.#to.copyFrame(this.#shared);
    this.#shared = undefined;
    this.#to.beginFrame(code);
  }

  /** Everything added since the last call, to be sent in this order. These bytes will not change. */
  take(): Uint8Array[] {
    const shared = this.#shared;
    this.#shared = undefined;
    this.bytes = 0;
    return shared === undefined ? this.#to.take() : [shared];
  }
}

/** The result of one call to a reader. If there is a refusal, the messages preceded it and are still valid. */
export interface NativeReading {
  readonly messages: Message[];
  readonly refusal?: NativeRefusal;
}

/** What a reader must know of its network. */
export interface NativeReaderOptions {
  /** Largest payload in bytes. Default: {@link defaultMaxPayloadBytes}. */
  readonly maxPayloadBytes?: number | undefined;
  /** Callbacks for each complete fragment and each fragment ack. Without them, both kinds of frame are skipped. */
  readonly fragments?: { received(): void; acked(timing: AckTiming): void };
  /** Gets each offer to take datagrams, as a view that it must not keep. Without it, that frame is skipped. */
  readonly onOffer?: ((offer: Uint8Array) => void) | undefined;
}

/** What comes next in the stream. `skip`: the body of a frame of unknown type. */
type Part = "preamble" | "head" | "body" | "skip" | "fragment" | "fragment-ack" | "offer";

const codecByCode: readonly (Codec<Message> | undefined)[] = codecTable();
const nothing = new Uint8Array(0);

/**
 * Reads one direction of one connection, from its first byte. Call {@link push} with everything that arrives.
 *
 * It never throws, and ignores all bytes after a refusal. It holds at most one frame and one fragmented frame, in
 * memory that grows with them.
 */
export class NativeReader {
  /** Number of bytes that wait for the rest of their frame. Only this class changes it. */
  heldBytes = 0;
  readonly #batchFrameMaxBytes: number;
  readonly #from: ByteReader;
  readonly #fragments: NativeReaderOptions["fragments"];
  readonly #onOffer: NativeReaderOptions["onOffer"];
  /** The reader for the bodies of fragments, created when the first one arrives. */
  #inner: NativeReader | undefined;
  #part: Part = "preamble";
  /** Size of the current part in bytes. */
  #wanted = preamble.length;
  #codec: Codec<Message> | undefined;
  #held: Uint8Array = nothing;
  #dead = false;

  constructor(options: NativeReaderOptions = {}) {
    const { maxPayloadBytes = defaultMaxPayloadBytes } = options;
    this.#batchFrameMaxBytes = batchFrameMaxBytes(maxPayloadBytes);
    this.#from = new ByteReader(maxPayloadBytes);
    this.#fragments = options.fragments;
    this.#onOffer = options.onOffer;
  }

  /** Takes the next bytes, and reads all complete frames. The caller may reuse the bytes afterwards. */
  push(bytes: Uint8Array): NativeReading {
    const messages: Message[] = [];
    if (this.#dead) return { messages };
    // Views of a Node.js `Buffer` would be Buffers: slower to make, and their `slice` does not copy.
    const chunk = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
    let at = 0;
    try {
      while (true) {
        if (this.#part === "fragment") at = this.#readFragment(chunk, at, messages);
        const missing = this.#wanted - this.heldBytes;
        if (missing > chunk.length - at) {
          if (at < chunk.length) this.#hold(chunk, at, chunk.length);
          return { messages };
        }
        const isAlone = this.heldBytes > 0;
        if (isAlone) this.#hold(chunk, at, at + missing);
        const part = isAlone ? this.#takeHeld() : chunk;
        const start = isAlone ? 0 : at;
        at += missing;
        if (this.#part === "head") {
          this.#readHead(part, start);
          continue;
        }
        if (this.#part === "body") messages.push(this.#readBody(part, start, isAlone));
        else if (this.#part === "fragment-ack") this.#readFragmentAck(part, start);
        else if (this.#part === "offer") this.#onOffer?.(part.subarray(start, start + offerBytes));
        else if (this.#part === "preamble") checkPreamble(part, start);
        this.#part = "head";
        this.#wanted = frameHeadBytes;
      }
    } catch (error) {
      if (!(error instanceof Malformed)) throw error;
      this.#dead = true;
      this.#takeHeld();
      return { messages, refusal: { reason: error.reason, message: error.message } };
    } finally {
      this.#from.begin(nothing, 0, 0);
    }
  }

  /** The other side has ended. Returns a refusal if that was in the middle of a frame. Holds nothing afterwards. */
  end(): NativeRefusal | undefined {
    const begun = this.heldBytes > 0 || (this.#part !== "head" && this.#part !== "preamble");
    const incomplete = begun && !this.#dead;
    this.#dead = true;
    this.#takeHeld();
    if (!incomplete) return undefined;
    return { reason: "incomplete", message: "the connection ended in the middle of a frame" };
  }

  #readHead(bytes: Uint8Array, start: number): void {
    // Multiply the highest byte, because a shift would make lengths from 2^31 on negative.
    const length =
      bytes[start]! * 0x100_0000 + ((bytes[start + 1]! << 16) | (bytes[start + 2]! << 8) | bytes[start + 3]!);
    const code = bytes[start + 4]!;
    const codec = codecByCode[code];
    if (codec === undefined && code < firstSkippable) throw new Malformed("unknown-type", `a frame of type ${code}`);
    const isFragment = code === fragmentCode && this.#fragments !== undefined;
    const limit = codec?.carriesBatch ? this.#batchFrameMaxBytes : isFragment ? fragmentMaxBytes : maxPlainBodyBytes;
    if (length > limit) {
      checkDistrust(bytes, start);
      throw new Malformed("too-long", `a frame of type ${code} with ${length} bytes, of at most ${limit}`);
    }
    this.#codec = codec;
    this.#part = codec === undefined ? "skip" : "body";
    this.#wanted = length;
    if (isFragment) this.#part = "fragment";
    else if (code === fragmentAckCode && this.#fragments !== undefined) this.#part = "fragment-ack";
    else if (code === datagramOfferCode && length >= offerBytes) this.#part = "offer";
  }

  /** Bytes after the known fields are ignored, so that a later release can add more. */
  #readFragmentAck(bytes: Uint8Array, start: number): void {
    this.#from.begin(bytes, start, start + this.#wanted);
    this.#fragments!.acked(fragmentAckBody.read(this.#from));
  }

  /** Consumes the available bytes of a fragment. @returns the offset after them */
  #readFragment(chunk: Uint8Array, at: number, messages: Message[]): number {
    if (this.#inner === undefined) {
      this.#inner = new NativeReader({ maxPayloadBytes: this.#from.maxPayloadBytes });
      this.#inner.push(nativePreamble());
    }
    const body = chunk.subarray(at, at + this.#wanted);
    const { messages: read, refusal } = this.#inner.push(body);
    for (const message of read) messages.push(message);
    if (refusal !== undefined) throw new Malformed(refusal.reason, `in a fragment: ${refusal.message}`);
    this.#wanted -= body.length;
    if (this.#wanted === 0) {
      this.#part = "head";
      this.#wanted = frameHeadBytes;
      this.#fragments!.received();
    }
    return at + body.length;
  }

  /** Reads a frame's body. `isAlone`: `bytes` holds nothing but that body. */
  #readBody(bytes: Uint8Array, start: number, isAlone: boolean): Message {
    this.#from.begin(bytes, start, start + this.#wanted, isAlone);
    const codec = this.#codec!;
    try {
      const message = codec.read(this.#from);
      if (!codec.open) this.#from.finish();
      return message;
    } catch (error) {
      if (!(error instanceof Malformed)) throw error;
      throw new Malformed(error.reason, `in a frame of type ${codec.code}: ${error.message}`);
    }
  }

  /**
   * Keeps the bytes of an incomplete part. The buffer grows fivefold as bytes arrive. So a false length costs little
   * memory, and the first TLS record of 16 KiB allocates enough for a full batch.
   */
  #hold(bytes: Uint8Array, start: number, end: number): void {
    if (this.#part === "skip") {
      this.#wanted -= end - start;
      return;
    }
    const total = this.heldBytes + end - start;
    if (total > this.#held.length) {
      const larger = rawMemory(Math.min(this.#wanted, Math.max(5 * total, 1024)));
      larger.set(this.#held.subarray(0, this.heldBytes));
      recycle(this.#held);
      this.#held = larger;
    }
    this.#held.set(bytes.subarray(start, end), this.heldBytes);
    this.heldBytes = total;
  }

  #takeHeld(): Uint8Array {
    const held = this.#held;
    this.#held = nothing;
    this.heldBytes = 0;
    return held;
  }
}

/** Detects the TLS alert that rejects an untrusted peer. It can't be a frame header, which would announce 353 MB. */
function checkDistrust(bytes: Uint8Array, start: number): void {
  if (!distrustAlert.slice(0, preamble.length).every((byte, index) => bytes[start + index] === byte)) return;
  throw new Malformed("untrusted", "this program has no secret that the other side accepts");
}

function checkPreamble(bytes: Uint8Array, start: number): void {
  checkDistrust(bytes, start);
  if (!preambleMagic.every((byte, index) => bytes[start + index] === byte)) {
    throw new Malformed("no-preamble", "the connection does not begin with the preamble");
  }
  const version = bytes[start + preambleMagic.length]!;
  if (version !== framingVersion) {
    throw new Malformed("other-version", `frames of version ${version}; this program reads version ${framingVersion}`);
  }
}

function codecTable(): (Codec<Message> | undefined)[] {
  const table = new Array<Codec<Message> | undefined>(256).fill(undefined);
  for (const codec of Object.values(codecs) as Codec<Message>[]) table[codec.code] = codec;
  return table;
}
