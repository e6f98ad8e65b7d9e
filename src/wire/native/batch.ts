/**
 * A batch as bytes. Its publisher encodes it once, and all others keep these bytes and pass them on. The messages are
 * checked when the batch arrives, and read only when they are needed.
 *
 * The notes of the messages follow the topics, as further topics that no message names. So a peer of release 0.2 checks
 * the signature of such a batch, passes it on whole, and delivers the payloads as they are.
 */
import type { Address } from "../../core/address.js";
import {
  type Batch,
  batchMax,
  batchMaxBytes,
  batchTopicsMax,
  type Envelope,
  NewBatch,
  notePlaceBytes,
  type Opener,
} from "../../core/batch.js";
import type { PeerId } from "../../core/identity.js";
import { proofBytes } from "../../core/record.js";
import { address as addressField } from "./address.js";
import type { ByteReader } from "./byte-reader.js";
import { ByteWriter, putVarint } from "./byte-writer.js";
import { seq as seqField } from "./fields.js";
import { keptMemory, recycle, sharedMaxBytes } from "./memory.js";

/**
 * Room in a batch beside its payloads: a head, up to 64 topics, an index and a length for each message, a signature.
 */
const batchRoomBytes = 40_960;

/** Room in a frame beside its batch: an id, a signature, and numbers that may grow each time a peer passes it on. */
const frameRoomBytes = 160;

/** Maximum size of a frame with a batch, in a network with this largest payload. */
export function batchFrameMaxBytes(maxPayloadBytes: number): number {
  return Math.max(maxPayloadBytes, batchMaxBytes) + batchRoomBytes + frameRoomBytes;
}

/**
 * The bytes of a batch, the same at each call. Neither they nor the batch may change afterwards.
 *
 * @throws RangeError for a batch that every reader would refuse
 */
export function encodeBatch(batch: Batch): Uint8Array {
  if (batch instanceof ReceivedBatch) return batch.bytes;
  if (!(batch instanceof NewBatch)) return encoded(batch, contentBytes(batch));
  batch.bytes ??= encoded(batch, contentBytes(batch));
  return batch.bytes;
}

/**
 * The batch in its encoded form, which holds no objects for its messages.
 *
 * @param proofOf - returns the signature of these bytes, which has `proofBytes`. Default: no signature
 */
export function sealedBatch(batch: Batch, proofOf?: (bytes: Uint8Array) => Uint8Array): Batch {
  const isSigned = proofOf !== undefined;
  const messageBytes = contentBytes(batch);
  const bytes = encoded(batch, messageBytes, isSigned ? proofBytes : 0);
  const end = bytes.length - (isSigned ? proofBytes : 0);
  if (isSigned) bytes.set(proofOf(bytes.subarray(0, end)), end);
  return new ReceivedBatch(batch, bytes, end - messageBytes, isSigned);
}

const heads = new ByteWriter();

/** @param spareBytes - room after the messages */
function encoded(batch: Batch, messageBytes: number, spareBytes = 0): Uint8Array {
  const { messages, notes } = batch;
  const topics = notes === undefined ? batch.topics : [...batch.topics, ...placesOf(notes)];
  if (messages.length > batchMax || topics.length > batchTopicsMax) {
    throw new RangeError(`a batch of ${messages.length} messages on ${topics.length} topics`);
  }
  const head = heads.alone((to) => {
    to.peerId(batch.origin);
    to.varint(batch.epoch);
    seqField.write(to, batch.seq);
    to.varint(batch.publishedAt);
    addressField.write(to, batch.address);
    to.u8(topics.length);
    for (let i = 0; i < topics.length; i++) to.text(topics[i]!);
    seqField.write(to, messages.length);
  });
  const bytes = keptMemory(head.length + messageBytes + spareBytes);
  bytes.set(head);
  let at = head.length;
  for (let i = 0; i < messages.length; i++) {
    const { topic, payload } = messages[i]!;
    if (topics.length > 1) bytes[at++] = topics.indexOf(topic);
    at = putVarint(bytes, at, payload.length);
    bytes.set(payload, at);
    at += payload.length;
  }
  return bytes;
}

/** The notes as lines of one text, cut into pieces that fit the list of topics. */
function placesOf(notes: readonly string[]): string[] {
  const text = notes.join("\n");
  const places: string[] = [];
  for (let at = 0; at < text.length; at += notePlaceBytes) places.push(text.slice(at, at + notePlaceBytes));
  return places;
}

function contentBytes({ topics, notes, messages }: Batch): number {
  let bytes = topics.length > 1 || notes !== undefined ? messages.length : 0;
  for (let i = 0; i < messages.length; i++) {
    const { length } = messages[i]!.payload;
    bytes += varintBytes(length) + length;
  }
  return bytes;
}

function varintBytes(value: number): number {
  return value < 0x80 ? 1 : value < 0x4000 ? 2 : value < 0x20_0000 ? 3 : value < 0x1000_0000 ? 4 : 5;
}

