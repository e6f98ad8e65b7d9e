/** Adapter for `graphql-subscriptions`: subscribers at each server get the events of all servers, without Redis. */
import { PubSubEngine } from "graphql-subscriptions";
import type { Peer, ReceivedMessage } from "../../index.ts";
import { checkNames, type Known } from "../../peer/api/options/option-names.ts";
import { withBuffers } from "./bytes-in-json.ts";
import { whileHolding } from "./drain.ts";
import { Messenger } from "./messenger.ts";

/** Options of {@link HearsayPubSub}. */
export interface HearsayPubSubOptions {
  /** Past events for a new subscriber: `none`, or `retained` for all that the peer still remembers. Default: `none`. */
  readonly history?: "none" | "retained";
  /** Prefix of each topic. It keeps events apart from other messages in the network. Default: `graphql/`. */
  readonly prefix?: string;
  /** Changes values while JSON is parsed, as in `JSON.parse`. For example, it can turn strings into dates. */
  readonly reviver?: (key: string, value: unknown) => unknown;
  /** Converts a payload to text or bytes. Default: bytes stay bytes, and all else becomes JSON. */
  readonly serializer?: (payload: unknown) => string | Uint8Array;
  /** Converts the serializer's text or Buffer to a payload. If it throws, subscribers get its input. */
  // biome-ignore lint/suspicious/noExplicitAny: the serializer decides which of the two it is.
  deserializer?(content: any): unknown;
  /** Returns the trigger to subscribe to. Default: `triggerName`, unchanged. */
  triggerTransform?(triggerName: string, options: HearsaySubscribeOptions): string;
}

/** Options of one subscription. You can add others for `triggerTransform`. */
export interface HearsaySubscribeOptions {
  /** Whether each `*` in the trigger stands for any text. Default: false, as clients may choose part of the name. */
  readonly pattern?: boolean;
  readonly [other: string]: unknown;
}

type Subscriber = (payload: unknown) => unknown;
type Events<Payload> = ReturnType<typeof PubSubEngine.prototype.asyncIterableIterator<Payload>>;

/** A listener of the peer, and its local subscribers by number. */
interface Source {
  readonly key: string;
  readonly subscribers: Map<number, Subscriber>;
  end(): void;
}

const optionNames: Known<HearsayPubSubOptions> = {
  history: true,
  prefix: true,
  reviver: true,
  serializer: true,
  deserializer: true,
  triggerTransform: true,
};

/**
 * Subscribers that only put an event into an iterator. There may be thousands for one event, and a drain need not wait
 * for them.
 */
const iteratorSubscribers = new WeakSet<Subscriber>();

/** Marks an event whose payload is binary. */
const bytesHeaders = { "content-type": "application/octet-stream" };

/**
 * Publishes events to all servers, and subscribes to them. Events travel as JSON.
 *
 * - Buffers are preserved, even when nested.
 * - The `deserializer` receives whatever the `serializer` returned, either a string or a Buffer. With Redis, it always
 *   receives a Buffer and the channel.
 * - Trigger names are limited to 247 bytes.
 * - With `{ pattern: true }`, `*` matches any string. The Redis wildcards `?` and `[…]` are treated literally.
 *
 * ```ts
 * const pubsub = new HearsayPubSub(peer);
 * const resolvers = { Subscription: { posted: { subscribe: () => pubsub.asyncIterableIterator("POSTED") } } };
 * await pubsub.publish("POSTED", { posted: "hello" });
 * ```
 */
export class HearsayPubSub extends PubSubEngine {
  readonly #peer: Peer;
  readonly #messenger: Messenger;
  readonly #options: HearsayPubSubOptions;
  readonly #prefix: string;
  readonly #sources = new Map<string, Source>();
  readonly #sourcesById = new Map<number, Source>();
  #lastId = 0;

  /** @throws TypeError if `reviver` and `deserializer` are both given */
  constructor(peer: Peer, options: HearsayPubSubOptions = {}) {
    super();
    checkNames(options, optionNames);
    if (options.reviver && options.deserializer) {
      throw new TypeError("Reviver and deserializer can't be used together");
    }
    this.#peer = peer;
    this.#messenger = new Messenger(peer);
    this.#options = options;
    this.#prefix = options.prefix ?? "graphql/";
  }

  /**
   * Publishes an event. Resolves when another peer has it, or after 100 ms in the queue.
   *
   * @throws as a rejection: the errors of `Peer.enqueue` and of the `serializer`; RangeError above 64 MiB
   */
  async publish(triggerName: string, payload?: unknown): Promise<void> {
    const { serializer = (value) => (value instanceof Uint8Array ? value : JSON.stringify(value)) } = this.#options;
    const content = serializer(payload ?? null);
    const headers = typeof content === "string" ? undefined : bytesHeaders;
    await this.#messenger.publish(this.#prefix + triggerName, content, { headers });
  }

