/**
 * Receives everything that a core tells its application, and passes it on: messages to subscriptions, answers to
 * waiting promises, all other events to listeners.
 *
 * An inbox is made before its core, whose effects call `arrived`, `ordered` and `notify`. The `Peer` is made last.
 *
 * No code of the application runs inside these calls. Promises and listeners run when the core has finished.
 */

import type { Batch } from "../core/model/batch.js";
import type { PeerId } from "../core/model/identity.js";
import { listenedEvents, type PeerEvent } from "../core/peer-events.js";
import type { AttemptFailedEvent } from "./events/attempt-failed-event.js";
import type { HandlerErrorEvent, NoWorkerEvent } from "./events/call-events.js";
import { Caller } from "./calls/caller.js";
import { Server } from "./calls/server.js";
import { DrainHooks } from "./shutdown/drain-hooks.js";
import { Emitter } from "./events/emitter.js";
import { closedError, HearsayError } from "./errors.js";
import { Interceptors } from "./interceptors.js";
import { Listeners } from "./subscribe/listeners.js";
import { isPart, PartJoiner } from "./outbound/multipart.js";
import { Publications } from "./outbound/publications.js";
import { QueueSlips } from "./outbound/queue-name-hints.js";
import type { QueueTroubleEvent } from "./events/queue-trouble-event.js";
import { type RequestEvent, Requests } from "./outbound/unicast.js";
import { onlookers, Routes } from "./subscribe/subscription-index.js";
import type { PeerRunner } from "./runner.js";
import { Schedule } from "./scheduling/schedule.js";
import { Sender, type UnsentEvent } from "./outbound/sender.js";
import { SharedMaps, type StorageEvent } from "./maps/shared-maps.js";
import { LiveSubscription, type SubscriptionRequest } from "./subscribe/subscription.js";
import { TopicCounts, type TopicState } from "./topics/topic-counts.js";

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
  | Exclude<
      PeerEvent,
      RequestEvent | { readonly type: "direct" | "published" | "publish-failed" | "entry" | "state-known" }
    >
  | AttemptFailedEvent
  | HandlerErrorEvent
  | NoWorkerEvent
  | OverflowEvent
  | QueueTroubleEvent
  | UnsentEvent
  | StorageEvent;

/** All events of a peer, by name. Each event also has its name as `type`. */
export type PeerEventMap = { readonly [Type in ToldEvent["type"]]: Extract<ToldEvent, { readonly type: Type }> };

const eventNames: { readonly [Type in keyof PeerEventMap]: true } = {
  ...listenedEvents,
  "attempt-failed": true,
  "handler-error": true,
  "no-worker": true,
  overflow: true,
  "queue-trouble": true,
  storage: true,
  unsent: true,
};

/** @throws HearsayError `bad-option` for an unknown event: its listener would never be called */
export function checkEvent(type: string): void {
  if (Object.hasOwn(eventNames, type)) return;
  const hint =
    type === "message"
      ? "messages come from subscribe(topic) or listen(topic, handler)"
      : `there are ${Object.keys(eventNames).join(", ")}`;
  throw new HearsayError("bad-option", `there is no event ${type}; ${hint}`);
}

const memberEvents: ReadonlySet<string> = new Set(["joined", "join", "update", "alive", "dead", "leave"]);

/** A message in parts is given up after one or two such times without a part. Until then, history can repair it. */
const partPauseMs = 600_000;

