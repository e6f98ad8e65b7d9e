/**
 * Receives everything that a core tells its application, and passes it on: messages to subscriptions, answers to
 * waiting promises, all other events to listeners.
 *
 * An inbox is made before its core, whose effects call `arrived`, `ordered` and `notify`. The `Peer` is made last.
 *
 * No code of the application runs inside these calls. Promises and listeners run when the core has finished.
 */

import type { Batch } from "../core/batch.js";
import type { PeerEvent } from "../core/peer-events.js";
import { listenedEvents } from "../core/peer-events.js";
import { Emitter } from "./emitter.js";
import { closedError, HearsayError } from "./errors.js";
import { Publications } from "./publications.js";
import { type RequestEvent, Requests } from "./requests.js";
import { Routes } from "./routes.js";
import { SharedMaps, type StorageEvent } from "./shared-maps.js";
import { LiveSubscription, type SubscriptionOwner, type SubscriptionRequest } from "./subscription.js";

/** A subscription lost messages because its buffer was full. One event for each turn of the event loop. */
export interface OverflowEvent {
  readonly type: "overflow";
  /** Topic of the subscription. Undefined if it is for all topics. */
  readonly topic: string | undefined;
  /** Messages lost since the last such event. */
  readonly dropped: number;
}

export type { StorageEvent };

type ToldEvent =
  | Exclude<PeerEvent, RequestEvent | { readonly type: "published" | "publish-failed" | "entry" | "state-known" }>
  | OverflowEvent
  | StorageEvent;

/** All events of a peer, by name. Each event also has its name as `type`. */
export type PeerEventMap = { readonly [Type in ToldEvent["type"]]: Extract<ToldEvent, { readonly type: Type }> };

const eventNames: { readonly [Type in keyof PeerEventMap]: true } = {
  ...listenedEvents,
  overflow: true,
  storage: true,
};

/** @throws HearsayError `bad-option` for an unknown event: its listener would never be called */
export function checkEvent(type: string): void {
  if (type in eventNames) return;
  const hint =
    type === "message" ? "messages come from subscribe(topic)" : `there are ${Object.keys(eventNames).join(", ")}`;
  throw new HearsayError("bad-option", `there is no event ${type}; ${hint}`);
}

/** The inbox of one peer. */
export class PeerInbox {
  readonly events = new Emitter<PeerEventMap>();
  readonly publications = new Publications();
  /** Direct messages: questions, answers, and promises of `send`. */
  readonly requests = new Requests();
  readonly maps = new SharedMaps((event) => this.#tellStorage(event));
  /** Prints a warning, where the runtime has a place for it. */
  warn: (message: string) => void = () => {};
  readonly #inOrder = new Routes();
  readonly #inAnyOrder = new Routes();
  readonly #owner: SubscriptionOwner = {
    overflowed: (subscription) => this.#overflowed(subscription),
    ended: (subscription) => this.#routesOf(subscription.request.order).remove(subscription),
  };
  readonly #endListeners = new Set<() => void>();
  #isEnded = false;

  /** True when the core has ended, and nothing more will come from it. */
  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Calls the listener when the inbox has ended. @returns a function that removes the listener */
  whenEnded(listener: () => void): () => void {
    if (this.#isEnded) listener();
    else this.#endListeners.add(listener);
    return () => this.#endListeners.delete(listener);
  }

  /** A batch has arrived for the first time. Earlier ones of its publisher may be missing. */
  arrived(batch: Batch, arrivedAt: number): void {
    this.#inAnyOrder.deliver(batch, arrivedAt);
  }

  /** A batch is next in the order of its publisher. */
  ordered(batch: Batch, arrivedAt: number): void {
    this.#inOrder.deliver(batch, arrivedAt);
  }

  /** A batch that no peer keeps. It comes in order, so it goes to all subscribers at once. */
  unretained(batch: Batch, arrivedAt: number): void {
    this.arrived(batch, arrivedAt);
    this.ordered(batch, arrivedAt);
  }

  /** The core reports anything else. */
  notify(event: PeerEvent | StorageEvent): void {
    if (event.type === "published") this.publications.published(event);
    else if (event.type === "publish-failed") this.publications.failed(event);
    else if (event.type === "direct" && event.message.kind === "message") this.#direct(event.message.batch);
    else if (isOfRequests(event)) this.requests.notify(event);
    else if (event.type === "entry") this.maps.changed(event.entry);
    else if (event.type !== "state-known") this.#tell(event);
  }

  /**
   * Starts a subscription. It gets the messages of `past` first.
   *
   * @throws HearsayError `closed`
   */
  subscribe(request: SubscriptionRequest, past: readonly Batch[]): LiveSubscription {
    if (this.#isEnded) throw closedError();
    const subscription = new LiveSubscription(request, past, this.#owner);
    if (!subscription.isEnded) this.#routesOf(request.order).add(subscription);
    return subscription;
  }

  /** The core has ended. Open promises are rejected. Subscriptions and listeners still get what came before. */
  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.publications.end();
    this.requests.end();
    this.maps.end();
    for (const subscription of [...this.#inOrder.all, ...this.#inAnyOrder.all]) subscription.end();
    this.events.end();
    for (const listener of this.#endListeners) listener();
    this.#endListeners.clear();
  }

  /** Delivers to all subscribers of the topic, whatever their `order`: direct messages are always in order. */
  #direct(batch: Batch): void {
    for (const routes of [this.#inOrder, this.#inAnyOrder]) routes.deliver(batch, Number.POSITIVE_INFINITY, true);
  }

  #tell<Event extends ToldEvent>(event: Event): void {
    this.events.emit(event.type, event as unknown as PeerEventMap[Event["type"]]);
  }

  /** A program that listens to nothing must still learn that it has lost data. */
  #tellStorage(event: StorageEvent): void {
    if (event.lost !== undefined && !this.events.has("storage")) this.warn(event.message);
    this.#tell(event);
  }

  #routesOf(order: "origin" | "any"): Routes {
    return order === "origin" ? this.#inOrder : this.#inAnyOrder;
  }

  /** Emits one event for all losses of a burst. */
  #overflowed(subscription: LiveSubscription): void {
    void Promise.resolve().then(() => {
      this.#tell({ type: "overflow", topic: subscription.topic, dropped: subscription.takeLosses() });
    });
  }
}

function isOfRequests(event: PeerEvent | StorageEvent): event is RequestEvent {
  return ["direct", "answered", "unanswered", "sent", "send-failed"].includes(event.type);
}
