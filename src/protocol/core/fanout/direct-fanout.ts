/**
 * Direct fan-out: a publisher sends each batch to every peer over its own connection. The connection authenticates the
 * origin, so receivers normally do not relay, announce or verify the batch. Gossip repairs whatever this misses.
 */

import type { ComponentContext } from "../component.ts";
import type { PeerConfig } from "../config.ts";
import type { PooledConnection } from "../links/connection.ts";
import { isSameHost } from "../model/address.ts";
import type { Batch, EpochId } from "../model/batch.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import { smallNetworkMax } from "../model/members.ts";
import type { Hello, InventoryList, Want } from "../model/message.ts";
import type { BroadcastSender, OutboundBatch } from "../session/broadcast-sender.ts";
import type { PeerProcess } from "../session/remote-process.ts";
import type { Session, SessionContext } from "../session/session.ts";
import type { SessionTable } from "../session/session-table.ts";
import { longAgo, type Timer } from "../timing/timers.ts";
import { bitsOf } from "../topics/topic-set.ts";
import { BandwidthEstimator } from "./bandwidth-estimator.ts";
import { CrossZoneTraffic } from "./cross-zone-traffic.ts";
import { type FanoutEvent, relayEventOf } from "./events.ts";
import { InterestRounds } from "./interest-rounds.ts";
import { PublishedTopics } from "./published-topics.ts";
import { FanoutReceiver } from "./receiver.ts";
import { type FanoutSources, RouteSelector } from "./route-selector.ts";
import { FanoutSender } from "./sender.ts";
import { StallMonitor } from "./stall-monitor.ts";
import { SubscriptionTimes } from "./subscription-times.ts";
import { ZoneForwarder } from "./zone-forwarder.ts";
import { ZoneRelays } from "./zone-relays.ts";

/**
 * The entry point of direct fan-out. It connects these parts, and handles changes of subscriptions and membership:
 * - {@link RouteSelector} chooses between direct fan-out and a tree.
 * - {@link FanoutSender} queues a batch in the sessions and obtains its first ack.
 * - {@link FanoutReceiver} handles incoming frames.
 * - {@link StallMonitor} falls back to gossip for receivers that stop acknowledging.
 * - {@link ZoneRelays} and {@link ZoneForwarder} let a batch enter each other zone only once.
 *
 * A *reader* of a batch is a process that the batch is sent to. All per-reader state is in that process's session.
 *
 * Specification: docs/internals/protocol/broadcast.md#direct-fan-out
 */
export class DirectFanout {
  readonly bandwidth: BandwidthEstimator;
  readonly sender: FanoutSender;
  readonly receiver: FanoutReceiver;
  readonly routes: RouteSelector;
  readonly rounds: InterestRounds;
  readonly crossZone: CrossZoneTraffic;
  readonly subscriptionTimes = new SubscriptionTimes();
  readonly #stalls: StallMonitor;
  readonly #zoneRelays: ZoneRelays;
  readonly #forwarder: ZoneForwarder;
  readonly #published: PublishedTopics;
  readonly #sources: FanoutSources;
  readonly #context: SessionContext;
  readonly #table: SessionTable;
  readonly #io: ComponentContext<FanoutEvent>;
  readonly #checkTimer: Timer;
  /** In a large network: the peers whose sessions are due for a check, and its timer. */
  readonly #changedPeers = new Set<PeerId>();
  readonly #changedTimer: Timer;
  #hasUsedTable = false;
  #gossipedAt = longAgo;

