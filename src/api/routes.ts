/** Finds the subscriptions that get the messages of a batch. */
import type { Batch } from "../core/batch.js";
import { copiesOf, messagesOf, type ReceivedMessage } from "./received-message.js";
import type { LiveSubscription } from "./subscription.js";
import { isBroad } from "./topic.js";

/** Subscriptions with the same `order`, by topic. */
export class Routes {
  readonly #byTopic = new Map<string, Set<LiveSubscription>>();
  /** Subscriptions to several topics, such as `config/*`, or to all: by the length of their prefix, then by prefix. */
  readonly #broad = new Map<number, Map<string, Set<LiveSubscription>>>();

  get all(): LiveSubscription[] {
    return [...this.#broad.values(), this.#byTopic].flatMap((table) => [...table.values()].flatMap((set) => [...set]));
  }

  add(subscription: LiveSubscription): void {
    const [table, key] = this.#placeOf(subscription);
    table.set(key, (table.get(key) ?? new Set<LiveSubscription>()).add(subscription));
  }

  remove(subscription: LiveSubscription): void {
    const [table, key] = this.#placeOf(subscription);
    table.get(key)?.delete(subscription);
    if (table.get(key)?.size === 0) table.delete(key);
    if (table !== this.#byTopic && table.size === 0) this.#broad.delete(key.length);
  }

  /** Delivers the messages of a batch. `arrivedAt`: when the batch came to the network, by this peer's clock. */
  deliver(batch: Batch, arrivedAt: number, isDirect = false): void {
    if (this.#byTopic.size + this.#broad.size === 0) return;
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
      deliverShares(messagesOf(batch), byTopic, arrivedAt, isDirect);
    }
  }

  #placeOf({ topic = "*" }: LiveSubscription): [table: Map<string, Set<LiveSubscription>>, key: string] {
    if (!isBroad(topic)) return [this.#byTopic, topic];
    const prefix = topic.slice(0, -1);
    if (!this.#broad.has(prefix.length)) this.#broad.set(prefix.length, new Map());
    return [this.#broad.get(prefix.length)!, prefix];
  }

  #takersOf(topic: string): LiveSubscription[] {
    const takers: LiveSubscription[] = [];
    for (const [length, table] of this.#broad) {
      for (const taker of table.get(topic.slice(0, length)) ?? []) takers.push(taker);
    }
    for (const taker of this.#byTopic.get(topic) ?? []) takers.push(taker);
    return takers;
  }
}

function areSame(one: readonly LiveSubscription[], other: readonly LiveSubscription[]): boolean {
  return one === other || (one.length === other.length && one.every((taker, i) => taker === other[i]));
}

/** Gives each subscriber copies of its own topics only. Waiting subscribers wake in the order of the messages. */
function deliverShares(
  messages: readonly ReceivedMessage[],
  takersByTopic: ReadonlyMap<string, readonly LiveSubscription[]>,
  arrivedAt: number,
  isDirect: boolean,
): void {
  const shares = new Map<LiveSubscription, ReceivedMessage[]>();
  for (const message of messages) {
    for (const taker of takersByTopic.get(message.topic)!) {
      const share = shares.get(taker);
      if (share === undefined) shares.set(taker, [message]);
      else share.push(message);
    }
  }
  for (const [taker, share] of shares) shares.set(taker, copiesOf(share, isDirect).reverse());
  for (const { topic } of messages) {
    for (const taker of takersByTopic.get(topic)!) taker.take(shares.get(taker)!.pop()!, arrivedAt);
  }
}
