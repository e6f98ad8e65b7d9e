/** Finds the subscriptions and listeners that get the messages of a batch. */
import type { Batch, Envelope } from "../../../protocol/core/model/batch.ts";
import { copiesOf, messagesOf, type ReceivedMessage } from "../messages/received-message.ts";
import type { DirectDelivery } from "./direct-delivery.ts";
import { GlobIndex } from "./glob-index.ts";
import type { TopicFilter } from "./topic-filter.ts";

/** A subscription or a listener. */
export interface Reader {
  readonly filter: TopicFilter;
  /** Whether its option `history` is `retained`. */
  readonly asksForHistory: boolean;
  /** Whether it belongs to an adapter that recovers from a `gap`. */
  readonly handlesGaps: boolean;
  /** Messages that wait for the application, and those that were lost because it was too slow. */
  readonly buffered: number;
  readonly dropped: number;
  /**
   * Receives a message.
   *
   * @param arrivedAt - estimates when it was published, on this peer's clock
   * @param direct - given for a direct message that this reader {@link claims}
   */
  take(message: ReceivedMessage, arrivedAt: number, direct?: DirectDelivery): void;
  /** Whether the application would get a matching message through this reader. Default: it would. */
  claims?(topic: string): boolean;
  end(): void;
}

/** The subscriptions of admin endpoints. They read all topics, and must not count as readers of the application. */
export const adminReaders = new WeakSet<object>();

/** Whether a direct message that matches this reader counts as delivered once the reader has it. */
export function claims(reader: Reader, topic: string): boolean {
  return !adminReaders.has(reader) && reader.claims?.(topic) !== false;
}

type Table = Map<string, Set<Reader>>;

/** Limit for the topics plus readers in the lookup cache. Beyond it, the cache is cleared. */
const cachedMax = 4_096;

/**
 * Indexes readers with the same `order` by exact topic, prefix and glob. A reader gets each message once, even if
 * several of its patterns match, and never shares a payload with another reader.
 */
export class SubscriptionIndex {
  readonly all = new Set<Reader>();
  readonly #byTopic: Table = new Map();
  /** Readers of several topics, such as `config/*`, or of all. */
  readonly #byPrefix: Table = new Map();
  /** The lengths of the prefixes that were ever added. There are at most 255. */
  readonly #prefixLengths = new Set<number>();
  readonly #globs = new GlobIndex<Reader>();
  /** The readers of recent topics. The lists are immutable, so a reader can safely be removed during a delivery. */
  readonly #cache = new Map<string, readonly Reader[]>();
  #cached = 0;

  add(reader: Reader): void {
    this.#clearCache();
    this.all.add(reader);
    for (const { length } of reader.filter.prefixes) this.#prefixLengths.add(length);
    for (const glob of reader.filter.globs) this.#globs.add(glob, reader);
    for (const [table, key] of this.#keysOf(reader)) table.getOrInsertComputed(key, () => new Set()).add(reader);
  }

  remove(reader: Reader): void {
    if (!this.all.delete(reader)) return;
    this.#clearCache();
    for (const glob of reader.filter.globs) this.#globs.delete(glob, reader);
    for (const [table, key] of this.#keysOf(reader)) {
      table.get(key)!.delete(reader);
      if (table.get(key)!.size === 0) table.delete(key);
    }
  }

  /** Whether any reader matches this topic, including those of admin endpoints. */
  has(topic: string): boolean {
    return this.#readersOf(topic).length > 0;
  }

  /** Whether the application reads this topic. */
  isWanted(topic: string): boolean {
    return this.#readersOf(topic).some((reader) => !adminReaders.has(reader));
  }

  /** Whether any reader {@link claims} a direct message. */
  isClaimed(topic: string): boolean {
    return this.#readersOf(topic).some((reader) => claims(reader, topic));
  }

  /**
   * Delivers the messages of a batch.
   *
   * @param arrivedAt - estimates when it was published, on this peer's clock
   * @param direct - given if the messages are direct
   */
  deliver(batch: Batch, arrivedAt: number, direct?: DirectDelivery): void {
    if (this.all.size === 0) return;
    const { topics } = batch;
    const readers = this.#readersOf(topics[0]!);
    if (topics.length > 1 && !topics.every((topic) => areSame(this.#readersOf(topic), readers))) {
      const byTopic = new Map(topics.map((topic) => [topic, this.#readersOf(topic)]));
      deliverShares(batch.messages, byTopic, arrivedAt, direct);
      batch.release?.();
      return;
    }
    // Payloads are mutable, so each subscriber gets its own copy.
    const copies: ReceivedMessage[][] = [];
    while (copies.length < readers.length) copies.push(messagesOf(batch, direct !== undefined));
    for (let i = 0; i < batch.count; i++) {
      for (let reader = 0; reader < readers.length; reader++)
        give(readers[reader]!, copies[reader]![i]!, arrivedAt, direct);
    }
  }

  *#keysOf({ filter }: Reader): Iterable<[table: Table, key: string]> {
    for (const topic of filter.topics) yield [this.#byTopic, topic];
    for (const prefix of filter.prefixes) yield [this.#byPrefix, prefix];
  }

  #readersOf(topic: string): readonly Reader[] {
    return this.#cache.get(topic) ?? this.#lookUp(topic);
  }

  #lookUp(topic: string): readonly Reader[] {
    // A reader with several names may be found under more than one.
    const found = new Set(this.#globs.find(topic));
    for (const length of this.#prefixLengths)
      for (const one of this.#byPrefix.get(topic.slice(0, length)) ?? []) found.add(one);
    for (const one of this.#byTopic.get(topic) ?? []) found.add(one);
    if (this.#cached > cachedMax) this.#clearCache();
    const readers = [...found];
    this.#cache.set(topic, readers);
    this.#cached += 1 + readers.length;
    return readers;
  }

  #clearCache(): void {
    this.#cache.clear();
    this.#cached = 0;
  }
}

function give(reader: Reader, message: ReceivedMessage, arrivedAt: number, direct: DirectDelivery | undefined): void {
  reader.take(message, arrivedAt, direct !== undefined && claims(reader, message.topic) ? direct : undefined);
}

function areSame(one: readonly Reader[], other: readonly Reader[]): boolean {
  return one === other || (one.length === other.length && one.every((reader, i) => reader === other[i]));
}

/** Gives each subscriber copies of its own topics only. Waiting subscribers wake in the order of the messages. */
function deliverShares(
  messages: readonly Envelope[],
  readersByTopic: ReadonlyMap<string, readonly Reader[]>,
  arrivedAt: number,
  direct: DirectDelivery | undefined,
): void {
  const shares = new Map<Reader, Envelope[]>();
  for (const message of messages) {
    for (const reader of readersByTopic.get(message.topic)!) {
      shares.getOrInsertComputed(reader, () => []).push(message);
    }
  }
  const copies = new Map<Reader, ReceivedMessage[]>();
  for (const [reader, share] of shares) copies.set(reader, copiesOf(share, direct !== undefined).reverse());
  for (const { topic } of messages) {
    for (const reader of readersByTopic.get(topic)!) give(reader, copies.get(reader)!.pop()!, arrivedAt, direct);
  }
}
