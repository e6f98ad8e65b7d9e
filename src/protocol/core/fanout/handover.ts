/**
 * Gossip needs running peers. A batch on a tree is confirmed by one neighbor, and a departure is told only to the
 * neighbors. If those close at the same time, the message is lost, and the peer that has left is declared dead.
 *
 * So a closing peer first finds a *successor*: a peer that has its recent batches, and is not closing. The successor also gets
 * the news of the departure. If the successor closes soon after, it hands over what it has taken over in the same way.
 */

import type { ComponentContext } from "../component.ts";
import type { Batch, EpochId } from "../model/batch.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import type { InventoryList } from "../model/message.ts";
import type { PeerRecord } from "../model/record.ts";
import { isObserver } from "../model/reserved-tags.ts";
import { queuedBytesOf } from "../session/broadcast-receiver.ts";
import { TokenBucket } from "../timing/rate-limits.ts";
import { longAgo, type Timer } from "../timing/timers.ts";
import { drainingMark } from "../topics/topic-set.ts";
import { recentBatchesOf, spreadMs } from "./recent-news.ts";
import { type HandoverContent, Successor, type SuccessorSources } from "./successor.ts";

/** How long a peer looks for a successor, unless {@link searchTrips} round trips take longer. */
const searchMs = 1_000;
const searchTrips = 12;
/** Once a peer has answered that it stays, the handover is given up only after this long without progress. */
const transferMs = 3_000;
/** The longest wait for one peer, before others are asked as well. */
const patienceMaxMs = 250;
/** How often the transfers and timeouts are checked. */
const stepMs = 10;
/** Limit for batches that are sent to a peer without asking which of them it has. */
const unaskedMaxBytes = 1_048_576;
/** Rate limit for questions. Each may need a dial, and if all peers close at once, all would dial each other. */
const questionsPerSecond = 32;
const questionsBurst = 15;

/** What the handover needs from the other components. */
export interface HandoverSources extends SuccessorSources {
  readonly fanout: SuccessorSources["fanout"] & { readonly gossipedAt: number };
  isDirectoryKnown(): boolean;
}

/**
 * Finds the successor of a closing peer, and remembers whose successor this peer is.
 *
 * It asks one peer, and twice as many whenever those have refused or are late. It ends with the first {@link Successor} that
 * is done, when no peer is left to ask, or at a timeout.
 *
 * Invariant: a peer agrees to be a successor only before its own handover begins. So no two peers wait for each other.
 *
 * Specification: docs/internals/protocol/broadcast.md#handover
 */
export class Handover {
  readonly #sources: HandoverSources;
  readonly #io: ComponentContext<never>;
  readonly #timer: Timer;
  /** The peers that have lately asked this one to be their successor, and when. The latest comes last. */
  readonly #predecessors = new Map<PeerId, number>();
  readonly #asked = new Map<PeerId, Successor>();
  readonly #questions = new TokenBucket(questionsPerSecond, questionsBurst);
  #content: HandoverContent | undefined;
  #beganAt = longAgo;
  #isSearching = false;
  /** Whether the topic table says that this peer is leaving. */
  #isMarked = false;
  /** The number of present peers at the last step, and when it last fell. */
  #present = 0;
  #shrankAt = longAgo;

  constructor(sources: HandoverSources, io: ComponentContext<never>) {
    this.#sources = sources;
    this.#io = io;
    this.#timer = io.timers.add("hand-over", (now) => this.#step(now));
  }

  /** Whether this peer may leave. */
  get isDone(): boolean {
    return !this.#isSearching;
  }

  /** Whether a peer was asked to be the successor. It must be told of the departure, because it may wait for that. */
  hasAsked(id: PeerId): boolean {
    return this.#asked.has(id);
  }

  /** Records that we agreed to keep a closing peer's recent messages. */
  onAsked(now: number, id: PeerId): void {
    this.#predecessors.delete(id);
    this.#predecessors.set(id, now);
    for (const [oldest, at] of this.#predecessors) {
      if (now - at < spreadMs) break;
      this.#predecessors.delete(oldest);
    }
  }

  /** Begins the handover. The peer must already refuse direct messages, and publish nothing more. */
  begin(now: number): void {
    const { members } = this.#sources.sessions.context;
    const hasDistantPeers = members.present > this.#io.neighbors.length + 1;
    this.#isSearching = hasDistantPeers || this.#hasGossiped(now) || this.#hasTakenOver(now);
    this.#beganAt = now;
    this.#step(now);
  }

  onInventory(now: number, neighbor: Neighbor, inventory: InventoryList): void {
    if (this.#isSearching) this.#asked.get(neighbor.contact.id)?.onInventory(now, neighbor, inventory);
  }

  #hasGossiped(now: number): boolean {
    return now - this.#sources.fanout.gossipedAt < spreadMs;
  }

  #hasTakenOver(now: number): boolean {
    return [...this.#predecessors.values()].some((at) => now - at < spreadMs);
  }

  #step(now: number): void {
    this.#isSearching &&= this.#search(now);
    if (this.#isSearching) this.#timer.set(now + stepMs);
  }

