/**
 * Chooses between direct fan-out and a tree for each retained batch.
 *
 * Up to 256 peers, a batch goes directly to the peers that are connected, and they forward it to the rest. A tree carries
 * it alone where that is cheaper: if the publisher is too occasional to connect to everyone, if too few peers are
 * connected yet, or if its uplink may not carry a copy for each. Only a burst queues for peers that are still being dialed.
 *
 * The choice is one of cost. On either route, the publisher waits for subscribers that fall behind: see `backpressure.ts`
 * and `tree-backpressure.ts`.
 *
 * Specification: docs/internals/protocol/broadcast.md#falling-back-to-a-tree
 */

import type { PeerConfig } from "../config.ts";
import type { ByteCounter, LinkId } from "../effects.ts";
import type { Batch, EpochId, MessageId } from "../model/batch.ts";
import type { PeerId } from "../model/identity.ts";
import { smallNetworkMax } from "../model/members.ts";
import { type Forward, listMax } from "../model/message.ts";
import { isObserver, zoneOf } from "../model/reserved-tags.ts";
import type { Session, SessionContext } from "../session/session.ts";
import type { SessionTable } from "../session/session-table.ts";
import type { Sessions } from "../session/sessions.ts";
import type { BandwidthEstimator } from "./bandwidth-estimator.ts";
import { PublishPattern } from "./publish-pattern.ts";
import type { ZoneRelays } from "./zone-relays.ts";

/** How a retained batch reaches all peers by direct fan-out. */
export interface FanoutRoute {
  /** The sessions that get the batch directly. */
  readonly receivers: readonly Session[];
  /** The peers without a working connection, and the tree along which the receivers forward the batch to them. */
  readonly forward: Forward | undefined;
  /** How many of the receivers get their copy from a zone relay. */
  readonly savedCopies: number;
}

/** What direct fan-out needs from the other components. */
export interface FanoutSources {
  readonly sessions: Sessions;
  /** Chooses the broadcast tree for a batch that this peer publishes. @returns the tree's root */
  chooseTree(now: number): PeerId;
  isDirectoryKnown(): boolean;
  /** A batch of the history, if it is still retained. */
  retained(id: MessageId): Batch | undefined;
  /** See `History.frontier`. */
  frontier(publisher: EpochId): number;
  /** See `Effects.countBytes`. */
  countBytes(link: LinkId, counter: ByteCounter): void;
}

/**
 * How many dials a peer that was never connected gets before batches fall back to a tree. It may just be too busy to
 * accept, and a tree would double everyone's work. In the meantime, it fetches the batches that others announce.
 */
const firstDialsMax = 5;
/** A batch whose direct copies would total more than this uses a tree, which needs fewer copies from the publisher. */
const copiesMaxBytes = 4_194_304;

/** The routes of one publisher. */
export class RouteSelector {
  readonly #config: PeerConfig;
  readonly #sources: FanoutSources;
  readonly #context: SessionContext;
  readonly #table: SessionTable;
  readonly #bandwidth: BandwidthEstimator;
  readonly #zoneRelays: ZoneRelays;
  readonly #pattern: PublishPattern;
  readonly #hasZone: boolean;

  constructor(config: PeerConfig, sources: FanoutSources, bandwidth: BandwidthEstimator, zoneRelays: ZoneRelays) {
    this.#zoneRelays = zoneRelays;
    this.#config = config;
    this.#sources = sources;
    this.#context = sources.sessions.context;
    this.#table = sources.sessions.table;
    this.#bandwidth = bandwidth;
    this.#pattern = new PublishPattern(config.history);
    this.#hasZone = zoneOf({ tags: this.#context.self.tags ?? {} }) !== undefined;
  }

  /** Whether the network is small enough for direct fan-out. */
  get isSmall(): boolean {
    const { directory, broadcast } = this.#config;
    return directory.directory === "full" && this.#context.members.present <= broadcast.straightPeersMax;
  }

