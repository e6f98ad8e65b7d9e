/**
 * Messages that wait for a subscriber: first those from history, then a limited queue of new ones.
 *
 * Messages from history don't count, because they need little memory: the history holds their batches anyway.
 */

import type { Batch, Content } from "../core/batch.js";
import { Queue } from "../core/collections/queue.js";
import { backlogMax } from "./handler-queue.js";
import { isExpired, readNote } from "./message-note.js";
import { copiesOf, messagesOf, type ReceivedMessage } from "./received-message.js";
import type { TopicFilter } from "./topic-filter.js";

/** What happens when the buffer of a subscription is full. */
export type Overflow =
  /** The subscriber gets the messages in the buffer, and then an `overflow` error. */
  | "error"
  /** The oldest message in the buffer is lost. */
  | "drop-oldest"
  /** The new message is lost. */
  | "drop-newest";

/** Limits of a {@link MessageBuffer}. */
export interface BufferLimits {
  /** Maximum number of messages, at least 1. */
  readonly bufferMax: number;
  /** Maximum bytes of payloads. One message is always accepted, whatever its size. */
  readonly bufferMaxBytes: number;
  readonly overflow: Overflow;
}

/** The messages that wait for one subscriber. */
export class MessageBuffer {
  /** Messages that found no room. Read-only outside. */
  lost = 0;
  readonly #limits: BufferLimits;
  readonly #isWanted: (topic: string) => boolean;
  readonly #startMs: number;
  /** The newest batch is first, so that `pop` takes the oldest. */
  #past: Batch[];
  /** Wanted messages in `#past` and `#opened`. */
  #pastCount = 0;
  #opened: ReceivedMessage[] = [];
  readonly #queue = new Queue<ReceivedMessage>();
  /** What does not count against the limits: see {@link exempt}. */
  #exempt = 0;
  #exemptBytes = 0;
  #bytes = 0;

  /** Takes those messages from `past` that match the filter, and have not expired at `startMs`. */
  constructor(limits: BufferLimits, past: readonly Batch[], filter: TopicFilter, startMs: number) {
    this.#limits = limits;
    this.#isWanted = (topic) => filter.matches(topic);
    this.#startMs = startMs;
    this.#past = past.filter(({ topics }) => topics.some(this.#isWanted)).reverse();
    for (const batch of this.#past) {
      this.#pastCount += this.#isAllWanted(batch) ? batch.count : this.#wanted(batch.messages).length;
    }
  }

  /** Number of waiting messages, with those from history. */
  get size(): number {
    return this.#pastCount + this.#queue.size;
  }

  /** True after a loss with the overflow `error`. The buffer then accepts no more messages. */
  get isBroken(): boolean {
    return this.lost > 0 && this.#limits.overflow === "error";
  }

  /** Makes room for a message that waits because of the peer, and not because the subscriber is slow. */
  exempt({ payload }: ReceivedMessage): void {
    const { overflow, bufferMax, bufferMaxBytes } = this.#limits;
    // Otherwise twice the backlog at which pauses end, because that limit takes effect only after an input.
    const wantsNewest = overflow === "drop-oldest";
    this.#exempt = Math.min(this.#exempt + 1, wantsNewest ? bufferMax : 2 * backlogMax.count);
    this.#exemptBytes = Math.min(
      this.#exemptBytes + payload.length,
      wantsNewest ? bufferMaxBytes : 2 * backlogMax.bytes,
    );
  }

  /** Whether there is a message besides the newest `count`. Those from history are never among these. */
  hasMoreThan(count: number): boolean {
    return this.#pastCount > 0 || this.#queue.size > count;
  }

  /**
   * Adds a message if there is room.
   *
   * @returns number of messages lost: this one, or older ones
   */
  add(message: ReceivedMessage): number {
    const before = this.lost;
    const bytes = message.payload.length;
    while (this.#isFull(bytes) || this.isBroken) {
      this.lost++;
      if (this.#limits.overflow !== "drop-oldest") return 1;
      this.#shiftQueue();
    }
    this.#queue.push(message);
    this.#bytes += bytes;
    return this.lost - before;
  }

  shift(): ReceivedMessage | undefined {
    if (this.#pastCount > 0) {
      while (this.#opened.length === 0) this.#opened = this.#open(this.#past.pop()!).reverse();
      this.#pastCount--;
      return this.#opened.pop();
    }
    if (this.#queue.size === 0) return undefined;
    const message = this.#shiftQueue();
    this.#exempt = Math.min(this.#exempt, this.#queue.size);
    this.#exemptBytes = Math.min(this.#exemptBytes, this.#bytes);
    return message;
  }

  clear(): void {
    this.#past = [];
    this.#opened = [];
    this.#queue.takeAll();
    this.#pastCount = this.#bytes = 0;
  }

  #open(batch: Batch): ReceivedMessage[] {
    return this.#isAllWanted(batch) ? messagesOf(batch) : copiesOf(this.#wanted(batch.messages));
  }

  #isAllWanted({ topics, notes }: Batch): boolean {
    return notes === undefined && topics.every(this.#isWanted);
  }

  #wanted<Message extends Content>(messages: readonly Message[]): Message[] {
    return messages.filter(
      ({ topic, note }) => this.#isWanted(topic) && !isExpired(readNote(note), () => this.#startMs),
    );
  }

  #isFull(moreBytes: number): boolean {
    const queued = this.#queue.size;
    if (queued === 0) return false;
    const { bufferMax, bufferMaxBytes } = this.#limits;
    return queued >= bufferMax + this.#exempt || this.#bytes + moreBytes > bufferMaxBytes + this.#exemptBytes;
  }

  #shiftQueue(): ReceivedMessage {
    const message = this.#queue.shift()!;
    this.#bytes -= message.payload.length;
    return message;
  }
}
