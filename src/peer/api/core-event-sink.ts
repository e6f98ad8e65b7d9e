/** The entry point for everything that the core reports to the API. */

import type { Batch } from "../../protocol/core/model/batch.ts";
import type { PeerEvent } from "../../protocol/core/peer-events.ts";
import type { Caller } from "./calls/caller.ts";
import type { Server } from "./calls/server.ts";
import type { ApplicationEvent } from "./events/peer-events.ts";
import type { UnicastEvent } from "./events/send-events.ts";
import type { StorageEvent } from "./events/storage-event.ts";
import type { SharedMaps } from "./maps/shared-maps.ts";
import type { Membership } from "./membership/membership.ts";
import { type AssembledMessage, isPart, type MultipartAssembler } from "./outbound/multipart.ts";
import type { Publications } from "./outbound/publications.ts";
import type { Sender } from "./outbound/sender.ts";
import type { Unicast } from "./outbound/unicast.ts";
import type { Schedule } from "./scheduling/schedule.ts";
import type { InternalCalls } from "./short-path/internal-calls.ts";
import type { EarlyEvictions } from "./subscribe/early-evictions.ts";
import type { SubscriptionIndex } from "./subscribe/subscription-index.ts";
import type { UnclaimedMessages } from "./subscribe/unclaimed-messages.ts";

/**
 * An incomplete multipart message is dropped after one or two of these intervals without a new part. Until then, repair
 * may still deliver the missing parts.
 */
const multipartIdleMs = 600_000;

/** The services that consume the core's events. */
export interface EventConsumers {
  readonly schedule: Schedule;
  readonly inOrder: SubscriptionIndex;
  readonly inAnyOrder: SubscriptionIndex;
  readonly unclaimed: UnclaimedMessages;
  readonly earlyEvictions: EarlyEvictions;
  readonly parts: MultipartAssembler;
  readonly publications: Publications;
  readonly unicast: Unicast;
  readonly sender: Sender;
  readonly maps: SharedMaps;
  readonly server: Server;
  readonly caller: Caller;
  readonly internalCalls: InternalCalls;
  readonly membership: Membership;
  emit(event: ApplicationEvent): void;
}

/**
 * Routes messages to subscriptions, acknowledgements and replies to their promises, and other events to listeners.
 *
 * The core calls these methods in the middle of an input. They must therefore neither call the core nor run application
 * code, and only queue work for later: see `scheduling/handler-queue.ts`.
 */
export class CoreEventSink {
  readonly #services: EventConsumers;
  /** Whether a sweep for abandoned multipart messages is scheduled. */
  #isSweeping = false;

  constructor(services: EventConsumers) {
    this.#services = services;
  }

  /** Delivers a new batch to `order: "any"` subscribers, even if earlier batches of its publisher are missing. */
  arrived(batch: Batch, arrivedAt: number): void {
    if (this.#services.inAnyOrder.all.size > 0 && !isPart(batch)) this.#services.inAnyOrder.deliver(batch, arrivedAt);
  }

  /** Delivers a batch to ordered subscribers, once its publisher's earlier batches are delivered or reported lost. */
  ordered(batch: Batch, arrivedAt: number): void {
    if (isPart(batch)) this.#onPublishedPart(batch, arrivedAt);
    else this.#services.inOrder.deliver(batch, arrivedAt);
  }

  /** A batch published with `retain: false`. These always arrive in order, so both kinds of subscribers get it now. */
  unretained(batch: Batch, arrivedAt: number): void {
    this.arrived(batch, arrivedAt);
    this.ordered(batch, arrivedAt);
  }

  /** A size limit has evicted a batch of another process, so no later replay includes it. */
  evicted(batch: Batch): void {
    this.#services.earlyEvictions.add(batch);
  }

  /** Routes any event other than a published batch. */
  notify(event: PeerEvent | StorageEvent): void {
    if (event.type === "published") this.#onPublished(event);
    else if (event.type === "publish-failed") this.#services.publications.failed(event);
    else if (event.type === "direct" && event.message.kind === "message") this.#onDirect(event.message.batch);
    else if (event.type === "direct") this.#services.server.take(event.message.batch);
    else if (isUnicastEvent(event)) this.#services.unicast.notify(event);
    else if (event.type === "entry") this.#services.maps.changed(event.entry);
    else if (event.type !== "state-known") this.#onApplicationEvent(event);
  }

  /** Updates call routing and `Peer.follow` first, so that listeners of a membership event see the new state. */
  #onApplicationEvent(event: ApplicationEvent): void {
    if (event.type === "dead" && event.peer.id !== undefined) {
      this.#services.caller.providers.died(event.peer.id, event.peer.epoch);
    }
    if (event.type === "dead" || event.type === "leave") {
      const { id, epoch } = event.peer;
      if (id !== undefined)
        this.#services.schedule.soon(() => {
          this.#services.server.peerEnded(id, epoch, event.type === "leave");
          this.#services.internalCalls.peerEnded({ id, epoch }, event.type === "leave");
        });
    }
    this.#services.membership.heard(event);
    this.#services.sender.stranded.heard(event);
    this.#services.emit(event);
  }

  /**
   * Local listeners must see a message before its `publish` resolves, so the promise queues behind them if necessary.
   */
  #onPublished(event: Extract<PeerEvent, { type: "published" }>): void {
    const { queue } = this.#services.schedule;
    const mayBeQueued = !queue.isEmpty && event.batch.topics.some((one) => this.#services.inOrder.has(one));
    const run = this.#services.publications.published(event);
    if (mayBeQueued) queue.push({ bytes: 0, run });
    else run();
  }

  /** Delivers to all subscribers of the topic, whatever their `order`: direct messages are always in order. */
  #onDirect(received: Batch): void {
    const { inOrder, inAnyOrder, unclaimed } = this.#services;
    const batch = isPart(received) ? this.#takePart(received, Number.POSITIVE_INFINITY, true)?.toBatch() : received;
    if (batch === undefined) return;
    unclaimed.release();
    unclaimed.keep(batch);
    const direct = unclaimed.follow(batch);
    for (const index of [inOrder, inAnyOrder]) index.deliver(batch, Number.POSITIVE_INFINITY, direct);
  }

  #onPublishedPart(part: Batch, arrivedAt: number): void {
    const whole = this.#takePart(part, arrivedAt, false);
    if (whole === undefined) return;
    const readers = [this.#services.inOrder, this.#services.inAnyOrder].filter((one) => one.has(whole.topic));
    const batch = readers.length > 0 ? whole.toBatch() : undefined;
    for (const index of readers) index.deliver(batch!, whole.arrivedAt);
  }

  /** Buffers a part of a multipart message even without a subscriber, as one may appear before the last part. */
  #takePart(part: Batch, arrivedAt: number, isDirect: boolean): AssembledMessage | undefined {
    const whole = this.#services.parts.take(part, arrivedAt, isDirect);
    if (!this.#isSweeping) this.#services.schedule.soon(() => this.#sweepParts());
    this.#isSweeping = true;
    return whole;
  }

  #sweepParts(): void {
    this.#services.parts.sweep();
    this.#isSweeping = !this.#services.parts.isEmpty;
    if (this.#isSweeping) this.#services.schedule.after(multipartIdleMs, () => this.#sweepParts());
  }
}

function isUnicastEvent(event: PeerEvent | StorageEvent): event is UnicastEvent {
  const { type } = event;
  return type === "answered" || type === "sent" || type === "unanswered" || type === "send-failed";
}
