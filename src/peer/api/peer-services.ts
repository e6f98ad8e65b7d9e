/** Constructs and connects the services behind the methods of a `Peer`. */

import type { Batch } from "../../protocol/core/model/batch.ts";
import type { PeerId } from "../../protocol/core/model/identity.ts";
import type { AdmissionTest } from "../../protocol/core/session/reliable-receiver.ts";
import { Caller } from "./calls/caller.ts";
import { Server } from "./calls/server.ts";
import { CoreEventSink } from "./core-event-sink.ts";
import { closedError, unconfiguredText } from "./errors.ts";
import type { HandlerErrorEvent, NoWorkerEvent } from "./events/call-events.ts";
import { Emitter } from "./events/emitter.ts";
import { HandlerWarnings } from "./events/handler-warnings.ts";
import type { DuplicateNameEvent } from "./events/membership-events.ts";
import { type ApplicationEvent, type PeerEventMap, senderOf } from "./events/peer-events.ts";
import type { QueueTroubleEvent } from "./events/queue-trouble-event.ts";
import type { UnsentEvent } from "./events/send-events.ts";
import { type StorageEvent, storageText } from "./events/storage-event.ts";
import { Interceptors } from "./interceptors.ts";
import { SharedMaps } from "./maps/shared-maps.ts";
import type { Surroundings } from "./membership/exclusion.ts";
import { Membership } from "./membership/membership.ts";
import { MultipartAssembler } from "./outbound/multipart.ts";
import { Publications } from "./outbound/publications.ts";
import { QueueNameHints } from "./outbound/queue-name-hints.ts";
import { Sender } from "./outbound/sender.ts";
import { Unicast } from "./outbound/unicast.ts";
import type { PeerRunner } from "./runner.ts";
import { DeclaredPause } from "./scheduling/declared-pause.ts";
import { DrainHooks } from "./scheduling/drain-hooks.ts";
import { ListenerTasks } from "./scheduling/listener-tasks.ts";
import { Schedule } from "./scheduling/schedule.ts";
import { InternalCalls } from "./short-path/internal-calls.ts";
import { EarlyEvictions } from "./subscribe/early-evictions.ts";
import { Listeners } from "./subscribe/listeners.ts";
import { LossWarnings } from "./subscribe/loss-warnings.ts";
import { LiveSubscription, type SubscriptionRequest } from "./subscribe/subscription.ts";
import { adminReaders, type Reader, SubscriptionIndex } from "./subscribe/subscription-index.ts";
import { UnclaimedMessages } from "./subscribe/unclaimed-messages.ts";
import { TopicCounts, type TopicState } from "./topics/topic-counts.ts";

/** What the services need of `PeerTraits`. */
interface ServiceTraits extends Surroundings {
  readonly id: PeerId;
  readonly maxPayloadBytes: number;
  readonly stableName?: string | undefined;
}

/**
 * The services of one peer. They and the core depend on each other, so there are three phases:
 *
 * 1. Constructed. The core does not exist yet, and is then created with effects that call {@link sink}.
 * 2. Started, by the constructor of `Peer`. Only now can the services call the core.
 * 3. Ended, by `close` or a simulated crash. Pending calls have been rejected, and no timer fires any more.
 */
