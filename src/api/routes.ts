/** Finds the subscriptions that get the messages of a batch. */
import type { Batch } from "../core/batch.js";
import { messagesOf } from "./received-message.js";
import type { LiveSubscription } from "./subscription.js";
import { isBroad, isWantedTopic } from "./topic.js";

const nobody: readonly LiveSubscription[] = [];

/** Subscriptions with the same `order`, by topic. */
export class Routes {
  readonly #byTopic = new Map<string, LiveSubscription[]>();
  /** Subscriptions to several topics, such as `config/*`, or to all. */
  #broad: LiveSubscription[] = [];
  #isEmpty = true;

  get all(): LiveSubscription[] {
    return [...this.#broad, ...[...this.#byTopic.values()].flat()];
  }

  add(subscription: LiveSubscription): void {
    const { topic } = subscription;
    this.#isEmpty = false;
    if (topic === undefined || isBroad(topic)) this.#broad.push(subscription);
    else {
      const others = this.#byTopic.get(topic);
      if (others === undefined) this.#byTopic.set(topic, [subscription]);
      else others.push(subscription);
    }
  }

  remove(subscription: LiveSubscription): void {
    const { topic } = subscription;
    const isOther = (other: LiveSubscription) => other !== subscription;
    if (topic === undefined || isBroad(topic)) this.#broad = this.#broad.filter(isOther);
    else {
      const others = (this.#byTopic.get(topic) ?? []).filter(isOther);
      if (others.length > 0) this.#byTopic.set(topic, others);
      else this.#byTopic.delete(topic);
    }
    this.#isEmpty = this.#broad.length === 0 && this.#byTopic.size === 0;
  }

  /** Delivers the messages of a batch. `arrivedAt`: when the batch came to the network, by this peer's clock. */
  deliver(batch: Batch, arrivedAt: number, isDirect = false): void {
    if (this.#isEmpty) return;
    const { topics } = batch;
    const takersByTopic = topics.map((topic) => this.#takersOf(topic));
    if (takersByTopic.every(({ length }) => length === 0)) return;
    // Each subscriber gets a copy of its own.
    const copies = [messagesOf(batch, isDirect)];
    for (let i = 0; i < batch.count; i++) {
      const takers = takersByTopic[topics.length === 1 ? 0 : topics.indexOf(copies[0]![i]!.topic)]!;
      for (let taker = 0; taker < takers.length; taker++) {
        if (taker === copies.length) copies.push(messagesOf(batch, isDirect));
        takers[taker]!.take(copies[taker]![i]!, arrivedAt);
      }
    }
  }

  #takersOf(topic: string): readonly LiveSubscription[] {
    const own = this.#byTopic.get(topic) ?? nobody;
    if (this.#broad.length === 0) return own;
    return [...this.#broad.filter((subscription) => isWantedTopic(subscription.topic, topic)), ...own];
  }
}
