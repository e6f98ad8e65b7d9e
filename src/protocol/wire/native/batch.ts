/**
 * Encodes and decodes batches. The publisher encodes a batch once, and all other peers store and forward those bytes.
 * The messages are checked when the batch arrives, and read only when they are needed.
 *
 * A note is a field of its message. Broadcasts and signed frames use a second form: see `notes-in-topics.ts`.
 */

import type { Address } from "../../core/model/address.ts";
import {
  type Batch,
  batchMax,
  batchMaxBytes,
  batchTopicsMax,
  type Envelope,
  NewBatch,
  type Opener,
  type Sharing,
} from "../../core/model/batch.ts";
import type { PeerId } from "../../core/model/identity.ts";
import { proofBytes } from "../../core/model/record.ts";
import { address as addressField } from "./address.ts";
import type { ByteReader } from "./byte-reader.ts";
import { ByteWriter, putVarint } from "./byte-writer.ts";
import { seq as seqField } from "./fields.ts";
import { keptMemory, recycle, sharedMaxBytes } from "./memory.ts";
import { lengthWithNotes, notesIn, withNotes } from "./notes-in-topics.ts";

/** Maximum overhead of a batch: a header, up to 64 topics, an index and a length for each message, a signature. */
const batchRoomBytes = 40_960;

/**
 * Maximum overhead of a frame around its batch: an id, a signature, and numbers that may grow each time a peer passes
 * it on.
 */
const frameRoomBytes = 160;

/** Added to the number of topics if each message has a field for its note. */
const noteFieldsFlag = 0x80;
/** One line of ASCII. */
const notePattern = /^[ -~]*$/;
const noteDecoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Maximum size of a frame with a batch, in a network with this largest payload. */
export function batchFrameMaxBytes(maxPayloadBytes: number): number {
  return Math.max(maxPayloadBytes, batchMaxBytes) + batchRoomBytes + frameRoomBytes;
}

/**
 * Encodes a batch. The caller must not change the batch or the returned bytes afterwards.
 *
 * @param mayHaveNoteFields - true for an unsigned direct message. Other batches get the same bytes at each call
 * @throws RangeError for a batch that every reader would refuse
 */
export function encodeBatch(batch: Batch, mayHaveNoteFields = false): Uint8Array {
  if (batch instanceof ReceivedBatch && (mayHaveNoteFields || !batch.hasNoteFields)) return batch.bytes;
  if (mayHaveNoteFields && batch.notes !== undefined) return encoded(batch, true).bytes;
  if (!(batch instanceof NewBatch)) return encoded(batch, false).bytes;
  batch.bytes ??= encoded(batch, false).bytes;
  return batch.bytes;
}

/**
 * Returns the signature of these bytes, which is `proofBytes` long. It may write the signature into `room`, and return
 * that.
 */
export type Prover = (bytes: Uint8Array, room?: Uint8Array) => Uint8Array;

/**
 * The batch in its encoded form, which holds no objects for its messages.
 *
 * @param proofOf - default: no signature
 */
export function sealedBatch(batch: Batch, proofOf?: Prover): Batch {
  const isSigned = proofOf !== undefined;
  const { bytes, layout } = encoded(batch, false, isSigned ? proofBytes : 0);
  const end = bytes.length - proofBytes;
  if (isSigned) bytes.set(proofOf(bytes.subarray(0, end), bytes.subarray(end)), end);
  return new ReceivedBatch(batch, bytes, layout, isSigned);
}

/** Where the messages are in the bytes of a batch, and which fields they have besides their payloads. */
interface Layout {
  readonly messagesAt: number;
  readonly hasIndexes: boolean;
  readonly hasNoteFields: boolean;
  /** The length of the largest payload. */
  readonly largestBytes: number;
}

const heads = new ByteWriter();

