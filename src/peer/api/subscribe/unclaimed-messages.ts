/**
 * Keeps the direct messages that arrive before their reader exists.
 *
 * Other peers see a peer join while its `createPeer` is still pending, and a sharded service hands it state at that
 * moment. The core acknowledges those messages, so dropping them would lose what `send` has reported as delivered.
 *
 * Every matching reader *claims* a message, except the subscription of an admin endpoint, and the Redis server's
 * listener while no client subscribes to that channel. A multipart message is kept once it is whole.
 */

import type { Batch } from "../../../protocol/core/model/batch.ts";
import { isExpired, readNote } from "../messages/message-note.ts";
import { messagesOf } from "../messages/received-message.ts";
import { type DeliverySources, DirectDelivery } from "./direct-delivery.ts";
import { EndedTopics, type LateHandling } from "./ended-topics.ts";
import { adminReaders, claims, type Reader, type SubscriptionIndex } from "./subscription-index.ts";
import { type Loss, type ReportSources, UnclaimedReports } from "./unclaimed-reports.ts";
import { unclaimedLimits, type Waiting, WaitingMessages, withNote } from "./waiting-messages.ts";

/** Why a message is dropped, in the words of its report. */
const causes = {
  declined:
    'its topic\'s earlier listener or subscription had ended, and the next one did not ask for history: "retained"',
  discarded: "its listener or subscription ended without reading it",
  evicted: "this peer's listener or subscription for that topic had ended, and too many messages were waiting",
  abandoned: "too many large messages were incomplete at once, or its parts were minutes apart",
  closed: "this peer was closed before it had a listener or subscription for that topic",
} as const;

/** What {@link UnclaimedMessages} needs from its peer. */
export interface UnclaimedSources extends ReportSources {
  readonly inOrder: SubscriptionIndex;
  readonly inAnyOrder: SubscriptionIndex;
}

/**
 * The direct messages that no reader has claimed yet. Each ends in one of three ways: a new reader passes it to the
 * application, it expires by its own `expiresInMs`, or an `unclaimed` event reports it. A reader that follows an ended
 * one gets waiting messages only if it asks for history: see `ended-topics.ts`.
 */
