/**
 * A poll confirms that gossip has reached all peers, using only the existing links between neighbors.
 *
 * A poll floods the overlay. Each peer sends its ack to the neighbor that brought the poll first, and acks go back
 * along these links (a convergecast). A frozen peer passes no poll on, so it delays only its own ack.
 *
 * Retained messages can be seconds late on their tree, and a draining peer must not leave without them. So each hop
 * delays the ack of a `drain` until it has fetched the acknowledging peer's messages and offered them to the next hop.
 */

import { lruSet } from "../collections/lru.ts";
import type { ComponentContext } from "../component.ts";
import type { DirectoryTable } from "../directory/table.ts";
import { transferPauseMs } from "../links/connection.ts";
import type { ConnectionPool } from "../links/connection-pool.ts";
import type { EpochId } from "../model/batch.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import type { Poll, PollAck, PollKind, TopicHead } from "../model/message.ts";
import { backoffMs } from "../timing/backoff.ts";
import { TokenBucket } from "../timing/rate-limits.ts";
import { longAgo, never, type Timer } from "../timing/timers.ts";
import type { TopicFeed } from "./topic-feed.ts";
import type { TopicTable } from "./topic-table.ts";

/** Limit for remembered return paths. Acks arrive within seconds, but all peers of a large network may poll at once. */
const routesMax = 16_384;
/**
 * The network-wide rate limit for `read` polls, in acks. Every peer sees every poll, so all keep the same count. A poll
 * costs about eight frames per peer, so this is a few percent of one core at any network size.
 */
const acksPerSecond = 200;
const acksBurst = 1_000;
/** The interval for rechecking the rate limit and deferred acks. */
const recheckMs = 10;
/** The longest delay of a `drain` ack while messages are fetched. By then the draining peer has stopped waiting. */
const heldMaxMs = 5_000;
/** An ack is dropped if the poller's topic log has not arrived within this time. The poller then retries. */
const deferredMaxMs = 10_000;
/** The longest pause before a poll is repeated for missing acks. */
const repeatMaxMs = 8_000;

/** What polls need from the other components. */
export interface PollSources {
  readonly members: DirectoryTable;
  readonly table: TopicTable;
  readonly feed: TopicFeed;
  /** The epoch and latest version of this peer's topic log. */
  ownHead(): TopicHead;
  /** Whether polls must wait for this peer's ack. */
  isTarget(id: PeerId): boolean;
  /** See `Suspicion.isVerdictDelayed`. */
  isVerdictDelayed(now: number, id: PeerId): boolean;
  /** Writes this peer's last changes into its log. */
  writeChanges(now: number): void;
  /** A peer drains. @returns a function that says whether the direct messages sent to it so far have arrived */
  flushTo(now: number, id: PeerId): () => boolean;
  /** Fetches the messages of a process that neighbors offer. @returns a function that says whether that has ended */
  fetchMessages(now: number, of: EpochId): () => boolean;
  offerMessages(now: number, to: Neighbor, origins: readonly PeerId[]): void;
  /** Whether a process may subscribe to anything. */
  isSubscriber(process: TopicHead): boolean;
  readonly links: Pick<ConnectionPool, "lastProgressWith">;
  /** The time in which gossip reaches all peers, if none is stopped. */
  spreadMs(): number;
  /** How long a peer may hold a change back, unless a poll asks for it. */
  pauseMs(): number;
}

/**
 * Called when a poll ends.
 *
 * @param silent - the peers that have not answered. Empty if the rate limit has prevented the poll
 */
export type PollEnd = (now: number, silent: readonly PeerId[]) => void;

/** A caller that waits for a poll. The wait for a `read` ends at its deadline, even if acks are missing. */
interface Waiter {
  deadline: number;
  readonly end: PollEnd;
}

