/**
 * Keeps the direct messages that arrive before their reader exists.
 *
 * Other peers see a peer join while its `createPeer` is still pending, and a sharded service hands it state at that
 * moment. The core acknowledges those messages, so dropping them would lose what `send` has reported as delivered.
 *
 * Every matching reader *claims* a message, except the subscription of an admin endpoint, and the Redis server's
 * listener while no client subscribes to that channel. A multipart message is kept once it is whole.
 */

import { Queue } from "../../core/collections/queue.js";
import type { Batch } from "../../core/model/batch.js";
import { isExpired, readNote } from "../messages/message-note.js";
import { messagesOf, ReceivedMessage } from "../messages/received-message.js";
import { EndedTopics, type LateHandling } from "./ended-topics.js";
import { adminReaders, claims, type Reader, type SubscriptionIndex } from "./subscription-index.js";
import { type Loss, type ReportSources, UnclaimedReports } from "./unclaimed-reports.js";

/**
 * How long a message waits, and how much may wait. Once the count or the bytes are reached, further messages without a
 * reader are refused. The message that crosses the limit is kept, so that one of any size fits.
 *
 * `bytes` counts payloads and headers. A message's objects and topic take up to 1 KiB more, so the waiting messages
 * hold up to about 170 MiB of memory.
 */
export const unclaimedLimits = { seconds: 30, count: 100_000, bytes: 67_108_864 } as const;

/** What {@link UnclaimedMessages} needs from its peer. */
export interface UnclaimedSources extends ReportSources {
  readonly inOrder: SubscriptionIndex;
  readonly inAnyOrder: SubscriptionIndex;
}

interface Waiting {
  /** The message without its note. Parsed headers can take many times the memory that {@link bytes} counts. */
  readonly message: ReceivedMessage;
  readonly note: string;
  readonly bytes: number;
  /** Counts arrivals across all topics. */
  readonly number: number;
  /** The value of `#seconds` at the arrival. */
  readonly since: number;
}

/** A copy of a message that shares its payload, and has the headers and the expiry of this note. */
function withNote({ message, note }: Pick<Waiting, "message" | "note">): ReceivedMessage {
  return new ReceivedMessage(message, message.seq, message.topic, message.payload, true, readNote(note));
}

/**
 * The direct messages that no reader has claimed yet. Each ends in one of three ways: new readers get it, it expires by
 * its own `expiresInMs`, or an `unclaimed` event reports it. A message does not wait on a topic whose reader has
 * ended: see `ended-topics.ts`.
 */
export class UnclaimedMessages {
  readonly #sources: UnclaimedSources;
  /** All waiting messages, oldest first. */
  readonly #all = new Set<Waiting>();
  readonly #byTopic = new Map<string, Queue<Waiting>>();
  /** The readers that were added since the last {@link release}, while messages were waiting. */
  readonly #newReaders: Reader[] = [];
  readonly #endedTopics = new EndedTopics();
  readonly #reports: UnclaimedReports;
  #bytes = 0;
  #arrivals = 0;
  /** A clock that counts timer ticks, so that it stands still during {@link pause} and while the process is frozen. */
  #seconds = 0;
  #pauses = 0;
  #isTicking = false;

  constructor(sources: UnclaimedSources) {
    this.#sources = sources;
    this.#reports = new UnclaimedReports(sources);
  }

  /** Whether a direct message on this topic would wait for a reader, or be reported because its reader has ended. */
  lacksReader(topic: string): boolean {
    const { inOrder, inAnyOrder } = this.#sources;
    return (
      !inOrder.isClaimed(topic) && !inAnyOrder.isClaimed(topic) && this.#endedTopics.handlingOf(topic) !== "silent"
    );
  }

  /** Whether the core may acknowledge a direct message on this topic. */
  hasRoomFor(topic: string): boolean {
    const isFull = this.#all.size >= unclaimedLimits.count || this.#bytes >= unclaimedLimits.bytes;
    return !isFull || !this.lacksReader(topic) || this.#endedTopics.handlingOf(topic) !== undefined;
  }

