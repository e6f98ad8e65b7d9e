/**
 * Buffers a subscriber's unread messages: first replayed ones, then a limited number of new ones. To keep order with
 * other handlers, a new message is *gated* (unreadable) until the handler queue reaches it: see `ReaderGate`.
 *
 * Replayed messages don't count toward the limits, because the peer retains their batches in memory anyway.
 */

import { Queue } from "../../../protocol/core/collections/queue.ts";
import type { Batch, Content } from "../../../protocol/core/model/batch.ts";
import { isExpired, readNote } from "../messages/message-note.ts";
import { copiesOf, messagesOf, type ReceivedMessage } from "../messages/received-message.ts";
import { backlogMax } from "../scheduling/handler-queue.ts";
import type { TopicFilter } from "./topic-filter.ts";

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

/**
 * Caps the messages that are exempt from a buffer's limits. Backpressure starts at `backlogMax`, but only after the
 * current core input, so the backlog can overshoot. Twice that limit leaves enough headroom.
 */
const exemptMax = { bufferMax: 2 * backlogMax.count, bufferMaxBytes: 2 * backlogMax.bytes } as const;

/**
 * The unread messages of one subscription. Replayed messages are read first, and each sender's order is kept. With
 * `overflow: "error"`, the first dropped message breaks the buffer, so that the reader never sees a message after a
 * gap.
 */
export class MessageBuffer {
  #lost = 0;
  readonly #limits: BufferLimits;
  readonly #isWanted: (topic: string) => boolean;
  readonly #startMs: number;
  /** Retained batches that have yet to be replayed. The newest is first, so that `pop` takes the oldest. */
  #replay: Batch[];
  /** Number of matching messages in `#replay` and `#opened`. */
  #replayCount = 0;
  #opened: ReceivedMessage[] = [];
  readonly #readable = new Queue<ReceivedMessage>();
  /** Messages that are not readable yet, by burst number, oldest first. No queue is empty. */
  readonly #gated = new Map<number, Queue<ReceivedMessage>>();
  /** The number of readable and gated messages. */
  #count = 0;
  #gatedDirects = 0;
  /** The number of messages that have become readable after the last direct one. */
  #sinceDirect = Number.POSITIVE_INFINITY;
  /** The number and size of the messages that don't count toward the limits: see {@link exempt}. */
  #exempt = 0;
  #exemptBytes = 0;
  #bytes = 0;

  /** Replays the messages in `replay` that match the filter, and have not expired at `startMs`. */
  constructor(limits: BufferLimits, replay: readonly Batch[], filter: TopicFilter, startMs: number) {
    this.#limits = limits;
    this.#isWanted = (topic) => filter.matches(topic);
    this.#startMs = startMs;
    this.#replay = replay.filter(({ topics }) => topics.some(this.#isWanted)).reverse();
    for (const batch of this.#replay) {
      this.#replayCount += this.#isAllWanted(batch) ? batch.count : this.#wanted(batch.messages).length;
    }
  }

  /** Number of messages dropped because the buffer was full. */
  get lost(): number {
    return this.#lost;
  }

  /** Number of unread messages, including replayed ones. */
  get size(): number {
    return this.#replayCount + this.#count;
  }

  /** Whether {@link shift} has a message. */
  get hasReadable(): boolean {
    return this.#replayCount > 0 || this.#readable.size > 0;
  }

  /** Whether a message was dropped under `overflow: "error"`. The buffer then accepts no more messages. */
  get isBroken(): boolean {
    return this.#lost > 0 && this.#limits.overflow === "error";
  }