export class PeerServices {
  /** Listeners, and subscriptions with `order: "origin"`. */
  readonly inOrder = new SubscriptionIndex();
  /** Subscriptions with `order: "any"`. */
  readonly inAnyOrder = new SubscriptionIndex();
  readonly schedule = new Schedule();
  readonly events = new Emitter<PeerEventMap>(this.schedule.queue);
  readonly handlerWarnings: HandlerWarnings = new HandlerWarnings(this);
  readonly pause: DeclaredPause = new DeclaredPause(this);
  readonly interceptors = new Interceptors();
  readonly drainHooks = new DrainHooks(this.schedule);
  readonly listenerTasks = new ListenerTasks();
  readonly counts = new TopicCounts();
  readonly publications = new Publications(this.counts, this.schedule);
  /** Tracks this peer's direct messages, requests and replies. */
  readonly unicast = new Unicast(this.schedule);
  readonly unclaimed: UnclaimedMessages = new UnclaimedMessages(this);
  readonly listeners: Listeners = new Listeners(this, this.inOrder);
  readonly lossWarnings: LossWarnings = new LossWarnings(this);
  readonly earlyEvictions: EarlyEvictions = new EarlyEvictions(this);
  readonly maps = new SharedMaps(this.schedule, (event) => this.emitLoss(event, event.lost !== undefined));
  readonly parts = new MultipartAssembler((gap, part, isDirect) =>
    isDirect ? this.unclaimed.onAbandoned(part) : this.emit({ type: "gap", ...gap }),
  );
  readonly queueHints: QueueNameHints = new QueueNameHints(this);
  /** Receives the core's effects. */
  readonly sink: CoreEventSink = new CoreEventSink(this);
  /**
   * These five are created by {@link start}. `server` handles inbound requests and jobs, and `caller` outbound ones.
   */
  sender!: Sender;
  server!: Server;
  caller!: Caller;
  internalCalls!: InternalCalls;
  membership!: Membership;
  /** Prints a warning, with the frames of a stack if it is about an error. The runtime replaces this default. */
  warn: (message: string, frames?: readonly string[]) => void = () => {};
  /** Logs what a slow operation, such as a drain, is waiting for. Unlike `warn`, it is silent without a logger. */
  reportStall: (message: string) => void = () => {};
  /** How many `unclaimed`, `unsent` and `storage` events have been emitted. A close waits until they are delivered. */
  lossEvents = 0;
  /**
   * Whether this peer has no data directory, seeds or peers, and no other peer has ever joined it. Its calls then fail
   * for lack of configuration, and not because another process is down.
   */
  isUnconfigured = false;

  constructor(clockMs: () => number = () => Date.now()) {
    this.schedule.clockMs = clockMs;
    this.publications.explainAlone = () =>
      this.isUnconfigured ? `no other Hearsay peer was found: ${unconfiguredText}` : undefined;
  }

  /** Connects the services to the core, and creates those that need it. */
  start(peer: object, runner: PeerRunner, traits: ServiceTraits): void {
    const { id, maxPayloadBytes } = traits;
    const { schedule, unicast, interceptors, counts, handlerWarnings } = this;
    const report = (event: HandlerErrorEvent | NoWorkerEvent): void =>
      this.emit(event.type === "no-worker" ? this.queueHints.explain(event) : event);
    schedule.runner = runner;
    this.events.isolated = runner.isolated;
    this.events.tasks = this.listenerTasks;
    this.drainHooks.addTasks(this.listenerTasks);
    // New readers get their waiting messages in a microtask, so a held `leave` could overtake its peer's messages.
    this.events.beforeRelease = () => this.unclaimed.release();
    // A gap can occur while the peer starts, so only its delivery shows whether the application listens.
    this.events.onUnheard = (event) => event.type === "gap" && this.lossWarnings.onUnheardGap(event);
    this.sender = new Sender(this, maxPayloadBytes);
    this.maps.start();
    const table = runner.call((core) => {
      core.admitMessages(
        this.admission((topic) => this.unclaimed.hasRoomFor(topic)),
        "busy",
      );
      return core.topics;
    });
    const context = { report, handlerWarnings, id, schedule, unicast, interceptors, counts, table, maxPayloadBytes };
    this.server = new Server({
      ...context,
      pause: this.pause,
      changed: () => this.caller.providers.invalidate(),
      withdrawn: () => this.membership.drainBegun(),
      subscribes: (topic) => this.inOrder.isWanted(topic) || this.inAnyOrder.isWanted(topic),
      topics: () => this.topics(),
      credit: (from, credit) => this.caller.credit(from, credit),
      takeDiverted: (answer) => this.internalCalls.takeDiverted(answer),
    });
    this.internalCalls = new InternalCalls(this, traits.dataDirectory);
    this.caller = new Caller(context, this.server);
    this.membership = new Membership(this, table, peer, traits);
    table.onChange((isOfPeers) => {
      this.caller.providers.invalidate(isOfPeers);
      this.membership.tableChanged(isOfPeers);
    });
    table.onDrain(() => this.membership.drainBegun());
  }