  /** @returns false if the handover has ended */
  #search(now: number): boolean {
    const { members, topics } = this.#sources.sessions.context;
    const patienceMs = this.#io.delays.gossipMs(patienceMaxMs);
    const isOver = (since: number): boolean => now >= this.#io.load.deadline(since, patienceMs);
    // A peer that has just been answered is about to leave, and its departure is handed over too.
    if ([...this.#predecessors].some(([id, at]) => members.isPresent(id) && !isOver(at))) return true;
    this.#content ??= this.#gather(now);
    const all = [...this.#asked.values()];
    if (all.some(({ state }) => state === "done")) return false;
    // Many peers may be closing. If they all say so, those that stay are found without asking each one.
    if (!this.#isMarked && all.some(({ state }) => state === "refused")) {
      this.#isMarked = true;
      topics.own.setMark(drainingMark, 1);
      topics.announce(now);
    }
    const open = all.filter(({ isOpen }) => isOpen);
    const isLate = ({ progressAt }: Successor): boolean => isOver(progressAt);
    for (const successor of open) successor.step(now, isLate(successor));
    if (now >= this.#deadline(now, open)) return false;
    if (!open.every(isLate)) return true;
    const candidates = this.#candidates(this.#content);
    for (const record of candidates.slice(0, all.length + 1)) {
      if (!this.#questions.take(now, 1)) break;
      const session = this.#sources.sessions.table.open(record);
      const changed = (then: number): void => this.#timer.setBy(then);
      this.#asked.set(record.id, new Successor(now, session, this.#content, this.#sources, this.#io, changed));
    }
    return open.length + candidates.length > 0 || !this.#sources.isDirectoryKnown();
  }

  /**
   * When to give up. While other peers leave, a successor has a queue of them, so that counts as progress. Many processes
   * that exit together can overload their machine, so the time in which this one could not run doesn't count.
   */
  #deadline(now: number, open: readonly Successor[]): number {
    const { present } = this.#sources.sessions.context.members;
    const { load, delays } = this.#io;
    if (present < this.#present) this.#shrankAt = now;
    this.#present = present;
    const ends = open
      .filter(({ hasAccepted }) => hasAccepted)
      .map(({ progressAt }) => load.deadline(Math.max(progressAt, this.#shrankAt), transferMs));
    return Math.max(load.deadline(this.#beganAt, delays.pathTimeoutMs(searchMs, searchTrips)), ...ends);
  }

  #gather(now: number): HandoverContent {
    const { members, topics } = this.#sources.sessions.context;
    const ownId = this.#sources.sessions.context.self.contact.id;
    // A publisher that stays serves its messages itself.
    const includes = ({ origin, epoch }: EpochId): boolean =>
      origin === ownId ||
      !members.isPresent(origin) ||
      members.get(origin)?.epoch !== epoch ||
      topics.isDraining(origin, epoch) ||
      this.#predecessors.has(origin);
    return { includes, batches: this.#hasTakenOver(this.#beganAt) ? undefined : this.#ownBatches(now) };
  }

  /** This peer's recent batches if any of them took a tree. Undefined if they are too large to send unasked. */
  #ownBatches(now: number): Batch[] | undefined {
    const { history, sessions } = this.#sources;
    const log = history.epoch(sessions.context.self.contact.id, sessions.context.self.epoch);
    if (log === undefined || !this.#hasGossiped(now)) return [];
    const batches = [...recentBatchesOf(now, history, log)];
    if (batches.reduce((sum, batch) => sum + queuedBytesOf(batch), 0) > unaskedMaxBytes) return undefined;
    // The history may drop them before they are sent. This process is about to end, so they are never released.
    for (const batch of batches) batch.hold?.();
    return batches;
  }

  /**
   * The peers that may stay and were not asked yet, the best first. Observers leave at any moment. A subscriber needs
   * the batches anyway, and a neighbor needs no dial. Among the rest, the oldest is the least likely to be a script.
   */
  #candidates({ batches = [] }: HandoverContent): PeerRecord[] {
    const { members, topics, self } = this.#sources.sessions.context;
    const names = [...new Set(batches.flatMap((batch) => batch.topics))];
    const rankOf = (record: PeerRecord): number => {
      const theirs = topics.of(record.id, record.epoch);
      const isSubscriber = names.some((name) => theirs?.match("subscribes", name));
      const isNeighbor = this.#io.neighbors.some(({ contact }) => contact.id === record.id);
      return (isObserver(record) ? 4 : 0) + (isSubscriber ? 0 : 2) + (isNeighbor ? 0 : 1);
    };
    return [...members.records()]
      .filter(({ id }) => id !== self.contact.id && !this.#asked.has(id) && members.statusOf(id) === "alive")
      .filter(({ id, epoch }) => !topics.isDraining(id, epoch))
      .map((record) => ({ record, rank: rankOf(record) }))
      .sort((one, other) => one.rank - other.rank || one.record.epoch - other.record.epoch)
      .map(({ record }) => record);
  }
}