  /** Whether some present peer can be reached only through a tree. */
  get needsTree(): boolean {
    return [...this.#table.all].some((one) => one.isPresent && this.#needsTree(one));
  }

  /**
   * Whether every batch takes a tree because this peer is an occasional publisher. If other traffic keeps it connected
   * to most peers, a tree saves no handshake and only adds hops, so it uses those connections. Retained messages don't
   * count as such traffic, or they would keep the connections of one busy moment open for ever.
   */
  isTreeOnly(now: number): boolean {
    if (!this.#isOccasional(now)) return false;
    const { members, io } = this.#context;
    const neighbors = new Set(io.neighbors.map(({ contact }) => contact.id));
    const connected = [...this.#table.all].filter(
      (one) => one.isPresent && !neighbors.has(one.process.id) && this.#sources.sessions.hasDirectTraffic(now, one),
    );
    return 2 * connected.length <= members.present - 1 - neighbors.size;
  }

  /** Whether direct fan-out has a working connection to some peer. It needs no neighbor for that. */
  hasDirectRoute(now: number): boolean {
    return this.#candidates(now).some((one) => this.#isServed(now, one) && !one.isSuspect);
  }

  /** Chooses the route, and requests missing connections for later batches. @returns undefined to use a tree */
  select(now: number, batch: Batch): FanoutRoute | undefined {
    // A batch that is too large for direct fan-out is no reason to connect, and a burst does not send it again.
    const isCounted = batch.payloadBytes * (this.#context.members.present - 1) <= copiesMaxBytes;
    if (isCounted) this.#pattern.add(now, batch);
    const all = this.#candidates(now);
    const savedCopies = this.#zoneRelays.assign(now, all);
    const isDirect = this.#shouldSendDirectly(now, batch, all, savedCopies);
    const route = isDirect ? this.#routeOverConnections(now, all, savedCopies) : undefined;
    if (isCounted && route?.receivers.length !== all.length) this.#pattern.remember(now, batch);
    return route;
  }

  /** The batches that have taken a tree just before a burst, once. The receivers of the burst get them first. */
  takeEarlier(now: number): Batch[] {
    if (this.#pattern.at(now) !== "burst") return [];
    return this.#pattern.takeRecent(now).flatMap((id) => this.#sources.retained(id) ?? []);
  }

  /**
   * Whether this peer publishes too rarely to connect to all peers of a large network. One with a zone always connects,
   * because trees ignore zones. A tree starts at a neighbor, so without one, its connections are its only route.
   */
  #isOccasional(now: number): boolean {
    const { members, io } = this.#context;
    return members.isLarge && !this.#hasZone && io.neighbors.length > 0 && this.#pattern.at(now) === "occasional";
  }

  /** The sessions with all other peers, or none if this peer does not use direct fan-out. */
  #candidates(now: number): readonly Session[] {
    const isUsed = this.isSmall && this.#sources.isDirectoryKnown() && !this.#isObserverWithoutLinks;
    return isUsed && !this.isTreeOnly(now) ? this.#table.present(now) : [];
  }

  #isServed(now: number, session: Session): boolean {
    return session.reach === "healthy" && this.#sources.sessions.dialer.isLinked(now, session);
  }

  /** An observer, such as a CLI command, joins briefly and should not dial every peer for a single message. */
  get #isObserverWithoutLinks(): boolean {
    const { members, io, self } = this.#context;
    return self.tags !== undefined && isObserver({ tags: self.tags }) && members.present > io.neighbors.length + 1;
  }

  #shouldSendDirectly(now: number, { payloadBytes }: Batch, all: readonly Session[], savedCopies: number): boolean {
    const copies = all.length - savedCopies;
    if (all.length === 0 || !this.#bandwidth.admits(now, payloadBytes, copies)) return false;
    // The few copies that a tree saves in a small network are not worth its delay behind a peer that is busy or gone.
    return copies < smallNetworkMax || (payloadBytes * copies <= copiesMaxBytes && !this.#bandwidth.isOverdrawn(now));
  }

  /** Whether only a tree can reach this process. Suspects don't count: a frozen one would delay its whole subtree. */
  #needsTree(session: Session): boolean {
    if (session.reach !== "unreachable") return false;
    return (session.wasReached || session.dials > firstDialsMax) && !session.isSuspect;
  }

  /** Uses the working connections, and a tree for the remaining peers. @returns undefined if too few are working */
  #routeOverConnections(now: number, all: readonly Session[], savedCopies: number): FanoutRoute | undefined {
    const { dialer } = this.#sources.sessions;
    const mayBeDialed = (one: Session): boolean => !this.#needsTree(one);
    if (this.#context.members.present <= smallNetworkMax) return this.#divide(now, all, mayBeDialed, savedCopies);
    if (this.#pattern.at(now) === "burst") {
      // A peer that has not accepted its dial may be paused, and need backpressure. Or it may be out of reach, and need
      // the tree before the burst evicts what it lacks. The publisher can't tell yet, so that peer gets both.
      const route = this.#divide(now, all, (one) => mayBeDialed(one) && dialer.isLinked(now, one), savedCopies);
      if (route === undefined) return this.#divide(now, all, mayBeDialed, savedCopies);
      return route.forward === undefined ? route : { ...route, receivers: all.filter(mayBeDialed) };
    }
    const isServed = (one: Session): boolean => this.#isServed(now, one);
    if (!this.#isOccasional(now))
      for (const one of all) if (one.link === undefined && !isServed(one)) dialer.prepare(now, one, all.length);
    return this.#divide(now, all, isServed, savedCopies);
  }

  /** Sends directly to the peers that pass a test, and along a tree to the rest. @returns undefined if too few pass */
  #divide(
    now: number,
    all: readonly Session[],
    isDirect: (session: Session) => boolean,
    savedCopies: number,
  ): FanoutRoute | undefined {
    if (all.every(isDirect)) return { receivers: all, forward: undefined, savedCopies };
    const receivers = all.filter(isDirect);
    const rest = all.filter((one) => !isDirect(one));
    if (rest.length > listMax || !receivers.some(({ reach }) => reach === "healthy")) return undefined;
    // Peers that get the batch from the tree forward it, mostly to peers that already have it. If they are the
    // majority, using only the tree is cheaper. Peers that have stopped answering don't count: the tree may lead
    // through them, and would then miss the peers that are still connected.
    const unconnected = rest.filter(({ reach, isSuspect }) => reach === "healthy" && !isSuspect);
    if (receivers.length < unconnected.length) return undefined;
    const tree = this.#sources.chooseTree(now);
    // If the root is not connected, the batch also travels up the tree, which costs about two redundant copies for each
    // unconnected peer.
    if (4 * unconnected.length > all.length && unconnected.some(({ process }) => process.id === tree)) return undefined;
    const forward: Forward = { tree, to: rest.map(({ fingerprint }) => fingerprint >>> 0) };
    return { receivers, forward, savedCopies };
  }
}
