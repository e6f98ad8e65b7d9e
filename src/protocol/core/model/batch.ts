/**
 * A batch is what a peer publishes in one turn of its event loop. Trees push batches, announcements name them, the
 * history keeps them, and repairs send them. The publisher encodes a batch once, and it never changes. Kafka's record
 * batch is the model.
 */
import type { Address } from "./address.ts";
import type { PeerId } from "./identity.ts";

/** One run of a publisher's process: the publisher (origin), and the start time of that process (epoch). */
export interface EpochId {
  /** Id of the publisher. */
  readonly origin: PeerId;
  /** Start of the publisher's process, in milliseconds since 1970. */
  readonly epoch: number;
}

/** Identifies a message: its epoch, and a number from 1. */
export interface MessageId extends EpochId {
  /** The message's number within its publisher's process, from 1. */
  readonly seq: number;
}

/** A message as an application publishes it. */
export interface Content {
  readonly topic: string;
  readonly payload: Uint8Array;
  /** One line of ASCII that travels with the payload, such as headers. */
  readonly note?: string | undefined;
}

/** The fields that all messages of a batch share. `seq` is the number of the first one. */
export interface BatchHead extends MessageId {
  /** Milliseconds since 1970, by the origin's clock. */
  readonly publishedAt: number;
  /** The origin's address at that time: for display, and for the classic form of a message. */
  readonly address: Address;
}

/** One published message. */
export interface Envelope extends BatchHead, Content {}

/** Makes an application's message. Its payload is `length` bytes of `memory`, from `offset` on. */
export type Opener<Opened> = (
  seq: number,
  topic: string,
  memory: ArrayBuffer,
  offset: number,
  length: number,
  note: string | undefined,
) => Opened;

/** Which copies of a batch's payloads may share a buffer. */
export interface Sharing {
  /** Larger payloads get a buffer of their own. */
  readonly maxBytes: number;
  /** Called with a buffer before it is shared. */
  protect(memory: ArrayBuffer): void;
}

/** Messages `seq` to `seq + count - 1` of one epoch of their origin. */
export interface Batch extends BatchHead {
  /** The number of messages, at least 1. */
  readonly count: number;
  /** The topics of the messages, without duplicates. */
  readonly topics: readonly string[];
  /** The note of each message, empty if it has none. Undefined if no message has one. */
  readonly notes?: readonly string[] | undefined;
  /** Bytes of all payloads and notes together. */
  readonly payloadBytes: number;
  /**
   * The messages in order, created anew on each access. Their payloads are read-only, and each access takes one
   * {@link hold}.
   */
  readonly messages: readonly Envelope[];
  /** Copies of the messages, for an application. Without `sharing`, each payload has a buffer of its own. */
  open<Opened>(opener: Opener<Opened>, sharing?: Sharing): Opened[];
  /**
   * Keeps the messages readable after the history has dropped the batch. Without a hold, their memory is used again
   * after the current input. A hold that is never released leaves the memory to the garbage collector.
   */
  hold?(): void;
  /**
   * Releases a reference taken by {@link hold}. A new batch starts with one, which the history releases on eviction. An
   * unretained batch's reference is released after its delivery.
   */
  release?(): void;
}

/** Unretained messages are numbered from here on, so that they leave no holes in the sequence of retained messages. */
export const unretainedSeqMin = 1_000_000_000_000_001;
/** The most messages in one batch. */
export const batchMax = 4_096;
/** The most payload bytes in one batch. A single message may be larger. */
export const batchMaxBytes = 65_536;
/** The most topics in one batch. */
export const batchTopicsMax = 64;
/** Limits for a batch of several messages with metadata, such as headers. Every release accepts that much. */
const notedMax = { topics: 32, noteBytes: 8_160 } as const;

/** Whether per-message metadata (notes) of this total length fits into a batch with so many messages and topics. */
export function hasRoomForNotes(count: number, topics: number, noteBytes: number): boolean {
  return noteBytes === 0 || (topics <= notedMax.topics && noteBytes + count <= notedMax.noteBytes);
}

/** The number of a batch's last message. */
export function lastOfBatch({ seq, count }: Pick<Batch, "seq" | "count">): number {
  return seq + count - 1;
}

/** A batch that this process publishes. */
export class NewBatch implements Batch {
  readonly origin: PeerId;
  readonly epoch: number;
  readonly seq: number;
  readonly publishedAt: number;
  readonly address: Address;
  readonly count: number;
  readonly contents: readonly Content[];
  readonly topics: readonly string[];
  readonly notes: readonly string[] | undefined;
  readonly payloadBytes: number;
  /** Caches the encoded form. A `WeakMap` for that would slow down each garbage collection. */
  bytes: Uint8Array | undefined = undefined;

  /** @param contents - at least one; must not change afterwards */
  constructor(head: BatchHead, contents: readonly Content[]) {
    const { origin, epoch, seq, publishedAt, address } = head;
    this.origin = origin;
    this.epoch = epoch;
    this.seq = seq;
    this.publishedAt = publishedAt;
    this.address = address;
    const topics: string[] = [];
    let payloadBytes = 0;
    let noteBytes = 0;
    for (let i = 0; i < contents.length; i++) {
      const { topic, payload, note } = contents[i]!;
      if (!topics.includes(topic)) topics.push(topic);
      payloadBytes += payload.length;
      noteBytes += note?.length ?? 0;
    }
    this.count = contents.length;
    this.contents = contents;
    this.topics = topics;
    this.notes = noteBytes === 0 ? undefined : contents.map(({ note }) => note ?? "");
    this.payloadBytes = payloadBytes + noteBytes;
  }

  get messages(): readonly Envelope[] {
    const { origin, epoch, seq, publishedAt, address } = this;
    return this.contents.map(({ topic, payload, note }, index) => {
      return { origin, epoch, seq: seq + index, publishedAt, address, topic, payload, note };
    });
  }

  open<Opened>(opener: Opener<Opened>): Opened[] {
    return this.contents.map(({ topic, payload, note }, index) =>
      opener(this.seq + index, topic, new Uint8Array(payload).buffer, 0, payload.length, note),
    );
  }
}
