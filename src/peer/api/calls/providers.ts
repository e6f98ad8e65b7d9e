/** A *provider* is a peer that may take requests or jobs. It advertises its handlers in the topic table. */

import { lruSet } from "../../../protocol/core/collections/lru.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { Random } from "../../../protocol/core/random.ts";
import type { TopicSet } from "../../../protocol/core/topics/topic-set.ts";
import type { NativePeerState } from "../membership/peer-filter.ts";
import type { NoReplyReason } from "../outbound/unicast.ts";
import type { CallContext } from "./context.ts";
import { type Control, contentOf } from "./control.ts";
import { FailureAccrual } from "./failure-accrual.ts";
import type { OwnerBacklog } from "./owner-backlog.ts";
import { ResponderLoad } from "./responder-load.ts";
import { ZonePreference } from "./zone-preference.ts";

/** How long the first calls wait at most to learn of other peers' responders and workers. */
const startMaxMs = 1_000;
/** Delay before a lost cancellation is repeated. Some failures are immediate, and would cause a busy loop. */
const cancelAgainMs = 100;
/** Bounds the caches, because an application may use a topic per user. */
const topicsMax = 1_000;

/** The responders and workers that a process advertises. */
export type AdvertisedHandlers = Pick<TopicSet, "match">;

/** This peer's own responders and workers. */
export interface OwnHandlers extends AdvertisedHandlers {
  /** Cancels a call that this peer has made to itself. */
  cancelOwn(call: number, epoch: number): void;
}

/** One process that is alive or suspect. */
export class Provider {
  peer: NativePeerState;
  readonly load = new ResponderLoad();
  readonly failures = new FailureAccrual();
  /** The process's advertised responders and workers. Undefined until this peer has learned them. */
  handlers: AdvertisedHandlers | undefined;
  /** The keyed requests that wait for the process. Undefined until it has been sent one. */
  backlog: OwnerBacklog | undefined;
  #turn = 0;

  constructor(peer: NativePeerState) {
    this.peer = peer;
  }

  /** The provider's position in the round robin among equally loaded workers. The lowest is next. */
  get turn(): number {
    return this.#turn;
  }

  /** Gives a new worker a random position at the front. Otherwise all dispatchers would begin with the same worker. */
  joinRoundRobin(random: Random): void {
    this.#turn ||= -1 - random.below(2 ** 30);
  }

  /** Moves the provider to the back of the round robin. @param turn - from {@link Providers.nextTurn} */
  takeTurn(turn: number): void {
    this.#turn = turn;
  }

  answers(topic: string): boolean {
    return (this.handlers?.match("answers", topic) ?? 0) > 0;
  }

  /** How many jobs of a topic the process runs at a time; 0 if it has no worker for that topic. */
  concurrency(topic: string): number {
    return this.handlers?.match("works", topic) ?? 0;
  }
}

/** What the providers need from their peer. */
interface ProviderSources extends CallContext {
  readonly ownHandlers: OwnHandlers;
  /** Whether calls wait for a provider. */
  isWaiting(): boolean;
  /** The providers have changed, so waiting calls should try again. */
  changed(): void;
  /** Called when an unreachable process has returned. @returns the numbers of the calls that wait for its replies */
  returned(provider: Provider): number[];
}

/**
 * A cache of the peers that may take requests or jobs, including this one. {@link prepare} rebuilds it from the
 * member list and the topic table.
 *
 * It is `unused` until the first call, `joining` until the member list is known, `starting` until the responders and
 * workers are up to date, and then `running`. Calls are routed only while it is running. A `Provider` never outlives
 * its process.
 *
 * Specification: docs/internals/protocol/calls.md, "Routing".
 */
