import type { Address } from "../../../protocol/core/model/address.ts";
import type { Batch, BatchHead, Envelope } from "../../../protocol/core/model/batch.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import { type MessageHeaders, type Note, noHeaders, readNote } from "./message-note.ts";
import { type Bytes, copyOf, viewOf, WithPayload } from "./payload.ts";
import { makePrintable } from "./printing.ts";
import { sharing } from "./shared-memory.ts";

/** Makes a readable id for logs: `1704067200.123:10.0.0.1:5000:#7` has the time, the publisher's address, and `seq`. */
export function printMessageId(message: Pick<BatchHead, "publishedAt" | "address" | "seq">): string {
  const { publishedAt, address, seq } = message;
  const milliseconds = String(publishedAt % 1000).padStart(3, "0");
  return `${Math.floor(publishedAt / 1000)}.${milliseconds}:${address}:#${seq}`;
}

/** The messages of a batch for one subscriber. Their small payloads share one new copy of the batch. */
export function messagesOf(batch: Batch, isDirect = false): ReceivedMessage[] {
  return batch.open(
    (seq, topic, memory, offset, length, note) =>
      new ReceivedMessage(batch, seq, topic, viewOf(memory, offset, length), isDirect, readNote(note)),
    sharing(),
  );
}

/** Some messages of a batch for one subscriber. Their small payloads share one new buffer, which holds nothing else. */
export function copiesOf(messages: readonly Envelope[], isDirect = false): ReceivedMessage[] {
  const copy = messages.length > 1 ? sharedCopier(messages) : copyOf;
  return messages.map(
    (message) =>
      new ReceivedMessage(message, message.seq, message.topic, copy(message.payload), isDirect, readNote(message.note)),
  );
}

/** Returns a function that copies each of these messages' payloads once. */
function sharedCopier(messages: readonly Envelope[]): (payload: Uint8Array) => Bytes {
  const { maxBytes, protect } = sharing();
  const memory = new ArrayBuffer(
    messages.reduce((sum, { payload: { length } }) => (length > maxBytes ? sum : sum + length), 0),
  );
  protect(memory);
  let offset = 0;
  return (payload) => {
    if (payload.length > maxBytes) return copyOf(payload);
    const copy = viewOf(memory, offset, payload.length);
    copy.set(payload);
    offset += payload.length;
    return copy;
  };
}

/**
 * A message as a subscriber gets it. `Value`: the type of its JSON.
 *
 * `console.log` and `JSON.stringify` show the `id` of a message, request or job, and its payload: as `data` if it is
 * JSON, or as `text` if it is other text or is nested more than 100 levels deep. `JSON.stringify` also keeps the bytes
 * of `payload`. So **a log that gets a whole message shows its content**.
 */
export class ReceivedMessage<Value = unknown> extends WithPayload<Value> {
  /** Id of the publisher. */
  declare readonly origin: PeerId;
  /** Start of the publisher's process, in milliseconds since 1970. A restarted publisher has a higher epoch. */
  declare readonly epoch: number;
  /**
   * A number from 1 that counts all messages of that process, on all topics. Messages with `retain: false` are counted
   * separately, from 10¹⁵ + 1.
   */
  declare readonly seq: number;
  /** Address of the publisher at that time. */
  declare readonly address: Address;
  /** Milliseconds since 1970, by the publisher's clock. */
  declare readonly publishedAt: number;
  /** The topic that the message was published or sent on. */
  declare readonly topic: string;
  /**
   * True if the message was sent to this peer only. `seq` then counts the messages from that publisher to this peer,
   * and may skip numbers. Also true for a message with `retain: false` whose publisher can't connect to this peer.
   */
  declare readonly isDirect: boolean;
  /**
   * The payload: a copy for this subscriber. Payloads under 4 KiB that arrive together share one buffer of up to 64
   * KiB, which can't be transferred to a worker thread. To transfer one, or to keep a few for long, use {@link copy}.
   */
  declare readonly payload: Bytes;
  /** Empty if the sender has set none. */
  declare readonly headers: MessageHeaders;
  /** When the message expires, in milliseconds since 1970, by the sender's clock. See `expiresInMs`. */
  declare readonly expiresAt: number | undefined;
  /** The number of parts that the message was split into: see `inParts`. 1 if it was not split. */
  declare readonly partCount: number;

  static {
    // Most messages have no note, so defaults on the prototype save three fields on each of them.
    Object.assign(ReceivedMessage.prototype, { headers: noHeaders, expiresAt: undefined, partCount: 1 });
    makePrintable(ReceivedMessage.prototype);
  }

  constructor(batch: BatchHead, seq: number, topic: string, payload: Bytes, isDirect: boolean, note?: Note) {
    super();
    this.origin = batch.origin;
    this.epoch = batch.epoch;
    this.seq = seq;
    this.address = batch.address;
    this.publishedAt = batch.publishedAt;
    this.topic = topic;
    this.payload = payload;
    this.isDirect = isDirect;
    if (note === undefined) return;
    if (note.headers !== undefined) this.headers = note.headers;
    if (note.expiresAt !== undefined) this.expiresAt = note.expiresAt;
    if (note.partCount !== undefined) this.partCount = note.partCount;
  }

  /** Readable id for logs, as from {@link printMessageId}. In programs, compare `origin`, `epoch` and `seq`. */
  get id(): string {
    return printMessageId(this);
  }

  /** The same message, with its payload in a buffer of its own. */
  copy(): ReceivedMessage<Value> {
    const copy = new ReceivedMessage<Value>(this, this.seq, this.topic, this.payload, this.isDirect);
    for (const name of ["headers", "expiresAt", "partCount"] as const) {
      if (Object.hasOwn(this, name)) Object.assign(copy, { [name]: this[name] });
    }
    return Object.assign(copy, { payload: copyOf(this.payload) });
  }
}