  /** Calls `onMessage` with each event. Resolves with the number that {@link unsubscribe} takes. */
  async subscribe<Payload>(
    triggerName: string,
    onMessage: (payload: Payload) => unknown,
    options: object = {},
  ): Promise<number> {
    const subscriber = onMessage as Subscriber;
    if (iteratorSubscribers.has(subscriber)) return this.#add(triggerName, subscriber, options);
    const name = `a GraphQL subscriber of ${triggerName}`;
    return this.#add(triggerName, (payload) => whileHolding(this.#peer, name, () => subscriber(payload)), options);
  }

  #add(triggerName: string, subscriber: Subscriber, options: object): number {
    const { history = "none" } = this.#options;
    // A transform may read any option.
    if (!this.#options.triggerTransform) checkNames(options, { pattern: true });
    const asked = options as HearsaySubscribeOptions;
    const trigger = this.#options.triggerTransform?.(triggerName, asked) ?? triggerName;
    const isPattern = asked.pattern === true;
    const id = ++this.#lastId;
    // Thousands of clients may share a trigger, and each event is parsed once for all. With history, each client needs
    // its own listener, because each starts at a different place.
    const key = JSON.stringify([isPattern, trigger, history === "none" ? 0 : id]);
    const source = this.#sources.getOrInsertComputed(key, () => this.#begin(key, this.#prefix + trigger, isPattern));
    this.#sourcesById.set(id, source);
    source.subscribers.set(id, subscriber);
    return id;
  }

  #begin(key: string, topic: string, isPattern: boolean): Source {
    const subscribers = new Map<number, Subscriber>();
    const read = (content: Buffer, { headers }: ReceivedMessage) => {
      const isBytes = headers["content-type"] === bytesHeaders["content-type"];
      const payload = this.#valueOf(isBytes ? content : content.toString());
      const call = async (subscriber: Subscriber): Promise<void> => {
        try {
          await subscriber(payload);
        } catch (error) {
          // A subscriber's error must not keep the event from the others. It becomes an unhandled rejection.
          void Promise.reject(error);
        }
      };
      return () => Promise.all([...subscribers.values()].map(call));
    };
    const options = { match: isPattern ? "glob" : "exact", history: this.#options.history } as const;
    const end = this.#messenger.listen(isPattern ? topic.replace(/[\\?[]/g, "\\$&") : topic, read, options);
    return { key, subscribers, end };
  }

  #valueOf(content: string | Buffer): unknown {
    const { reviver, deserializer } = this.#options;
    try {
      if (deserializer !== undefined) return deserializer(content);
      if (typeof content !== "string") return content;
      if (!content.includes('"type":"Buffer"')) return JSON.parse(content, reviver);
      return JSON.parse(content, function (this: unknown, key, value) {
        return withBuffers(key, reviver === undefined ? value : reviver.call(this, key, value));
      });
    } catch {
      return content;
    }
  }

  /** Ends one subscription. @throws Error if the number is unknown */
  unsubscribe(subId: number): void {
    const source = this.#sourcesById.get(subId);
    if (source === undefined) throw new Error(`There is no subscription of id "${subId}"`);
    this.#sourcesById.delete(subId);
    source.subscribers.delete(subId);
    if (source.subscribers.size > 0) return;
    this.#sources.delete(source.key);
    source.end();
  }

  /** The events of one or several triggers, for a resolver's `subscribe`. */
  override asyncIterableIterator<Payload>(
    triggers: string | readonly string[],
    options: HearsaySubscribeOptions = {},
  ): Events<Payload> {
    const engine = Object.assign(Object.create(PubSubEngine.prototype) as PubSubEngine, {
      subscribe: (trigger: string, onMessage: Subscriber) => {
        iteratorSubscribers.add(onMessage);
        return this.subscribe(trigger, onMessage, options);
      },
      unsubscribe: (subId: number) => this.unsubscribe(subId),
    });
    // Before version 3, the library has only the older name.
    const iterate = engine.asyncIterableIterator ?? Reflect.get(engine, "asyncIterator");
    return iterate.call(engine, triggers) as Events<Payload>;
  }

  /** Name of {@link asyncIterableIterator} before version 3 of `graphql-subscriptions`. */
  asyncIterator<Payload>(triggers: string | readonly string[], options?: HearsaySubscribeOptions): Events<Payload> {
    return this.asyncIterableIterator<Payload>(triggers, options);
  }

  /**
   * Ends all subscriptions after the events that have arrived, and waits until queued events are sent. The peer stays
   * open.
   */
  close(): Promise<void> {
    this.#sources.clear();
    return this.#messenger.close();
  }
}