/** @param spareBytes - space to reserve after the messages */
function encoded(batch: Batch, hasNoteFields: boolean, spareBytes = 0): { bytes: Uint8Array; layout: Layout } {
  const { notes } = batch;
  const messages = batch instanceof NewBatch ? batch.contents : batch.messages;
  const topics = notes === undefined || hasNoteFields ? batch.topics : withNotes(batch.topics, notes);
  const listed = notes === undefined ? topics.length : lengthWithNotes(batch.topics, notes);
  if (messages.length > batchMax || listed > batchTopicsMax) {
    throw new RangeError(`a batch of ${messages.length} messages on ${listed} topics`);
  }
  const head = heads.alone((to) => {
    to.peerId(batch.origin);
    to.varint(batch.epoch);
    seqField.write(to, batch.seq);
    to.varint(batch.publishedAt);
    addressField.write(to, batch.address);
    to.u8(topics.length + (hasNoteFields ? noteFieldsFlag : 0));
    for (let i = 0; i < topics.length; i++) to.text(topics[i]!);
    seqField.write(to, messages.length);
  });
  const hasIndexes = topics.length > 1;
  let messageBytes = hasIndexes ? messages.length : 0;
  let largestBytes = 0;
  for (let i = 0; i < messages.length; i++) {
    const { payload, note = "" } = messages[i]!;
    largestBytes = Math.max(largestBytes, payload.length);
    messageBytes += varintBytes(payload.length) + payload.length;
    if (hasNoteFields) messageBytes += varintBytes(note.length) + note.length;
  }
  const bytes = keptMemory(head.length + messageBytes + spareBytes);
  bytes.set(head);
  let at = head.length;
  for (let i = 0; i < messages.length; i++) {
    const { topic, payload, note = "" } = messages[i]!;
    if (hasIndexes) bytes[at++] = topics.indexOf(topic);
    if (hasNoteFields) {
      at = putVarint(bytes, at, note.length);
      for (let place = 0; place < note.length; place++) bytes[at++] = note.charCodeAt(place);
    }
    at = putVarint(bytes, at, payload.length);
    bytes.set(payload, at);
    at += payload.length;
  }
  return { bytes, layout: { messagesAt: head.length, hasIndexes, hasNoteFields, largestBytes } };
}

function varintBytes(value: number): number {
  return value < 0x80 ? 1 : value < 0x4000 ? 2 : value < 0x20_0000 ? 3 : value < 0x1000_0000 ? 4 : 5;
}

function readProcess(from: ByteReader): Pick<Batch, "origin" | "epoch"> {
  return { origin: from.peerId(), epoch: from.varint() };
}

function readAddressAndTopics(from: ByteReader): { address: Address; list: readonly string[]; hasNoteFields: boolean } {
  const address = addressField.read(from);
  const counted = from.u8();
  const count = counted & ~noteFieldsFlag;
  const list: string[] = [];
  while (list.length < count) list.push(from.text());
  if (count === 0 || count > batchTopicsMax) from.fail("too-many", `${count} topics`);
  return { address, list, hasNoteFields: counted >= noteFieldsFlag };
}

function readNote(from: ByteReader): string {
  const length = from.varint();
  const note = length === 0 ? "" : noteDecoder.decode(from.view(length));
  return notePattern.test(note) ? note : from.fail("bad-text", "a note that is not one line of ASCII");
}