/** The callers that share a poll. */
interface Round {
  /** The number of the round's first poll. The acks of later polls count too. */
  readonly number: number;
  readonly waiters: Waiter[];
  /** The awaited peers. The value is undefined until the ack, and then the log head that must have been replicated. */
  readonly awaited: Map<PeerId, TopicHead | undefined>;
}

/** Our ack of a poll, delayed until we have the poller's log and, for a `drain`, have flushed our messages to it. */
interface DeferredAck {
  readonly until: number;
  /** For a `drain`: whether our direct messages have reached the poller. Set once the poller's log has arrived. */
  isFlushed?: () => boolean;
}

/** An ack of a `drain` poll that is held here until this peer has fetched the acknowledging peer's messages. */
interface HeldAck {
  readonly route: Route;
  readonly isFetched: () => boolean;
}

/** The return path for the acks of another peer's poll. */
interface Route {
  readonly from: Neighbor;
  readonly poll: Poll;
  readonly since: number;
}

/** This peer's polls of one kind. */
interface Series {
  readonly kind: PollKind;
  /** The callers that wait for the next poll. */
  readonly waiters: Waiter[];
  readonly rounds: Set<Round>;
  polledAt: number;
  /** How often the poll was retried since the last new round. This determines the backoff. */
  repeats: number;
}

/**
 * Runs this peer's polls, and forwards and acknowledges those of others.
 *
 * A caller waits for the next poll of its kind, and then belongs to that poll's round until no peer is awaited.
 *
 * Invariants:
 * - Only acks of a poll sent after the call count toward it.
 * - A poll is forwarded once per remembered nonce.
 *
 * Specification: docs/internals/protocol/topics.md#polls
 */
export class Polls {
  readonly #sources: PollSources;
  readonly #io: ComponentContext<never>;
  readonly #timer: Timer;
  readonly #readLimit = new TokenBucket(acksPerSecond, acksBurst);
  /** By nonce: the return path of another peer's poll, or the series and number of our own. */
  readonly #routes = new Map<number, Route | { readonly series: Series; readonly number: number }>();
  readonly #series = new Map<PollKind, Series>();
  readonly #deferred = new Map<Poll, DeferredAck>();
  readonly #held = new Map<PollAck, HeldAck>();
  #polls = 0;

  constructor(sources: PollSources, io: ComponentContext<never>) {
    this.#sources = sources;
    this.#io = io;
    this.#timer = io.timers.add("poll-peers", (now) => this.#timeout(now));
  }