  /** Counts unfinished messages up to the last direct message. `begun` is the number read but still being handled. */
  directBacklog(begun: number): number {
    if (this.#gatedDirects > 0) return this.size + begun;
    return Math.max(0, this.#replayCount + this.#readable.size + begun - this.#sinceDirect);
  }

  /**
   * Raises the limits by one message that is delayed by the peer's scheduling, and not by a slow subscriber. The extra
   * capacity disappears as the subscriber catches up.
   *
   * @param isIdle - whether only other handlers keep the subscriber from reading. Otherwise a `drop-oldest` buffer
   *   grows to at most twice its limits, so that it does not fall ever further behind
   */
  exempt({ payload }: ReceivedMessage, isIdle: boolean): void {
    const isLimited = !isIdle && this.#limits.overflow === "drop-oldest";
    const { bufferMax, bufferMaxBytes } = isLimited ? this.#limits : exemptMax;
    if (this.#exempt < bufferMax) this.#exempt++;
    if (this.#exemptBytes < bufferMaxBytes) {
      // One oversized message may already exceed the limit. Its excess would use up the capacity that is added here.
      const excessBytes = Math.max(this.#exemptBytes, this.#bytes - this.#limits.bufferMaxBytes);
      this.#exemptBytes = Math.min(excessBytes + payload.length, bufferMaxBytes);
    }
  }

  /**
   * Adds a gated message and applies the overflow policy if the buffer is full.
   *
   * @returns number of messages lost: this one, or older ones
   */
  add(message: ReceivedMessage, burst: number): number {
    const before = this.#lost;
    const bytes = message.payload.length;
    while (this.#isFull(bytes) || this.isBroken) {
      this.#lost++;
      if (this.#limits.overflow !== "drop-oldest") return 1;
      this.#dropOldest();
    }
    const gated = this.#gated.get(burst) ?? new Queue();
    if (gated.size === 0) this.#gated.set(burst, gated);
    gated.push(message);
    if (message.isDirect) this.#gatedDirects++;
    this.#count++;
    this.#bytes += bytes;
    return this.#lost - before;
  }

  /**
   * Trims a `drop-oldest` buffer to twice its limits once its subscriber turns out to be slow. Such a subscriber wants
   * the newest messages, and must not work through everything that was exempted while it seemed idle.
   *
   * @returns number of messages lost
   */
  skipAhead(): number {
    const { overflow, bufferMax, bufferMaxBytes } = this.#limits;
    if (overflow !== "drop-oldest") return 0;
    const before = this.#lost;
    while (this.#readable.size > 1 && (this.#count > 2 * bufferMax || this.#bytes > 2 * bufferMaxBytes)) {
      this.#lost++;
      this.#dropOldest();
    }
    return this.#lost - before;
  }

  /** Makes the messages of a burst readable. */
  release(burst: number): void {
    const gated = this.#gated.get(burst);
    if (gated === undefined) return;
    this.#gated.delete(burst);
    while (gated.size > 0) {
      const message = gated.shift()!;
      if (message.isDirect) this.#gatedDirects--;
      this.#sinceDirect = message.isDirect ? 0 : this.#sinceDirect + 1;
      this.#readable.push(message);
    }
  }

  /** Takes the oldest readable message. */
  shift(): ReceivedMessage | undefined {
    if (this.#replayCount > 0) {
      while (this.#opened.length === 0) this.#opened = this.#open(this.#replay.pop()!).reverse();
      this.#replayCount--;
      return this.#opened.pop();
    }
    if (this.#readable.size === 0) return undefined;
    const message = this.#removeFirst(this.#readable);
    this.#exempt = Math.min(this.#exempt, this.#count);
    this.#exemptBytes = Math.min(this.#exemptBytes, this.#bytes);
    return message;
  }

  /** Empties the buffer. @returns the unread messages, except replayed ones */
  clear(): ReceivedMessage[] {
    const unread = [this.#readable, ...this.#gated.values()].flatMap((queue) => queue.takeAll());
    this.#replay = [];
    this.#opened = [];
    this.#gated.clear();
    this.#replayCount = this.#count = this.#gatedDirects = this.#bytes = 0;
    return unread;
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
    const { bufferMax, bufferMaxBytes } = this.#limits;
    const count = this.#count - this.#exempt;
    const bytes = this.#bytes - this.#exemptBytes;
    // One message is accepted whatever its size.
    return count >= bufferMax || ((count > 0 || bytes > 0) && this.#count > 0 && bytes + moreBytes > bufferMaxBytes);
  }

  /** Drops the oldest message. The subscriber is evidently too slow, so its extra capacity is capped as well. */
  #dropOldest(): void {
    this.#exempt = Math.min(this.#exempt, this.#limits.bufferMax);
    this.#exemptBytes = Math.min(this.#exemptBytes, this.#limits.bufferMaxBytes);
    if (this.#readable.size > 0) {
      this.#removeFirst(this.#readable);
      return;
    }
    const [burst, gated] = this.#gated.entries().next().value!;
    if (this.#removeFirst(gated).isDirect) this.#gatedDirects--;
    if (gated.size === 0) this.#gated.delete(burst);
  }

  #removeFirst(queue: Queue<ReceivedMessage>): ReceivedMessage {
    const message = queue.shift()!;
    this.#count--;
    this.#bytes -= message.payload.length;
    return message;
  }
}