/** Reads a batch that fills the rest of the body. */
export function readBatch(from: ByteReader): ReceivedBatch {
  const start = from.at;
  const { origin, epoch } = from.repeated(readProcess);
  const seq = seqField.read(from);
  const publishedAt = from.varint();
  const { address, list, hasNoteFields } = from.repeated(readAddressAndTopics);
  const count = seqField.read(from);
  if (count > batchMax) from.fail("too-many", `${count} messages, of at most ${batchMax}`);
  if (!Number.isSafeInteger(seq + count)) from.fail("bad-number", "a sequence number beyond the last");
  const layout = { messagesAt: from.at - start, hasIndexes: list.length > 1, hasNoteFields, largestBytes: 0 };
  let notes: string[] | undefined = hasNoteFields ? [] : undefined;
  let payloadBytes = 0;
  let lastTopic = 0;
  for (let i = 0; i < count; i++) {
    if (layout.hasIndexes) lastTopic = Math.max(lastTopic, from.u8());
    if (lastTopic >= list.length) from.fail("bad-value", "a topic that is not there");
    notes?.push(readNote(from));
    const length = from.varint();
    if (length > from.maxPayloadBytes) {
      from.fail("too-long", `a payload of ${length} bytes, of at most ${from.maxPayloadBytes}`);
    }
    from.skip(length);
    layout.largestBytes = Math.max(layout.largestBytes, length);
    payloadBytes += length;
  }
  const isSigned = !hasNoteFields && from.left > 0;
  if (isSigned) from.skip(proofBytes);
  from.finish();
  const payloadsMaxBytes = Math.max(from.maxPayloadBytes, batchMaxBytes);
  if (from.at - start > payloadsMaxBytes + batchRoomBytes) from.fail("too-long", `a batch of ${from.at - start} bytes`);
  const topics = lastTopic + 1 === list.length ? list : list.slice(0, lastTopic + 1);
  if (notes !== undefined) {
    // A retransmission through a relay is signed, so the notes must also fit into the form that signed frames use.
    if (lengthWithNotes(list, notes) > batchTopicsMax) from.fail("too-long", "notes that do not fit into a batch");
    if (payloadBytes > payloadsMaxBytes) from.fail("too-long", `payloads of ${payloadBytes} bytes`);
  } else if (topics !== list) notes = notesIn(list, topics.length, count);
  if (notes !== undefined) for (const { length } of notes) payloadBytes += length;
  const head = { origin, epoch, seq, count, publishedAt, address, topics, notes, payloadBytes };
  return new ReceivedBatch(head, from.keep(start), layout, isSigned);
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
  readonly hasNoteFields: boolean;
  readonly #hasIndexes: boolean;
  readonly #messagesAt: number;
  readonly #largestBytes: number;
  /** Undefined after the memory was recycled. */
  #bytes: Uint8Array | undefined;
  #holds = 1;

  constructor(head: Omit<Batch, "messages" | "open">, bytes: Uint8Array, layout: Layout, isSigned: boolean) {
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
    this.hasNoteFields = layout.hasNoteFields;
    this.#hasIndexes = layout.hasIndexes;
    this.#messagesAt = layout.messagesAt;
    this.#largestBytes = layout.largestBytes;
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
    // The history may evict a batch as it arrives, while the same input still has to deliver and forward it. So its
    // memory is recycled only in a microtask.
    void Promise.resolve().then(() => {
      if (this.#holds > 0 || this.#bytes === undefined) return;
      recycle(this.#bytes);
      this.#bytes = undefined;
    });
  }

  /** Reads the messages again each time, so that a retained batch holds no objects for them. */
  get messages(): readonly Envelope[] {
    const { origin, epoch, publishedAt, address } = this;
    // The payloads are views, and the caller may keep them.
    this.hold();
    return this.#read(this.bytes, (seq, topic, memory, offset, length, note) => {
      const payload = new Uint8Array(memory, offset, length);
      return { origin, epoch, seq, publishedAt, address, topic, payload, note };
    });
  }

  open<Opened>(opener: Opener<Opened>, sharing?: Sharing): Opened[] {
    if (this.count === 1) return this.#read(new Uint8Array(this.bytes), opener);
    const maxBytes = sharing?.maxBytes ?? -1;
    if (this.#largestBytes <= maxBytes) return this.#read(this.#sharedCopy(sharing!), opener);
    const { bytes } = this;
    let shared: ArrayBuffer | undefined;
    return this.#read(bytes, (seq, topic, memory, offset, length, note) => {
      if (length > maxBytes)
        return opener(seq, topic, new Uint8Array(new Uint8Array(memory, offset, length)).buffer, 0, length, note);
      shared ??= this.#sharedCopy(sharing!).buffer;
      return opener(seq, topic, shared, offset - bytes.byteOffset, length, note);
    });
  }

  /** One copy of the whole batch is much cheaper than one for each small payload. */
  #sharedCopy(sharing: Sharing): Uint8Array<ArrayBuffer> {
    const copy = new Uint8Array(this.bytes);
    sharing.protect(copy.buffer);
    return copy;
  }

  #read<Opened>(bytes: Uint8Array, opener: Opener<Opened>): Opened[] {
    const { seq, count, topics, notes } = this;
    const { buffer, byteOffset } = bytes;
    const messages: Opened[] = [];
    let at = this.#messagesAt;
    for (let i = 0; i < count; i++) {
      const topic = topics[this.#hasIndexes ? bytes[at++]! : 0]!;
      if (this.hasNoteFields) at += varintBytes(notes![i]!.length) + notes![i]!.length;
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