  /** Calls back when all live peers have acknowledged a poll that begins after this call. See {@link PollKind}. */
  begin(now: number, kind: PollKind, end: PollEnd): void {
    const series = this.#series.getOrInsertComputed(kind, () => ({
      kind,
      waiters: [],
      rounds: new Set(),
      polledAt: longAgo,
      repeats: 0,
    }));
    // The rate limit may prevent a poll. By this deadline, gossip has delivered earlier changes anyway.
    const deadline = kind === "read" ? now + this.#sources.pauseMs() + this.#sources.spreadMs() : never;
    series.waiters.push({ deadline, end });
    this.#timer.setBy(now);
  }

  /** Whether the network has seen few `read` polls lately. */
  isCalm(now: number): boolean {
    return this.#readLimit.isHalfFull(now);
  }

  receive(now: number, from: Neighbor, poll: Poll): void {
    if (this.#routes.has(poll.nonce)) return;
    lruSet(this.#routes, poll.nonce, { from, poll, since: now }, routesMax);
    this.#sources.feed.spreadPoll(now, poll, from);
    if (poll.kind === "read") {
      this.#readLimit.spend(now, this.#sources.members.present);
      this.#sources.writeChanges(now);
    }
    const deferred = { until: now + deferredMaxMs };
    if (this.#acknowledge(now, poll, deferred)) return;
    lruSet(this.#deferred, poll, deferred, routesMax);
    this.#timer.setBy(now + recheckMs);
  }

  acked(now: number, ack: PollAck): void {
    const route = this.#routes.get(ack.nonce);
    if (route === undefined) return;
    if (!("series" in route)) {
      this.#sendBack(now, route, ack);
      return;
    }
    const { kind, rounds } = route.series;
    for (const { number, awaited } of rounds) {
      if (number > route.number || !awaited.has(ack.id) || awaited.get(ack.id) !== undefined) continue;
      awaited.set(ack.id, kind === "read" ? ack : { ...ack, version: 0 });
    }
    this.changed(now, ack.id);
  }

  /** The log or the status of a peer has changed. */
  changed(now: number, id: PeerId): void {
    const { table, members } = this.#sources;
    for (const { kind, rounds } of this.#series.values()) {
      for (const round of rounds) {
        if (!round.awaited.has(id)) continue;
        const head = round.awaited.get(id);
        if (!members.isPresent(id) || (head !== undefined && table.has(head))) round.awaited.delete(id);
        if (!this.#awaitsAny(kind, round.awaited.keys())) this.#timer.setBy(now);
      }
    }
    for (const [poll, deferred] of this.#deferred) {
      if (poll.id === id && this.#acknowledge(now, poll, deferred)) this.#deferred.delete(poll);
    }
  }

  /** Schedules a check of all rounds, because they may have fewer peers to wait for. */
  review(now: number): void {
    if (this.#series.size > 0) this.#timer.setBy(now);
  }

  /** @returns false if the ack must wait */
  #acknowledge(now: number, poll: Poll, deferred: DeferredAck): boolean {
    const { table, flushTo, ownHead } = this.#sources;
    const { nonce, kind } = poll;
    if (kind !== "read" && !table.has(poll)) return false;
    // Requests take a different route than the ack. A draining peer must receive them first, so that it can refuse
    // them.
    if (kind === "drain") deferred.isFlushed ??= flushTo(now, poll.id);
    if (deferred.isFlushed?.() === false) return false;
    const back = this.#routes.get(nonce);
    if (back !== undefined && !("series" in back)) this.#sendBack(now, back, { nonce, ...ownHead() });
    return true;
  }

  #sendBack(now: number, route: Route, ack: PollAck): void {
    const { feed, fetchMessages, isSubscriber } = this.#sources;
    if (route.poll.kind === "drain" && isSubscriber(route.poll)) {
      const isFetched = fetchMessages(now, { origin: ack.id, epoch: ack.epoch });
      lruSet(this.#held, ack, { route, isFetched }, routesMax);
      this.#timer.setBy(now);
    } else feed.sendAck(now, route.from, ack);
  }

  #releaseHeld(now: number): void {
    const offers = new Map(this.#io.neighbors.map((neighbor) => [neighbor, new Set<PeerId>()]));
    for (const [ack, { route, isFetched }] of this.#held) {
      if (now < route.since + this.#io.load.scale(heldMaxMs) && !isFetched()) continue;
      this.#held.delete(ack);
      offers.get(route.from)?.add(ack.id);
      this.#sources.feed.sendAck(now, route.from, ack);
    }
    // The feed only queues the acks, so these inventories are sent ahead of them.
    for (const [neighbor, origins] of offers) this.#sources.offerMessages(now, neighbor, [...origins]);
    if (this.#held.size > 0) this.#timer.setBy(now + recheckMs);
  }

  #timeout(now: number): void {
    if (this.#held.size > 0) this.#releaseHeld(now);
    for (const [poll, deferred] of this.#deferred) {
      const isOver = this.#acknowledge(now, poll, deferred) || (now >= deferred.until && !deferred.isFlushed);
      if (isOver) this.#deferred.delete(poll);
      else this.#timer.setBy(poll.kind === "drain" ? now + recheckMs : deferred.until);
    }
    for (const series of this.#series.values()) {
      for (const round of series.rounds) {
        this.#end(now, round.waiters, !this.#awaitsAny(series.kind, round.awaited.keys()), round.awaited.keys());
        if (round.waiters.length === 0) series.rounds.delete(round);
      }
      if (series.waiters.length > 0) this.#beginRound(now, series);
      if (series.kind !== "read" && series.rounds.size > 0) this.#repeat(now, series);
    }
  }

  /** Calls back all waiters if `isAll`, and otherwise those whose deadline has passed. */
  #end(now: number, waiters: Waiter[], isAll: boolean, unanswered: Iterable<PeerId>): void {
    const firstOpen = isAll ? -1 : waiters.findIndex(({ deadline }) => deadline > now);
    const ended = waiters.splice(0, firstOpen < 0 ? waiters.length : firstOpen);
    const silent = ended.length === 0 ? [] : [...unanswered].filter(this.#sources.isTarget);
    for (const { end } of ended) end(now, silent);
    if (waiters.length > 0) this.#timer.setBy(waiters[0]!.deadline);
  }

  /**
   * Whether a poll must still wait for any of these peers.
   *
   * A `write` waits for suspects, because they may be cleared, unless we are isolated and the verdict would take
   * minutes. A `drain` waits for a suspect whose data is still arriving, because a full uplink may have caused the
   * suspicion.
   */
  #awaitsAny(kind: PollKind, ids: Iterable<PeerId>): boolean {
    const { members, isTarget, isVerdictDelayed, links } = this.#sources;
    const { now } = this.#io.clock;
    for (const id of ids) {
      if (!isTarget(id)) continue;
      if (members.statusOf(id) === "alive") return true;
      if (kind === "write" && (this.#io.neighbors.length > 0 || !isVerdictDelayed(now, id))) return true;
      if (kind === "drain" && now < links.lastProgressWith(id) + transferPauseMs) return true;
    }
    return false;
  }

  #beginRound(now: number, series: Series): void {
    const { members, isTarget, writeChanges, pauseMs, spreadMs } = this.#sources;
    const { kind, rounds } = series;
    // Each poll may write a page whose signature every peer must verify. So while one poll is running, delay the next,
    // and let new callers share it.
    if (kind !== "read" && rounds.size > 0 && now < series.polledAt + pauseMs()) {
      this.#timer.setBy(series.polledAt + pauseMs());
      return;
    }
    if (kind !== "read") writeChanges(now);
    if (!this.#awaitsAny(kind, members.ids())) this.#end(now, series.waiters, true, members.ids());
    else if (kind === "read" && !this.#readLimit.take(now, members.present)) {
      this.#end(now, series.waiters, false, []);
      this.#timer.setBy(now + recheckMs);
    } else {
      const awaited = new Map([...members.ids()].filter(isTarget).map((id) => [id, undefined]));
      const waiters = series.waiters.splice(0);
      if (kind === "read") for (const waiter of waiters) waiter.deadline = Math.min(waiter.deadline, now + spreadMs());
      series.repeats = 0;
      rounds.add({ number: this.#poll(now, series), waiters, awaited });
      this.#timer.setBy(waiters[0]!.deadline);
    }
  }

  /** Retries with one poll for all open rounds. Only a broken link loses polls or acks, so the backoff can be long. */
  #repeat(now: number, series: Series): void {
    const firstMs = 2 * this.#sources.spreadMs();
    const dueAt = (): number => series.polledAt + backoffMs(series.repeats, firstMs, Math.max(repeatMaxMs, firstMs));
    if (now >= dueAt()) {
      series.repeats++;
      this.#poll(now, series);
    }
    this.#timer.setBy(dueAt());
  }

  /** @returns the number of the poll */
  #poll(now: number, series: Series): number {
    const { feed, ownHead } = this.#sources;
    const nonce = this.#io.random.below(2 ** 24) * 2 ** 24 + this.#io.random.below(2 ** 24);
    const number = ++this.#polls;
    series.polledAt = now;
    lruSet(this.#routes, nonce, { series, number }, routesMax);
    feed.spreadPoll(now, { nonce, kind: series.kind, ...ownHead() });
    return number;
  }
}