/** The inbox of one peer. */
export class PeerInbox {
  readonly #inOrder = new Routes();
  readonly #inAnyOrder = new Routes();
  readonly schedule = new Schedule();
  readonly events = new Emitter<PeerEventMap>(this.schedule.queue);
  readonly interceptors = new Interceptors();
  readonly drainHooks = new DrainHooks(this.schedule);
  /** See `ExtensionHooks.onClose`. They never reject. */
  readonly closeHooks = new Set<() => Promise<void>>();
  readonly counts = new TopicCounts();
  readonly publications = new Publications(this.counts, this.schedule);
  /** Direct messages of this peer: questions, answers, and promises of `send`. */
  readonly requests = new Requests(this.schedule);
  readonly listeners: Listeners = new Listeners(this, this.#inOrder);
  readonly maps = new SharedMaps(this.schedule, (event) => this.tellLoss(event, event.lost !== undefined));
  readonly parts = new PartJoiner((gap) => this.#tell({ type: "gap", ...gap }));
  readonly slips: QueueSlips = new QueueSlips(this);
  /** These exist from {@link start} on. The last two are the sides of requests and jobs. */
  sender!: Sender;
  server!: Server;
  caller!: Caller;
  /** Prints a warning, where the runtime has a place for it. */
  warn: (message: string) => void = () => {};
  /** Tells the logger what a long wait is for. Unlike a warning, it is not printed if there is no logger. */
  reportStall: (message: string) => void = () => {};
  /** Called when keys may have new owners. The core calls it, so it must not call the core. */
  onMembersChange: () => void = () => {};
  #isSweeping = false;

  constructor(clockMs: () => number = () => Date.now()) {
    this.schedule.clockMs = clockMs;
  }

  /** Connects all parts with the core. */
  start(runner: PeerRunner, id: PeerId, maxPayloadBytes: number): void {
    const { schedule, requests, interceptors, counts } = this;
    const report = (event: HandlerErrorEvent | NoWorkerEvent): void =>
      this.#tell(event.type === "no-worker" ? this.slips.explain(event) : event);
    schedule.runner = runner;
    this.events.isolated = runner.isolated;
    this.sender = new Sender(this, maxPayloadBytes);
    this.maps.start();
    const table = runner.call((core) => core.topics);
    const context = { report, id, schedule, requests, interceptors, counts, table, maxPayloadBytes };
    this.server = new Server({
      ...context,
      changed: () => this.caller.providers.outdate(),
      subscribes: (topic) => this.#inOrder.isWanted(topic) || this.#inAnyOrder.isWanted(topic),
      topics: () => this.topics(),
      credit: (from, credit) => this.caller.credit(from, credit),
    });
    this.caller = new Caller(context, this.server);
    table.onChange = (isOfPeers) => this.caller.providers.outdate(isOfPeers);
  }

  /** Tells the network soon of subscriptions that have ended. The core may call this. */
  readonly announceSoon: () => void = this.schedule.once(() =>
    this.schedule.runner.call(({ topics }, now) => topics.announce(now)),
  );

  /** The sum of `LiveSubscription.directBacklog`. */
  get directBacklog(): number {
    const readers = [...this.#inOrder.all, ...this.#inAnyOrder.all];
    return readers.reduce((sum, reader) => sum + (reader instanceof LiveSubscription ? reader.directBacklog : 0), 0);
  }

  /** What this peer does with each topic. */
  topics(): TopicState[] {
    const { answers, works } = this.server.list();
    return this.counts.list(
      [...this.#inOrder.all, ...this.#inAnyOrder.all].filter((reader) => !onlookers.has(reader)),
      [
        ...answers.map((topic) => ({ topic, answers: true })),
        ...works.map(([topic]) => ({ topic, works: true })),
        ...this.server.runs.topics().map((topic) => ({ topic, running: 1 })),
        ...this.caller.waitingJobs(),
      ],
    );
  }

  /** A batch has arrived for the first time. Earlier ones of its publisher may be missing. */
  arrived(batch: Batch, arrivedAt: number): void {
    if (this.#inAnyOrder.all.size > 0 && !isPart(batch)) this.#inAnyOrder.deliver(batch, arrivedAt);
  }

  /** A batch is next in the order of its publisher. */
  ordered(batch: Batch, arrivedAt: number): void {
    if (isPart(batch)) this.#takePart(batch, arrivedAt, false);
    else this.#inOrder.deliver(batch, arrivedAt);
  }

  /** A batch that no peer keeps. It comes in order, so it goes to all subscribers at once. */
  unretained(batch: Batch, arrivedAt: number): void {
    this.arrived(batch, arrivedAt);
    this.ordered(batch, arrivedAt);
  }

  /** The core reports anything else. */
  notify(event: PeerEvent | StorageEvent): void {
    if (event.type === "published") this.#published(event);
    else if (event.type === "publish-failed") this.publications.failed(event);
    else if (event.type === "direct" && event.message.kind === "message") this.#direct(event.message.batch);
    else if (event.type === "direct") this.server.take(event.message.batch);
    else if (isOfRequests(event)) this.requests.notify(event);
    else if (event.type === "entry") this.maps.changed(event.entry);
    else if (event.type !== "state-known") {
      if (event.type === "dead" && event.peer.id !== undefined) {
        this.caller.providers.died(event.peer.id, event.peer.epoch);
      }
      if (event.type === "dead" || event.type === "leave") {
        const { id, epoch } = event.peer;
        if (id !== undefined) this.schedule.soon(() => this.server.peerEnded(id, epoch, event.type === "leave"));
      }
      if (memberEvents.has(event.type)) this.onMembersChange();
      this.#tell(event);
    }
  }

  /**
   * Starts a subscription. It gets the messages of `past` first.
   *
   * @throws HearsayError `closed`
   */
  subscribe(request: SubscriptionRequest, past: readonly Batch[]): LiveSubscription {
    if (this.schedule.isEnded) throw closedError();
    return new LiveSubscription(request, past, {
      routes: request.order === "origin" ? this.#inOrder : this.#inAnyOrder,
      schedule: this.schedule,
      overflowed: (dropped) => this.#tell({ type: "overflow", topic: request.topic, dropped }),
    });
  }

  /** The core has ended. Open promises are rejected. Subscriptions and listeners still get what came before. */
  end(): void {
    if (this.schedule.isEnded) return;
    this.schedule.isEnded = true;
    this.publications.end();
    this.requests.end();
    this.caller.end();
    this.sender.end();
    this.server.runs.abortAll(closedError());
    this.maps.end();
    for (const subscription of [...this.#inOrder.all, ...this.#inAnyOrder.all]) subscription.end();
    this.events.end();
    for (const listener of this.schedule.endListeners) listener();
    this.schedule.endListeners.clear();
  }

  /** When `publish` resolves, this peer's own listeners have had the message. */
  #published(event: Extract<PeerEvent, { type: "published" }>): void {
    const { queue } = this.schedule;
    const mayBeQueued = !queue.isEmpty && event.batch.topics.some((one) => this.#inOrder.has(one));
    const run = this.publications.published(event);
    if (mayBeQueued) queue.push({ bytes: 0, run });
    else run();
  }

  /** Delivers to all subscribers of the topic, whatever their `order`: direct messages are always in order. */
  #direct(batch: Batch): void {
    if (isPart(batch)) this.#takePart(batch, Number.POSITIVE_INFINITY, true);
    else for (const routes of [this.#inOrder, this.#inAnyOrder]) routes.deliver(batch, Number.POSITIVE_INFINITY, true);
  }

  /** Parts are collected also if nobody reads their topic: a subscription may begin before the last one. */
  #takePart(part: Batch, arrivedAt: number, isDirect: boolean): void {
    const whole = this.parts.take(part, arrivedAt, isDirect);
    if (!this.#isSweeping) this.schedule.soon(() => this.#sweepParts());
    this.#isSweeping = true;
    const readers = whole === undefined ? [] : [this.#inOrder, this.#inAnyOrder].filter((one) => one.has(whole.topic));
    const batch = readers.length > 0 ? whole!.toBatch() : undefined;
    for (const routes of readers) routes.deliver(batch!, whole!.arrivedAt, isDirect);
  }

  #sweepParts(): void {
    this.parts.sweep();
    this.#isSweeping = !this.parts.isEmpty;
    if (this.#isSweeping) this.schedule.after(partPauseMs, () => this.#sweepParts());
  }

  #tell<Event extends ToldEvent>(event: Event): void {
    this.events.emit(event.type, event as unknown as PeerEventMap[Event["type"]], senderOf(event));
  }

  /** A program that listens to nothing must still learn that it has lost data. */
  tellLoss(event: StorageEvent | UnsentEvent, isLoss = true): void {
    if (isLoss && !this.events.has(event.type)) this.warn(event.message);
    this.#tell(event);
  }
}

/** The peer whose later calls and replies must not overtake this event. */
function senderOf(event: ToldEvent): string | undefined {
  if (event.type === "gap") return event.origin;
  return "peer" in event ? event.peer.id : undefined;
}

function isOfRequests(event: PeerEvent | StorageEvent): event is RequestEvent {
  const { type } = event;
  return type === "answered" || type === "sent" || type === "unanswered" || type === "send-failed";
}