  /** Wraps a test for `PeerCore.admitMessages`, so that a refused part ends its multipart message. */
  admission(admits: (topic: string) => boolean): AdmissionTest {
    return (topic, sender) => {
      const isAdmitted = admits(topic);
      if (!isAdmitted) this.parts.onRefused(sender);
      return isAdmitted;
    };
  }

  /** Schedules an announcement of ended subscriptions. Safe to call during a core input. */
  readonly announceSoon: () => void = this.schedule.once(() =>
    this.schedule.runner.call(({ topics }, now) => topics.announce(now)),
  );

  /** The sum of `LiveSubscription.directBacklog`. */
  get directBacklog(): number {
    return this.#readers.reduce(
      (sum, reader) => sum + (reader instanceof LiveSubscription ? reader.directBacklog : 0),
      0,
    );
  }

  get #readers(): Reader[] {
    return [...this.inOrder.all, ...this.inAnyOrder.all];
  }

  /** This peer's handlers, subscriptions and counters for each topic. */
  topics(): TopicState[] {
    const { answers, works } = this.server.list();
    return this.counts.list(
      this.#readers.filter((reader) => !adminReaders.has(reader)),
      [
        ...answers.map((topic) => ({ topic, answers: true })),
        ...works.map(([topic]) => ({ topic, works: true })),
        ...this.server.runs.topics().map((topic) => ({ topic, running: 1 })),
        ...this.caller.waitingJobs(),
      ],
    );
  }

  /**
   * Starts a subscription. It first gets the retained messages in `replay`.
   *
   * @throws HearsayError `closed`
   */
  subscribe(request: SubscriptionRequest, replay: readonly Batch[]): LiveSubscription {
    if (this.schedule.isEnded) throw closedError();
    const subscription = new LiveSubscription(request, replay, {
      index: request.order === "origin" ? this.inOrder : this.inAnyOrder,
      schedule: this.schedule,
      overflowed: (dropped) => this.emit({ type: "overflow", topic: request.topic, dropped }),
      unthrown: (message) => this.lossWarnings.onUnthrownOverflow(request.topic, message),
      ended: (one) => this.unclaimed.onReaderEnded(one),
    });
    this.unclaimed.onReaderAdded(subscription);
    return subscription;
  }

  /**
   * Rejects pending calls after the core has stopped. Messages and events that are already queued are still delivered,
   * except `ownership`, whose listeners could no longer look up an owner.
   */
  end(): void {
    this.schedule.end(() => {
      this.publications.end();
      this.unicast.end();
      this.internalCalls.end();
      this.caller.end();
      this.sender.end();
      this.server.runs.abortAll(closedError());
      this.maps.end();
      this.unclaimed.end();
      for (const subscription of this.#readers) subscription.end();
      this.events.mute(["ownership"]);
      this.events.end();
    });
  }

  /** Queues an event for the application's listeners. */
  emit<Event extends ApplicationEvent>(event: Event): void {
    if (event.type === "join") this.isUnconfigured = false;
    if (event.type === "unclaimed" || event.type === "unsent" || event.type === "storage") this.lossEvents++;
    this.lossWarnings.onEmitted(event);
    this.events.emit(event.type, event as unknown as PeerEventMap[Event["type"]], senderOf(event));
  }

  /**
   * Emits an event. If it reports lost data, a stuck queue or a duplicate name and has no listener, prints a warning too.
   */
  emitLoss(event: StorageEvent | UnsentEvent | QueueTroubleEvent | DuplicateNameEvent, isLoss = true): void {
    if (isLoss && !this.events.has(event.type))
      this.warn(event.type === "storage" ? storageText(event) : event.message);
    this.emit(event);
  }
}