/** Reads a batch that fills the rest of the body. */
export function readBatch(from: ByteReader): ReceivedBatch {
  const start = from.at;
  const origin = from.peerId();
  const epoch = from.varint();
  const seq = seqField.read(from);
  const publishedAt = from.varint();
  const address = addressField.read(from);
  const topics: string[] = [];
  for (let left = from.u8(); left > 0; left--) topics.push(from.text());
  if (topics.length === 0 || topics.length > batchTopicsMax) from.fail("too-many", `${topics.length} topics`);
  const count = seqField.read(from);
  if (count > batchMax) from.fail("too-many", `${count} messages, of at most ${batchMax}`);
  if (!Number.isSafeInteger(seq + count)) from.fail("bad-number", "a sequence number beyond the last");
  const messagesAt = from.at - start;
  let payloadBytes = 0;
  let lastTopic = 0;
  for (let i = 0; i < count; i++) {
    if (topics.length > 1) lastTopic = Math.max(lastTopic, from.u8());
    if (lastTopic >= topics.length) from.fail("bad-value", "a topic that is not there");
    const length = from.varint();
    if (length > from.maxPayloadBytes) {
      from.fail("too-long", `a payload of ${length} bytes, of at most ${from.maxPayloadBytes}`);
    }
    from.skip(length);
    payloadBytes += length;
  }
  const isSigned = from.left > 0;
  if (isSigned) from.skip(proofBytes);
  from.finish();
  if (from.at - start > Math.max(from.maxPayloadBytes, batchMaxBytes) + batchRoomBytes) {
    from.fail("too-long", `a batch of ${from.at - start} bytes`);
  }
  let notes: string[] | undefined;
  if (lastTopic + 1 < topics.length) {
    notes = topics
      .splice(lastTopic + 1)
      .join("")
      .split("\n", count);
    for (const { length } of notes) payloadBytes += length;
  }
  const head = { origin, epoch, seq, count, publishedAt, address, topics, notes, payloadBytes };
  return new ReceivedBatch(head, from.keep(start), messagesAt, isSigned);
}

/** A batch in its encoded form. */
export class ReceivedBatch implements Batch {
  readonly origin: PeerId;
  readonly epoch: number;
  readonly seq: number;
  readonly count: number;
  readonly publishedAt: number;
  readonly address: Address;
  readonly topics: readonly string[];
  readonly notes: readonly string[] | undefined;
  readonly payloadBytes: number;
  /** Whether the bytes end with a signature of all bytes before it. */
  readonly isSigned: boolean;
  readonly #messagesAt: number;
  /** Undefined after the memory was given back. */
  #bytes: Uint8Array | undefined;
  #holds = 1;

  /** @param messagesAt - index of the first message in the bytes */
  constructor(head: Omit<Batch, "messages" | "open">, bytes: Uint8Array, messagesAt: number, isSigned = false) {
    this.origin = head.origin;
    this.epoch = head.epoch;
    this.seq = head.seq;
    this.count = head.count;
    this.publishedAt = head.publishedAt;
    this.address = head.address;
    this.topics = head.topics;
    this.notes = head.notes;
    this.payloadBytes = head.payloadBytes;
    this.#bytes = bytes;
    this.isSigned = isSigned;
    this.#messagesAt = messagesAt;
  }

  /** The whole batch, as it travels. */
  get bytes(): Uint8Array {
    if (this.#bytes === undefined) throw new Error("a batch was read after its last hold had ended");
    return this.#bytes;
  }

  hold(): void {
    this.#holds++;
  }

  release(): void {
    if (--this.#holds > 0 || this.bytes.length <= sharedMaxBytes) return;
    // The history may drop a batch as it arrives. The same input still delivers it, and passes it on.
    void Promise.resolve().then(() => {
      if (this.#holds > 0 || this.#bytes === undefined) return;
      recycle(this.#bytes);
      this.#bytes = undefined;
    });
  }

  /** Reads the messages again each time, so that a kept batch holds no objects for them. */
  get messages(): readonly Envelope[] {
    const { origin, epoch, publishedAt, address } = this;
    // The payloads are views, and the caller may keep them.
    this.hold();
    return this.#read(this.bytes, (seq, topic, memory, offset, length, note) => {
      const payload = new Uint8Array(memory, offset, length);
      return { origin, epoch, seq, publishedAt, address, topic, payload, note };
    });
  }

  open<Opened>(opener: Opener<Opened>): Opened[] {
    return this.#read(new Uint8Array(this.bytes), opener);
  }

  #read<Opened>(bytes: Uint8Array, opener: Opener<Opened>): Opened[] {
    const { seq, count, topics, notes } = this;
    const hasIndexes = topics.length > 1 || notes !== undefined;
    const { buffer, byteOffset } = bytes;
    const messages: Opened[] = [];
    let at = this.#messagesAt;
    for (let i = 0; i < count; i++) {
      const topic = topics[hasIndexes ? bytes[at++]! : 0]!;
      let length = 0;
      // The length was checked when the batch arrived.
      for (let weight = 1; ; weight *= 0x80) {
        const byte = bytes[at++]!;
        length += (byte & 0x7f) * weight;
        if (byte < 0x80) break;
      }
      messages.push(opener(seq + i, topic, buffer as ArrayBuffer, byteOffset + at, length, notes?.[i] || undefined));
      at += length;
    }
    return messages;
  }
}
