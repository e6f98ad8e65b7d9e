/** Adapter for `qified`, which also carries the messages of `cacheable`. */

import { inspect } from "node:util";
import type { Message, MessageProvider, TopicHandler } from "qified";
import type { Peer, ReceivedMessage } from "../../index.ts";
import { redactPayload } from "../../peer/api/messages/redaction.ts";
import { checkNames } from "../../peer/api/options/option-names.ts";
import { handlesOwnGaps } from "../../peer/api/subscribe/claim-options.ts";
import { whileHolding } from "./drain.ts";
import { Messenger } from "./messenger.ts";
import { CacheWrites, isDeletionTopic } from "./qified/cache-writes.ts";
import { clearsCache, type GapRecovery } from "./qified/gap-recovery.ts";

/** Options of {@link HearsayMessageProvider}. */
export interface HearsayMessageProviderOptions {
  /** Name of this provider, if there are several. Default: `hearsay`. */
  readonly id?: string;
  /** Prefix of each topic. It keeps these messages apart from others in the network. Default: `qified/`. */
  readonly prefix?: string;
}

/**
 * Carries qified's messages over a peer. The peer stays open when the provider disconnects. For Cacheable, use
 * `createCacheable` of `hearsay/cacheable`, which also recovers from lost messages.
 */
export class HearsayMessageProvider implements MessageProvider {
  /** The option `id`, which messages carry as `providerId`. */
  id: string;
  /** The subscribers of each topic. */
  readonly subscriptions = new Map<string, TopicHandler[]>();
  readonly #peer: Peer;
  readonly #messenger: Messenger;
  readonly #prefix: string;
  readonly #writes = new CacheWrites();
  readonly #clearCache: GapRecovery[typeof clearsCache];
  /** Ends the listener of each topic. */
  readonly #stops = new Map<string, AbortController>();
  #hasWarnedOfGap = false;

  constructor(peer: Peer, options: HearsayMessageProviderOptions = {}) {
    checkNames(options, { id: true, prefix: true });
    const { id = "hearsay", prefix = "qified/" } = options;
    this.#peer = peer;
    this.#messenger = new Messenger(peer);
    this.#prefix = prefix;
    this.#clearCache = (options as GapRecovery)[clearsCache];
    this.id = id;
  }

  /** Resolves when another peer has the message, or after 100 ms in the queue. */
  async publish(topic: string, message: Omit<Message, "providerId">): Promise<void> {
    const json = JSON.stringify(message);
    const headers = this.#writes.stamp(topic, message.data, this.#peer.id);
    await this.#messenger.publish(this.#prefix + topic, json, { headers });
  }

  /** Adds a subscriber to a topic. */
  async subscribe(topic: string, subscriber: TopicHandler): Promise<void> {
    this.subscriptions.set(topic, [...(this.subscriptions.get(topic) ?? []), subscriber]);
    if (this.#stops.has(topic)) return;
    const { signal } = this.#stops.set(topic, new AbortController()).get(topic)!;
    const read = (json: Buffer, received: ReceivedMessage) => {
      const message = JSON.parse(json.toString()) as Omit<Message, "providerId">;
      return this.#writes.accept(topic, message.data, received) ? () => this.#tell(topic, message) : undefined;
    };
    const gaps = { [handlesOwnGaps]: true };
    signal.addEventListener("abort", this.#messenger.listen(this.#prefix + topic, read, gaps));
    if (isDeletionTopic(topic)) this.#peer.on("gap", () => this.#forget(topic), { signal, ...gaps });
  }

  /** Removes one subscriber, or all subscribers of the topic if `id` is missing. */
  async unsubscribe(topic: string, id?: string): Promise<void> {
    const others = this.subscriptions.get(topic)?.filter((one) => id !== undefined && one.id !== id) ?? [];
    if (others.length > 0) return void this.subscriptions.set(topic, others);
    this.subscriptions.delete(topic);
    this.#stops.get(topic)?.abort();
    this.#stops.delete(topic);
  }

  /** Ends all subscriptions after the messages that have arrived, and sends queued ones. The peer stays open. */
  async disconnect(): Promise<void> {
    await this.#messenger.delivered();
    for (const topic of this.#stops.keys()) void this.unsubscribe(topic);
    await this.#messenger.close();
  }

  /** Evicts what it can from the cache that reads this topic, because the lost messages may have changed any key. */
  #forget(topic: string): void {
    if (this.#clearCache !== undefined) {
      const warn = (error: unknown) =>
        process.emitWarning(`a cache could not be cleared after a gap: ${error}`, "HearsayWarning");
      return void this.#clearCache().catch(warn);
    }
    for (const key of this.#writes.keysDeletedBy(topic)) void this.#tell(topic, { id: `gap:${key}`, data: { key } });
    if (this.#hasWarnedOfGap) return;
    this.#hasWarnedOfGap = true;
    process.emitWarning(
      "messages were lost, so a Cacheable may keep stale values, such as those that it has read from a secondary " +
        "store. Create it with createCacheable(peer, options) of hearsay/cacheable, which clears it after a gap",
      "HearsayWarning",
      "HEARSAY_STALE_CACHE",
    );
  }

  /** Errors of subscribers become warnings and never end the process, as with qified's other providers. */
  #tell(topic: string, message: Omit<Message, "providerId">): Promise<unknown> {
    const warn = (error: unknown) => {
      // Not `JSON.stringify`, which throws if a subscriber has made the data circular.
      const data = inspect(message.data, { depth: null, maxArrayLength: null, maxStringLength: null });
      process.emitWarning(`a subscriber of qified failed: ${redactPayload(String(error), data)}`, "HearsayWarning");
    };
    const call = (subscriber: TopicHandler): Promise<void> =>
      whileHolding(this.#peer, `a Qified handler of ${topic}`, () =>
        subscriber.handler({ ...message, providerId: this.id }),
      );
    return Promise.all((this.subscriptions.get(topic) ?? []).map((subscriber) => call(subscriber).catch(warn)));
  }
}