  /** Keeps or reports those messages of a direct batch that no reader claims. Safe to call during a core input. */
  keep(batch: Batch): void {
    if (!batch.topics.some((topic) => this.lacksReader(topic))) return;
    for (const message of messagesOf(batch, true)) {
      const { topic, payload, seq } = message;
      if (!this.lacksReader(topic) || this.#dropIfLate(message)) continue;
      const note = batch.notes?.[seq - batch.seq] ?? "";
      const bytes = payload.length + note.length;
      const waiting = {
        message: withNote({ message, note: "" }),
        note,
        bytes,
        number: this.#arrivals++,
        since: this.#seconds,
      };
      if (!this.#byTopic.has(topic)) this.#byTopic.set(topic, new Queue());
      this.#byTopic.get(topic)!.push(waiting);
      this.#all.add(waiting);
      this.#bytes += bytes;
    }
    if (this.#isTicking || this.#all.size === 0) return;
    this.#sources.schedule.soon(() => this.#tickLater());
    this.#isTicking = true;
  }

  /**
   * Notes a new reader. It gets its messages in a microtask, together with the other readers that the same code adds.
   * Releasing them at once would reorder a sender's messages by topic, and hide them from a second reader of a topic.
   */
  onReaderAdded(reader: Reader): void {
    if (this.#all.size > 0 && this.#newReaders.push(reader) === 1) this.#sources.schedule.soon(() => this.release());
  }

  /** Gives the new readers their messages, in the order of arrival. Call it before delivering a later direct message. */
  release(): void {
    if (this.#newReaders.length === 0) return;
    const { inOrder, inAnyOrder } = this.#sources;
    const readersByTopic = new Map<string, Reader[]>();
    for (const reader of this.#newReaders.splice(0)) {
      const live = inOrder.all.has(reader) || inAnyOrder.all.has(reader) ? [reader] : [];
      for (const topic of this.#topicsOf(reader))
        readersByTopic.set(topic, [...(readersByTopic.get(topic) ?? []), ...live]);
    }
    const candidates = [...readersByTopic.keys()].flatMap((topic) => this.#byTopic.get(topic)!.takeAll());
    for (const waiting of candidates.sort((one, other) => one.number - other.number)) {
      const message = withNote(waiting);
      const readers = readersByTopic.get(message.topic)!.filter((one) => claims(one, message.topic));
      if (readers.length === 0 && !this.#dropIfLate(message)) this.#byTopic.get(message.topic)!.push(waiting);
      else this.#forget(waiting);
      // Payloads are mutable, so each reader gets its own.
      for (const [index, reader] of readers.entries())
        reader.take(index === 0 ? message : message.copy(), Number.POSITIVE_INFINITY, true);
    }
    for (const topic of readersByTopic.keys()) if (this.#byTopic.get(topic)!.size === 0) this.#byTopic.delete(topic);
  }

  /** From now on, messages on this reader's topics don't wait. Safe to call during a core input. */
  onReaderEnded(reader: Reader, handling: LateHandling = "reported"): void {
    if (!adminReaders.has(reader)) this.#endedTopics.add(reader.filter, handling);
  }

  /**
   * Stops the messages' clock during a call that the application may await before it adds its readers.
   *
   * @returns a function that ends the pause. Call it once
   */
  pause(): () => void {
    this.#pauses++;
    return () => void this.#pauses--;
  }

  /** Reports a multipart message that was abandoned while its parts were acknowledged. Safe during a core input. */
  onAbandoned({ origin, topics }: Batch): void {
    const why = "too many large messages were incomplete at once, or its parts were minutes apart";
    this.#sources.schedule.soon(() => this.#reports.report({ topic: topics[0]!, origin, count: 1 }, why));
  }

  /** Reports the messages that still wait when the peer ends. Call it before the readers end. */
  end(): void {
    this.release();
    this.#drop(
      Number.POSITIVE_INFINITY,
      "this peer was closed before it had a listener or subscription for that topic",
    );
    this.#reports.end();
  }

  /** Drops a message without a reader if its topic has had one. @returns whether it did */
  #dropIfLate(message: ReceivedMessage): boolean {
    const handling = this.#endedTopics.handlingOf(message.topic);
    if (handling === "reported" && !isExpired(message, this.#sources.schedule.clockMs)) this.#reports.late(message);
    return handling !== undefined;
  }

  /** The topics with waiting messages that a reader matches. */
  #topicsOf({ filter }: Reader): string[] {
    const hasPatterns = filter.prefixes.size + filter.globs.size > 0;
    if (hasPatterns) return [...this.#byTopic.keys()].filter((topic) => filter.matches(topic));
    return [...filter.topics].filter((topic) => this.#byTopic.has(topic));
  }

  #tickLater(): void {
    const { seconds } = unclaimedLimits;
    this.#sources.schedule.after(1_000, () => {
      if (this.#pauses === 0) this.#seconds++;
      this.release();
      this.#drop(this.#seconds - seconds, `this peer had no listener or subscription for that topic for ${seconds} s`);
      this.#isTicking = this.#all.size > 0;
      if (this.#isTicking) this.#tickLater();
    });
  }

  /** Drops and reports the messages that arrived before this second. */
  #drop(before: number, why: string): void {
    const losses = new Map<string, Loss>();
    for (const waiting of this.#all) {
      if (waiting.since >= before) break;
      const { topic, origin } = waiting.message;
      const ofTopic = this.#byTopic.get(topic)!;
      ofTopic.shift();
      if (ofTopic.size === 0) this.#byTopic.delete(topic);
      this.#forget(waiting);
      if (isExpired(readNote(waiting.note), this.#sources.schedule.clockMs)) continue;
      const key = `${origin} ${topic}`;
      losses.set(key, { topic, origin, count: (losses.get(key)?.count ?? 0) + 1 });
    }
    for (const loss of losses.values()) this.#reports.report(loss, why);
  }

  #forget(waiting: Waiting): void {
    this.#all.delete(waiting);
    this.#bytes -= waiting.bytes;
  }
}