export class Providers {
  /**
   * Set once the application has called `Peer.owners`, which leaves out this peer while it drains. Its own keyed
   * requests then do so too. Programs from before `owners` rely on getting those themselves.
   */
  agreesWithOwners = false;
  /** How many keyed requests the backlogs of all providers have shed. */
  shedRequests = 0;
  #zone: string | undefined;
  readonly #zonePreferences = new Map<string, ZonePreference>();
  readonly #sources: ProviderSources;
  readonly #byId = new Map<PeerId, Provider>();
  /** Processes that may still be running calls that this peer has given up on, as epochs by peer id. */
  readonly #abandoned = new Map<PeerId, number>();
  readonly #byTopic = {
    answers: new Map<string, readonly Provider[]>(),
    works: new Map<string, readonly Provider[]>(),
  };
  #isAdvanceDue = false;
  #phase: "unused" | "joining" | "starting" | "running" = "unused";
  /** Which part of the cache {@link prepare} must rebuild. `peers` includes `handlers`. */
  #stale: "nothing" | "handlers" | "peers" = "peers";
  #isFresh = false;
  #lastTurn = 0;

  constructor(sources: ProviderSources) {
    this.#sources = sources;
  }

  /** Whether the providers have changed, and the waiting calls are about to try again. */
  get isAdvanceDue(): boolean {
    return this.#isAdvanceDue;
  }

  /** Whether the responders and workers of some live peer are still unknown or out of date. */
  get isAwaiting(): boolean {
    const { table } = this.#sources;
    if (!table.knowsPeers) return true;
    for (const { peer, handlers } of this.#byId.values()) {
      if (peer.status === "alive" && (handlers === undefined || table.isBehind(peer.id))) return true;
    }
    return false;
  }

  /** Undefined if this peer has no zone, which is known after {@link prepare}. */
  zonePreference(topic: string): ZonePreference | undefined {
    if (this.#zone === undefined) return undefined;
    const preference = this.#zonePreferences.get(topic) ?? new ZonePreference(this.#zone);
    lruSet(this.#zonePreferences, topic, preference, topicsMax);
    return preference;
  }

  /** Refreshes the cache if it is stale. @returns whether enough is known to route calls */
  prepare(): boolean {
    if (this.#phase === "unused") this.#phase = "joining";
    // Call the runner even if the cache seems current. After a long stall, this call runs the overdue timers that
    // invalidate the cache.
    const peers = this.#sources.schedule.runner.call((core) => {
      return this.#stale === "peers" && core.isDirectoryKnown ? (core.peers() as NativePeerState[]) : undefined;
    });
    if (peers !== undefined) this.#refreshPeers(peers);
    if (peers !== undefined || this.#stale === "handlers") this.#refreshHandlers();
    return this.#phase === "running";
  }

  /** Marks the cached topics as stale, and with `isOfPeers` the peers too. Safe to call during a core input. */
  invalidate(isOfPeers = false): void {
    if (this.#stale !== "peers") this.#stale = isOfPeers ? "peers" : "handlers";
    if (this.#phase === "unused") return;
    if (this.#sources.isWaiting() || (isOfPeers && this.#abandoned.size > 0)) this.#advanceSoon();
  }

  /** Removes a process that was declared dead. If it returns, it gets a new `Provider`. Safe during a core input. */
  died(id: PeerId, epoch: number): void {
    if (this.#byId.get(id)?.peer.epoch !== epoch) return;
    this.#byId.delete(id);
    this.#stale = "peers";
  }

  /** Cancels calls at a process. Must not be called during a core input. */
  cancel(peer: NativePeerState, calls: Omit<Extract<Control, { type: "cancel" }>, "type">): void {
    const { unicast, schedule } = this.#sources;
    if (schedule.isEnded) return;
    const asked = { answered() {}, missing: (reason: NoReplyReason) => this.unanswered(peer, reason) };
    unicast.question(peer.id, "none", contentOf({ type: "cancel", ...calls }), Number.POSITIVE_INFINITY, asked);
    // That request takes a turn of the event loop, in which a call that waits here could still start.
    if (peer.isSelf && calls.call !== undefined) this.#sources.ownHandlers.cancelOwn(calls.call, peer.epoch);
  }

  /**
   * Records that a call or cancellation has ended without a reply. After an outage, the remote process may still be
   * running calls that have already failed here. So once it is back, it is told to cancel every call that this peer no
   * longer waits for. That is repeated until it confirms. Safe to call during a core input.
   */
  unanswered({ id, epoch }: NativePeerState, reason: NoReplyReason): void {
    const { schedule } = this.#sources;
    if ((reason !== "dead" && reason !== "timeout") || (this.#abandoned.get(id) ?? -1) >= epoch) return;
    lruSet(this.#abandoned, id, epoch, topicsMax);
    schedule.soon(() => schedule.after(cancelAgainMs, () => this.invalidate(true)));
  }

  /** The next position in the round robin, which the job queues of all topics share. */
  nextTurn(): number {
    return ++this.#lastTurn;
  }

  /** The providers that may answer a topic. */
  responders(topic: string): readonly Provider[] {
    return this.#byTopic.answers.get(topic) ?? this.#find("answers", topic, (one) => one.answers(topic));
  }

  /** The providers that have a worker for a topic. */
  workers(topic: string): readonly Provider[] {
    return this.#byTopic.works.get(topic) ?? this.#find("works", topic, (one) => one.concurrency(topic) > 0);
  }

  /**
   * Polls the network for new responders and workers, and then calls `end`. If some advertisements are still missing by
   * then, {@link isAwaiting} stays true until they arrive.
   */
  check(end: () => void): void {
    const { schedule } = this.#sources;
    const ended = (): void => {
      this.prepare();
      end();
    };
    schedule.runner.call(({ topics }, now) => topics.poll(now, "read", () => schedule.soon(ended)));
  }

  #advanceSoon(): void {
    if (this.#isAdvanceDue) return;
    this.#isAdvanceDue = true;
    this.#sources.schedule.soon(() => {
      this.#isAdvanceDue = false;
      this.prepare();
      this.#sources.changed();
    });
  }

  #find(role: "answers" | "works", topic: string, matches: (one: Provider) => boolean): readonly Provider[] {
    const known = this.#byTopic[role];
    if (known.size >= topicsMax) known.clear();
    const found = [...this.#byId.values()].filter(matches);
    known.set(topic, found);
    return found;
  }

  #refreshPeers(peers: readonly NativePeerState[]): void {
    const before = new Map(this.#byId);
    this.#byId.clear();
    for (const peer of peers) {
      if (peer.isSelf) this.#zone = peer.zone;
      if (peer.id === undefined || peer.isObserver || (peer.status !== "alive" && peer.status !== "suspect")) continue;
      const known = before.get(peer.id);
      const provider = known?.peer.epoch === peer.epoch ? known : new Provider(peer);
      provider.peer = peer;
      this.#byId.set(peer.id, provider);
      if (this.#abandoned.size > 0) this.#cancelAbandoned(provider);
    }
  }

  #refreshHandlers(): void {
    const { table, ownHandlers } = this.#sources;
    this.#stale = "nothing";
    this.#byTopic.answers.clear();
    this.#byTopic.works.clear();
    for (const provider of this.#byId.values()) {
      const { id, epoch, isSelf } = provider.peer;
      provider.handlers = isSelf ? ownHandlers : table.of(id, epoch);
    }
    if (this.#phase === "joining") this.#start();
    if (this.#phase === "starting" && this.#isFresh) this.#phase = "running";
  }

  /** The first calls would all go to whichever peer advertised first, so they wait to hear from the others. */
  #start(): void {
    const { schedule } = this.#sources;
    this.#phase = "starting";
    schedule.runner.call(({ topics }, now) =>
      topics.refreshOnce(now, () => {
        this.#isFresh = true;
        this.invalidate();
      }),
    );
    schedule.after(startMaxMs, () => {
      this.#phase = "running";
      this.#sources.changed();
    });
  }

  /**
   * Cancels stale calls at a process that has returned. This must happen before new calls are sent there, because they
   * would be missing from `except` and be canceled too.
   */
  #cancelAbandoned(provider: Provider): void {
    const { id, epoch } = provider.peer;
    const isBack = this.#abandoned.get(id) === epoch;
    this.#abandoned.delete(id);
    if (isBack) this.cancel(provider.peer, { except: this.#sources.returned(provider) });
  }
}