export class UnclaimedMessages {
  readonly #sources: UnclaimedSources;
  readonly #waiting = new WaitingMessages();
  /**
   * The readers that were added since the last {@link release}, while messages were waiting. Those that have already
   * ended again have the handling that was passed to {@link onReaderEnded}.
   */
  readonly #newReaders = new Map<Reader, LateHandling | undefined>();
  readonly #endedTopics = new EndedTopics();
  readonly #reports: UnclaimedReports;
  readonly #deliverySources: DeliverySources = {
    clockMs: () => this.#sources.schedule.clockMs(),
    lost: (message) => this.#reports.collect(message, causes.discarded),
  };
  /** A clock that counts timer ticks, so that it stands still during {@link pause} and while the process is frozen. */
  #seconds = 0;
  #pauses = 0;
  #isTicking = false;

  constructor(sources: UnclaimedSources) {
    this.#sources = sources;
    this.#reports = new UnclaimedReports(sources);
  }

  /** Whether a direct message on this topic would have to wait for a reader. */
  lacksReader(topic: string): boolean {
    const { inOrder, inAnyOrder } = this.#sources;
    return (
      !inOrder.isClaimed(topic) && !inAnyOrder.isClaimed(topic) && this.#endedTopics.handlingOf(topic) !== "silent"
    );
  }

  /** Whether the core may acknowledge a direct message on this topic. */
  hasRoomFor(topic: string): boolean {
    return !this.#waiting.isFull || !this.lacksReader(topic) || this.#isLate(topic);
  }

  /** Keeps those messages of a direct batch that no reader claims. Safe to call during a core input. */
  keep(batch: Batch): void {
    if (!batch.topics.some((topic) => this.lacksReader(topic))) return;
    for (const message of messagesOf(batch, true)) {
      const { topic, seq } = message;
      if (!this.lacksReader(topic)) continue;
      const note = batch.notes?.[seq - batch.seq] ?? "";
      const evicted = this.#waiting.add(message, note, this.#seconds, this.#isLate(topic));
      for (const waiting of evicted) this.#report(waiting, causes.evicted);
    }
    if (this.#isTicking || this.#waiting.all.size === 0) return;
    this.#sources.schedule.soon(() => this.#tickLater());
    this.#isTicking = true;
  }

  /** Follows the messages of a direct batch to their readers, and reports those that all of them leave unread. */
  follow(batch: Batch): DirectDelivery {
    return new DirectDelivery(batch.seq, false, this.#deliverySources);
  }

  /**
   * Notes a new reader. It gets its messages in a microtask, together with the other readers that the same code adds.
   * Releasing them at once would reorder a sender's messages by topic, and hide them from a second reader of a topic.
   */
  onReaderAdded(reader: Reader): void {
    if (this.#waiting.all.size === 0) return;
    if (this.#newReaders.size === 0) this.#sources.schedule.soon(() => this.release());
    this.#newReaders.set(reader, undefined);
  }

  /** Gives the new readers their messages, in the order of arrival. Call it before delivering a later direct message. */
  release(): void {
    if (this.#newReaders.size === 0) return;
    const newReaders = [...this.#newReaders];
    this.#newReaders.clear();
    const { inOrder, inAnyOrder } = this.#sources;
    const live = newReaders.flatMap(([one]) => (inOrder.all.has(one) || inAnyOrder.all.has(one) ? [one] : []));
    const takersByTopic = this.#takersAmong(live);
    for (const waiting of this.#waiting.on(takersByTopic.keys())) {
      this.#waiting.delete(waiting);
      this.#handOver(waiting, takersByTopic.get(waiting.message.topic)!);
    }
    for (const [reader, handling] of newReaders) if (handling !== undefined) this.onReaderEnded(reader, handling);
  }

  /** Notes that later messages on this reader's topics may be meant for it. Safe to call during a core input. */
  onReaderEnded(reader: Reader, handling: LateHandling = "reported"): void {
    // A reader that is replaced before the release has never had its messages, so its replacement takes its place.
    if (this.#newReaders.has(reader)) this.#newReaders.set(reader, handling);
    else if (!adminReaders.has(reader)) this.#endedTopics.add(reader.filter, handling);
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
    this.#sources.schedule.soon(() => this.#reports.report({ topic: topics[0]!, origin, count: 1 }, causes.abandoned));
  }

  /** Reports the messages that still wait when the peer ends. Call it before the readers end. */
  end(): void {
    this.release();
    this.#drop(Number.POSITIVE_INFINITY, causes.closed);
    this.#reports.end();
  }

  #isLate(topic: string): boolean {
    return this.#endedTopics.handlingOf(topic) !== undefined;
  }

  /** For each topic whose waiting messages these readers claim, the readers that get them. That may be none. */
  #takersAmong(readers: readonly Reader[]): Map<string, Reader[]> {
    const takersByTopic = new Map<string, Reader[]>();
    for (const reader of readers) {
      for (const topic of this.#waiting.topicsOf(reader.filter)) {
        if (!claims(reader, topic)) continue;
        const takers = takersByTopic.get(topic) ?? [];
        if (reader.asksForHistory || !this.#endedTopics.isSuccessor(reader.filter, topic)) takers.push(reader);
        takersByTopic.set(topic, takers);
      }
    }
    return takersByTopic;
  }

  /** Gives a message to its takers, and reports it if none of them passes it to the application. */
  #handOver(waiting: Waiting, takers: readonly Reader[]): void {
    if (takers.length === 0) this.#report(waiting, causes.declined);
    const message = withNote(waiting);
    const direct = new DirectDelivery(message.seq, true, this.#deliverySources);
    // Payloads are mutable, so each reader gets its own.
    for (const [index, reader] of takers.entries())
      reader.take(index === 0 ? message : message.copy(), Number.POSITIVE_INFINITY, direct);
  }

  /** Reports a dropped message, unless it has expired by itself. Safe to call during a core input. */
  #report({ message, note }: Waiting, why: string): void {
    if (!isExpired(readNote(note), this.#sources.schedule.clockMs)) this.#reports.collect(message, why);
  }

  #tickLater(): void {
    const { seconds } = unclaimedLimits;
    this.#sources.schedule.after(1_000, () => {
      if (this.#pauses === 0) this.#seconds++;
      this.release();
      this.#drop(this.#seconds - seconds, `this peer had no listener or subscription for that topic for ${seconds} s`);
      this.#isTicking = this.#waiting.all.size > 0;
      if (this.#isTicking) this.#tickLater();
    });
  }

  /** Drops and reports the messages that arrived before this second. */
  #drop(before: number, why: string): void {
    const losses = new Map<string, Loss>();
    for (const waiting of this.#waiting.all) {
      if (waiting.since >= before) break;
      const { topic, origin } = waiting.message;
      this.#waiting.delete(waiting);
      if (isExpired(readNote(waiting.note), this.#sources.schedule.clockMs)) continue;
      const key = `${origin} ${topic}`;
      losses.set(key, { topic, origin, count: (losses.get(key)?.count ?? 0) + 1 });
    }
    for (const loss of losses.values()) this.#reports.report(loss, why);
  }
}
