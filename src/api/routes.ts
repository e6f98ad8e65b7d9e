/** Finds the subscriptions and listeners that get the messages of a batch. */
import type { Batch, Envelope } from "../core/batch.js";
import { GlobIndex } from "./glob-index.js";
import { copiesOf, messagesOf, type ReceivedMessage } from "./received-message.js";
import type { TopicFilter } from "./topic-filter.js";

/** A subscription or a listener. */
export interface Reader {
  readonly filter: TopicFilter;
  /** Messages that wait for the application, and those that were lost because it was too slow. */
  readonly buffered: number;
  readonly dropped: number;
  /** Takes a message that came to the network at `arrivedAt`. */
  take(message: ReceivedMessage, arrivedAt: number): void;
  end(): void;
}

/** The subscriptions of admin endpoints. They read all topics, and must not count as readers of the application. */
export const onlookers = new WeakSet<object>();

type Table = Map<string, Set<Reader>>;

/** Readers with the same `order`, by topic. */
export class Routes {
  readonly all = new Set<Reader>();
  readonly #byTopic: Table = new Map();
  /** Readers of several topics, such as `config/*`, or of all: by the length of their prefix, then by prefix. */
  readonly #broad = new Map<number, Table>();
  readonly #globs = new GlobIndex<Reader>();

  add(reader: Reader): void {
    this.all.add(reader);
    for (const glob of reader.filter.globs) this.#globs.add(glob, reader);
    for (const [table, key] of this.#placesOf(reader)) table.set(key, (table.get(key) ?? new Set()).add(reader));
  }

  remove(reader: Reader): void {
    if (!this.all.delete(reader)) return;
    for (const glob of reader.filter.globs) this.#globs.delete(glob, reader);
    for (const [table, key] of this.#placesOf(reader)) {
      table.get(key)!.delete(reader);
      if (table.get(key)!.size === 0) table.delete(key);
      if (table !== this.#byTopic && table.size === 0) this.#broad.delete(key.length);
    }
  }

  /** Whether anybody reads this topic. */
  has(topic: string): boolean {
    return this.#takersOf(topic).length > 0;
  }

  /** Whether the application reads this topic. */
  isWanted(topic: string): boolean {
    return this.#takersOf(topic).some((reader) => !onlookers.has(reader));
  }

  /** Delivers the messages of a batch. `arrivedAt`: when the batch came to the network, by this peer's clock. */
  deliver(batch: Batch, arrivedAt: number, isDirect = false): void {
    if (this.all.size === 0) return;
    const takersByTopic = batch.topics.map((topic) => this.#takersOf(topic));
    const takers = takersByTopic[0]!;
    if (takersByTopic.every((others) => areSame(others, takers))) {
      // Each subscriber gets a copy of its own.
      const copies = takers.map(() => messagesOf(batch, isDirect));
      for (let i = 0; i < batch.count; i++) {
        for (let taker = 0; taker < takers.length; taker++) takers[taker]!.take(copies[taker]![i]!, arrivedAt);
      }
    } else {
      const byTopic = new Map(batch.topics.map((topic, i) => [topic, takersByTopic[i]!]));
      deliverShares(envelopesOf(batch), byTopic, arrivedAt, isDirect);
    }
  }

  *#placesOf({ filter }: Reader): Iterable<[table: Table, key: string]> {
    for (const topic of filter.topics) yield [this.#byTopic, topic];
    for (const prefix of filter.prefixes) {
      if (!this.#broad.has(prefix.length)) this.#broad.set(prefix.length, new Map());
      yield [this.#broad.get(prefix.length)!, prefix];
    }
  }

  #takersOf(topic: string): Reader[] {
    const takers: Reader[] = this.#globs.find(topic);
    for (const [length, table] of this.#broad) collect(table.get(topic.slice(0, length)), takers);
    collect(this.#byTopic.get(topic), takers);
    // A reader with several names may be found under more than one.
    return takers.length > 1 && takers.some(({ filter }) => filter.names.length > 1) ? [...new Set(takers)] : takers;
  }
}

function collect(readers: Set<Reader> | undefined, takers: Reader[]): void {
  if (readers === undefined) return;
  for (const reader of readers) takers.push(reader);
}

function areSame(one: readonly Reader[], other: readonly Reader[]): boolean {
  return one === other || (one.length === other.length && one.every((taker, i) => taker === other[i]));
}

/** Unlike `batch.messages`, these keep no hold on the batch's memory. */
function envelopesOf(batch: Batch): Envelope[] {
  const { origin, epoch, publishedAt, address } = batch;
  return batch.open((seq, topic, memory, offset, length, note) => {
    return { origin, epoch, seq, publishedAt, address, topic, payload: new Uint8Array(memory, offset, length), note };
  });
}

/** Gives each subscriber copies of its own topics only. Waiting subscribers wake in the order of the messages. */
function deliverShares(
  messages: readonly Envelope[],
  takersByTopic: ReadonlyMap<string, readonly Reader[]>,
  arrivedAt: number,
  isDirect: boolean,
): void {
  const shares = new Map<Reader, Envelope[]>();
  for (const message of messages) {
    for (const taker of takersByTopic.get(message.topic)!) {
      const share = shares.get(taker);
      if (share === undefined) shares.set(taker, [message]);
      else share.push(message);
    }
  }
  const copies = new Map<Reader, ReceivedMessage[]>();
  for (const [taker, share] of shares) copies.set(taker, copiesOf(share, isDirect).reverse());
  for (const { topic } of messages) {
    for (const taker of takersByTopic.get(topic)!) taker.take(copies.get(taker)!.pop()!, arrivedAt);
  }
}
