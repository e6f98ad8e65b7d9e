/** Carries messages between the Redis clients of a peer and the network. */

import type { Gap, Listening, Peer, PeerId, ReceivedMessage } from "../../../index.ts";
import { claimsTopic, handlesOwnGaps } from "../../../peer/api/subscribe/claim-options.ts";
import { type Binary, bytesOf, copyOf } from "../resp/binary.ts";
import type { ChannelKind, Subscriptions } from "../subscriptions.ts";
import { Outbox, type Publisher } from "./outbox.ts";
import { channelOf, reservedPrefix, topicOf, Unwrapper, wrap } from "./wrapping.ts";

/** The bridge of one peer. */
export class Bridge {
  /** Messages that clients have published. */
  published = 0;
  readonly outbox: Outbox;
  readonly #peer: Peer;
  readonly #subscriptions: Subscriptions;
  /** A listener on an unused topic. Its `drain` waits for the peer's handler queue, even after the peer has closed. */
  readonly #barrier: Listening;
  readonly #unwrapper = new Unwrapper();
  /** The publishers whose new messages have arrived while the peer is catching up. Undefined once it has caught up. */
  #heardEarly: Set<PeerId> | undefined = new Set();
  /** Caches the topic of the last channel, because publishers mostly stay on one channel. */
  #lastName: Binary = "";
  #lastTopic: string | undefined;

  /** @param signal - stops the bridge */
  constructor(peer: Peer, subscriptions: Subscriptions, warn: (line: string) => void, signal: AbortSignal) {
    this.outbox = new Outbox(peer);
    this.#peer = peer;
    this.#subscriptions = subscriptions;
    // Publishers would hold back unsubscribed topics, and send them after the next SUBSCRIBE. So listen to all topics.
    // A subscription then starts without contacting any peer, and a frozen peer can't delay it.
    const own = { signal, [handlesOwnGaps]: true };
    const options = {
      ...own,
      [claimsTopic]: (topic: string) => subscriptions.receivers("channel", channelOf(topic)) > 0,
    };
    peer.listen("*", (message, { publishedBy }) => this.#received(message, publishedBy), options);
    this.#barrier = peer.listen(`${reservedPrefix}end`, () => {}, own);
    peer.on("gap", (gap) => this.#lost(gap, warn), own);
    const endStart = () => {
      this.#heardEarly = undefined;
    };
    peer.caughtUp({ signal }).then(endStart, endStart);
    for (const type of ["dead", "leave"] as const) {
      peer.on(type, (event) => event.peer.id !== undefined && this.#unwrapper.forget(event.peer.id), { signal });
    }
  }

  /** Publishes a message. Clients of this peer get it at once. @returns the number of these deliveries */
  publish(publisher: Publisher, kind: ChannelKind, name: Binary, payload: Binary): number {
    const topic = kind === "channel" ? this.#topicOf(name) : undefined;
    if (topic !== undefined) this.outbox.add(publisher, topic, bytesOf(payload));
    else for (const wrapped of wrap(kind, name, payload)) this.outbox.add(publisher, wrapped.topic, wrapped.payload);
    this.published++;
    return this.#subscriptions.deliver(kind, name, payload, Number.POSITIVE_INFINITY);
  }

  /** Resolves when the subscribers have been given all that the peer has received so far. */
  delivered(): Promise<void> {
    return this.#barrier.drain();
  }

  #topicOf(name: Binary): string | undefined {
    if (name === this.#lastName) return this.#lastTopic;
    const topic = topicOf(name);
    if (topic === undefined) return undefined;
    this.#lastName = topic.length === name.length ? topic : copyOf(name);
    this.#lastTopic = topic;
    return topic;
  }

  #received(message: ReceivedMessage, publishedBy: number): void {
    // Messages of local clients were already delivered when they were published.
    if (message.origin === this.#peer.id && !message.isDirect && this.outbox.takeEcho(message)) return;
    this.#heardEarly?.add(message.origin);
    const unwrapped = this.#unwrapper.unwrap(message);
    if (unwrapped === undefined) return;
    this.#subscriptions.deliver(unwrapped.kind, unwrapped.name, unwrapped.payload, publishedBy);
  }

  /** The topics of lost messages are not known, so every subscriber may have missed one. */
  #lost({ origin, count }: Gap, warn: (line: string) => void): void {
    this.#unwrapper.forget(origin);
    // In a busy network, every new peer gets gaps for what was dropped before its start. No client has missed that.
    if (count > 0 && this.#heardEarly?.has(origin) === false) return;
    const subscribers = this.#subscriptions.subscribers();
    if (subscribers.size === 0) return;
    for (const subscriber of subscribers) subscriber.disconnect();
    const loss =
      count === 0 ? "messages may be lost" : count === 1 ? "1 message is lost" : `${count} messages are lost`;
    warn(`disconnected all Redis subscribers (${subscribers.size}), because ${loss}, from peer ${origin}`);
  }
}