  constructor(config: PeerConfig, sources: FanoutSources, io: ComponentContext<FanoutEvent>) {
    const { sessions } = sources;
    this.#sources = sources;
    this.#context = sessions.context;
    this.#table = sessions.table;
    this.#io = io;
    this.bandwidth = new BandwidthEstimator(config.overlay.activeViewMax, io.load, () => this.#countRemotePeers());
    this.sender = new FanoutSender(config, sources, this.bandwidth, io);
    this.crossZone = new CrossZoneTraffic(sessions.context, sources.countBytes);
    this.#published = new PublishedTopics(sessions);
    this.rounds = new InterestRounds(sessions);
    const [zoneRelays, forwarder] = [new ZoneRelays(sessions), new ZoneForwarder(sessions)];
    this.#zoneRelays = zoneRelays;
    this.#forwarder = forwarder;
    this.routes = new RouteSelector(config, sources, this.bandwidth, zoneRelays);
    const { rounds, subscriptionTimes, sender } = this;
    this.receiver = new FanoutReceiver(
      { ...sources, rounds, subscriptionTimes, trees: sender.trees, zoneRelays, forwarder },
      io,
    );
    this.#stalls = new StallMonitor(config, sessions, this.sender, this.rounds, zoneRelays, io);
    this.#checkTimer = io.timers.add("check-readers", (now) => this.#check(now));
    this.#changedTimer = io.timers.add("check-changed-readers", (now) => this.#checkChanged(now));
    sessions.observeBroadcasts({
      acked: this.sender.acked,
      unwanted: this.sender.unwanted,
      interestChanged: (now, { process }) => this.#published.review(now, this.#table.open(process)),
      // Neither signal is proof on its own, so both must agree. The uplink window also looks slow if the only reader
      // that acknowledges is on a slow link. The estimator needs late acks from several readers, but those readers may
      // have stalled together.
      isUplinkFull: (now) => io.admission.uplink.isSlow && this.bandwidth.isFallingBack(now),
      linkLost: (now, session) => this.#stalls.onConnectionLost(now, session),
      lost: (now, session) => {
        this.#stalls.giveUp(now, session);
        this.#checkSoon(now, session.process.id);
      },
    });
  }

  /** Whether to keep a connection that has no channels. In a very small network, connections to all peers are kept. */
  needsConnection(now: number, hello: Hello): boolean {
    const { members } = this.#context;
    const isListed = members.isPresent(hello.self.id) && members.get(hello.self.id)?.epoch === hello.epoch;
    return (
      (isListed && this.routes.isSmall && members.present <= smallNetworkMax) ||
      this.#sources.sessions.needsConnection(now, hello)
    );
  }

  // Publishing

  /** When a batch last depended on a tree to reach some peer. */
  get gossipedAt(): number {
    return this.#gossipedAt;
  }

  /** Sends a retained batch to all peers. @returns their number, or undefined if a tree must carry the batch */
  publish(now: number, batch: Batch, isAwaited: boolean): number | undefined {
    const route = this.routes.select(now, batch);
    if (route === undefined || route.forward !== undefined) this.#gossipedAt = now;
    const { trees } = this.sender;
    const takesTree = route === undefined || route.forward !== undefined;
    if (takesTree && this.routes.isSmall) trees.add(now, batch, route?.receivers ?? []);
    if (route === undefined) {
      if (this.sender.isHolding) this.sender.writeHeld(now);
      return undefined;
    }
    const { receivers, forward, savedCopies } = route;
    trees.subscribers.tell(this.#table.present(now));
    for (const one of this.routes.takeEarlier(now)) this.sender.send(now, one, true, false, receivers);
    this.sender.send(now, batch, true, isAwaited, receivers, forward, savedCopies);
    if (forward === undefined) return receivers.length;
    this.#io.emit(now, relayEventOf(batch, forward));
    return receivers.length + forward.to.length;
  }

  #countRemotePeers(): number {
    const { address } = this.#context.self.contact;
    return [...this.#table.all].filter(({ isPresent, process }) => isPresent && !isSameHost(address, process.address))
      .length;
  }

  /** Sends a batch to its subscribers. @returns their number, including peers whose subscriptions are unknown */
  publishUnretained(now: number, batch: Batch, isAwaited: boolean): number {
    if (!this.#hasUsedTable) {
      this.#hasUsedTable = true;
      this.#context.topics.refreshOnce(now, (then) => {
        for (const session of this.#table.all) this.#interestChanged(then, session);
      });
    }
    this.#published.reviewNewSessions(now);
    const all = this.#table.present(now);
    // In a small network, computing the Bloom filter bits costs more than it saves.
    const bits = all.length > smallNetworkMax && this.#context.topics.isCurrent ? bitsOf(batch.topics) : 0;
    const readers = all.filter(
      ({ filter }) => (bits === 0 || filter.mayRead(batch.topics, bits)) && filter.reads(batch.topics),
    );
    this.#published.add(now, batch, readers);
    for (const reader of readers) reader.markUnretainedUse(now);
    this.sender.send(now, batch, false, isAwaited, readers);
    this.#io.emit(now, { type: "unretained", batch, arrivedAt: now });
    return readers.length;
  }

  #interestChanged(now: number, session: Session): void {
    const { broadcastOut, interest, process } = session;
    const isWaiting = broadcastOut.queue.next !== undefined;
    if (isWaiting && interest.theirs === undefined && this.#context.topics.needsDirectQuery(process.id))
      interest.request(now);
    broadcastOut.interestChanged(now);
    if (isWaiting) this.#context.connect(now, session);
  }

  /** Flushes buffered batches and requests acks before this peer leaves. @returns the number of copies still awaited */
  drain(now: number): number {
    this.#zoneRelays.hurry();
    this.sender.askAll(now, true);
    let count = 0;
    for (const { broadcastOut, reach, isOutOfReach } of this.#table.all) {
      const isAwaited = reach === "healthy" && !isOutOfReach && !broadcastOut.isBehindOnRetention;
      count += broadcastOut.relayed + (isAwaited ? broadcastOut.queue.size : 0);
    }
    return count;
  }

  /**
   * Leaves the batches without any ack in the receive buffers of their subscribers, even of stalled ones.
   *
   * @param readsToEnd - whether a process reads its receive buffer even after the sender has ended
   * @returns false if a subscriber would miss such a batch if this process ended now
   */
  depositUnconfirmed(readsToEnd: (process: PeerProcess) => boolean): boolean {
    let areSafe = true;
    for (const { isPresent, process, broadcastOut, filter } of this.#table.all) {
      const isOwed = ({ isAcked, frame }: OutboundBatch): boolean => !isAcked && filter.reads(frame.batch.topics, true);
      if (!isPresent || !broadcastOut.queue.toArray().some(isOwed)) continue;
      if (!readsToEnd(process) || !broadcastOut.deposit()) areSafe = false;
    }
    return areSafe;
  }

  leave(now: number): void {
    // Nothing could be retransmitted if a zone relay failed from now on.
    for (const { broadcastOut } of this.#table.all) broadcastOut.zonePath.fallBack(now);
    for (const { broadcastOut } of this.#table.all) broadcastOut.release(now);
    for (const session of this.#table.all) {
      if (session.link === undefined || session.broadcastOut.queue.next !== undefined)
        this.#stalls.requestAnnouncements(now, session);
    }
    this.receiver.leave();
  }

  /** Drops the queued copies of batches that the neighbor's inventory shows it already has. */
  onInventory(neighbor: Neighbor, { epochs }: InventoryList): void {
    for (const item of epochs) this.#laneOf(neighbor, item)?.dropSeen(item.seen);
  }

  /** Removes from a repair request the batches that are already queued for that neighbor. */
  withoutQueued(neighbor: Neighbor, want: Want): Want {
    return { ...want, seqs: this.#laneOf(neighbor, want)?.withoutWaiting(want.seqs) ?? want.seqs };
  }

  /** The lane to a neighbor, provided that the given publisher is this process. */
  #laneOf(neighbor: Neighbor, { origin, epoch }: EpochId): BroadcastSender | undefined {
    const { self } = this.#context;
    if (origin !== self.contact.id || epoch !== self.epoch) return undefined;
    return this.#table.find(neighbor.contact.id, neighbor.epoch)?.broadcastOut;
  }

  // Subscribing

  /**
   * A subscription has begun. `*` matches all topics. `isExact` is false if it uses only some of the matching topics.
   */
  subscribed(now: number, topic: string, isExact = true): void {
    this.subscriptionTimes.subscribed(now, topic);
    const hasChanged = this.#count(topic, 1, isExact);
    this.#context.topics.announce(now);
    if (hasChanged) this.rounds.sendChangesBy(now);
  }

  /** A subscription has ended. To keep an idle peer idle, the change is propagated only when the next batch arrives. */
  unsubscribed(topic: string, isExact = true): void {
    this.subscriptionTimes.unsubscribed(topic);
    this.#count(topic, -1, isExact);
  }

  #count(topic: string, step: 1 | -1, isExact: boolean): boolean {
    const advertised = this.#context.topics.own.count("subscribes", topic, step, isExact);
    if (advertised !== undefined) this.#context.ownInterest.markChanged(advertised);
    return advertised !== undefined;
  }

  /** Calls back once every live peer either knows this peer's subscriptions or sends it all topics. */
  propagateInterest(now: number, end: () => void): void {
    this.#context.topics.poll(now, "write", (then) => this.rounds.sendDirectly(then, end));
  }

  // Other inputs

  /** A pooled connection has opened, closed, or stopped being congested. */
  onConnectionChanged(now: number, connection: PooledConnection): void {
    if (!this.#context.links.isOpen(connection)) this.receiver.onConnectionClosed(connection);
    this.crossZone.onConnectionChanged(connection);
    this.#sources.sessions.onConnectionChanged(now, connection);
    this.#forwarder.onConnectionChanged(now, connection);
  }

  /** The member list or the neighbors have changed. `id` is the only peer concerned, if there is just one. */
  onMembersChanged(now: number, id?: PeerId): void {
    this.#table.invalidate(id);
    this.crossZone.onMembersChanged();
    if (this.#table.all.size > 0 || this.receiver.isBuffering || this.#hasUsedTable) this.#checkSoon(now, id);
  }

  /** A peer's entry in the topic table has changed. */
  onTopicsChanged(now: number, id: PeerId): void {
    for (const session of this.#table.ofPeer(id)) this.#interestChanged(now, session);
  }

  /**
   * Schedules a check after a change. In a large network, changes are frequent and sessions are many, so the check
   * covers only the peer that has changed.
   */
  #checkSoon(now: number, id: PeerId | undefined): void {
    if (id === undefined || !this.#context.members.isLarge) this.#checkTimer.setBy(now);
    else {
      this.#changedPeers.add(id);
      this.#changedTimer.setBy(now);
    }
  }

  /** Runs the deferred work of all parts, which share one timer. */
  #check(now: number): void {
    this.receiver.releaseBuffered(now);
    this.#table.refresh(now);
    if (this.#hasUsedTable) this.#published.reviewNewSessions(now);
    this.rounds.beginRequested(now);
    this.#checkSessions(now, this.#table.all);
  }

  #checkChanged(now: number): void {
    this.receiver.releaseBuffered(now);
    this.#table.refresh(now);
    const sessions = [...this.#changedPeers].flatMap((id) => this.#table.ofPeer(id));
    this.#changedPeers.clear();
    if (this.#hasUsedTable)
      for (const session of sessions) if (session.tracksLosses) this.#published.reviewIfNew(now, session);
    this.#checkSessions(now, sessions);
  }

  #checkSessions(now: number, sessions: Iterable<Session>): void {
    this.#stalls.check(now, sessions);
    this.#io.emit(now, { type: "fanout-capacity" });
    this.rounds.settle(now);
  }
}
