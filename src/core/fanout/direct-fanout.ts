/**
 * Which way a broadcast takes. A publisher gives each batch to the session of every peer that it has a link to. Nobody
 * relays, announces or verifies it, because the link proves the origin. A tree reaches the rest, while
 * the dialer makes more links. In a small network the publisher dials all at once.
 *
 * Gossip is the safety net. If a reader stops acknowledging, the others announce what it lacks, and then trees take over.
 */

import type { ComponentContext } from "../component.js";
import type { PeerConfig } from "../config.js";
import type { PooledConnection } from "../links/connection-pool.js";
import { type Batch, type EpochId, lastOfBatch, type MessageId, unretainedSeqMin } from "../model/batch.js";
import type { Neighbor, PeerId } from "../model/identity.js";
import { smallNetworkMax } from "../model/members.js";
import {
  type Direct,
  type Forward,
  type Hello,
  type InventoryList,
  listMax,
  type StraightMessage,
  type Want,
} from "../model/message.js";
import { isObserver } from "../model/reserved-tags.js";
import type { Gap } from "../peer-events.js";
import { ackDelayMs, type BroadcastLane, parcelBytesOf } from "../session/broadcast-lane.js";
import { lossReportNumber } from "../session/loss-report.js";
import { fingerprintOf } from "../session/remote-process.js";
import type { Session, SessionContext } from "../session/session.js";
import type { SessionTable } from "../session/session-table.js";
import { gridMs, type Sessions } from "../session/sessions.js";
import { never, type Timer } from "../timing/timers.js";
import { bitsOf } from "../topics/topic-set.js";
import { BandwidthEstimator } from "./bandwidth-estimator.js";
import { InterestRounds } from "./interest-rounds.js";
import { PublishedTopics } from "./published-topics.js";
import { FanoutSender, type FanoutSenderEvent, holdMs } from "./sender.js";
import { SubscriptionTimes } from "./subscription-times.js";

/** Events of the straight way. */
export type FanoutEvent =
  /** A batch has come from its origin. `isForAll`: the origin sends it to all peers that this one knows. */
  | { readonly type: "first-hand"; readonly batch: Batch; readonly ageMs: number; readonly isForAll: boolean }
  | { readonly type: "unretained"; readonly batch: Batch; readonly arrivedAt: number }
  | FanoutSenderEvent
  /** Queues have become shorter, or a slow reader is no longer waited for. */
  | { readonly type: "readers-have-room" }
  /** Some peer may lack these messages, so they must be announced. */
  | ({ readonly type: "incomplete"; readonly count: number } & MessageId)
  /** A batch that went straight must go on along a tree, to the neighbors that did not get it so. */
  | {
      readonly type: "relay";
      readonly id: MessageId;
      readonly tree: PeerId;
      readonly isFor: (id: PeerId, epoch: number) => boolean;
    }
  | { readonly type: "gap"; readonly gap: Gap };

/** What the straight way needs of the other parts. */
export interface FanoutSources {
  readonly sessions: Sessions;
  /** The tree for a batch of this peer. */
  chooseTree(now: number): PeerId;
  isDirectoryKnown(): boolean;
}

/**
 * Trees take over for a reader that never had a link after this many dials. Until then it fetches what the others
 * announce: it may only be too busy to accept, and trees would double the work of all peers.
 */
const firstDialsMax = 5;
/** A batch whose copies are larger than this takes a tree, on which the publisher sends fewer. */
const copiesMaxBytes = 4_194_304;
/** If a publisher ends within this time after a batch, some reader may lack that. */
const recentMs = 60_000;
/** Limit for the batches that wait for the record of their publisher. */
const earlyMaxBytes = 16_777_216;

/** One peer's part in the straight way. */
export class DirectFanout {
  readonly uplink: BandwidthEstimator;
  readonly dispatch: FanoutSender;
  readonly rounds: InterestRounds;
  readonly subscriptionTimes = new SubscriptionTimes();
  readonly #published: PublishedTopics;
  readonly #config: PeerConfig;
  readonly #sources: FanoutSources;
  readonly #context: SessionContext;
  readonly #table: SessionTable;
  readonly #io: ComponentContext<FanoutEvent>;
  readonly #checkTimer: Timer;
  readonly #early = new Map<PooledConnection, StraightMessage[]>();
  #earlyBytes = 0;
  #hasUsedTable = false;
  #hasLeft = false;

  constructor(config: PeerConfig, sources: FanoutSources, io: ComponentContext<FanoutEvent>) {
    const { sessions } = sources;
    this.#config = config;
    this.#sources = sources;
    this.#context = sessions.context;
    this.#table = sessions.table;
    this.#io = io;
    this.uplink = new BandwidthEstimator(config.overlay.activeViewMax);
    this.dispatch = new FanoutSender(sessions, this.uplink, io);
    this.#published = new PublishedTopics(sessions);
    this.rounds = new InterestRounds(sessions);
    this.#checkTimer = io.timers.add("check-readers", (now) => this.#check(now));
    sessions.context.observer = {
      acked: this.dispatch.acked,
      unwanted: this.dispatch.unwanted,
      interestChanged: (now, { process }) => this.#published.review(now, this.#table.open(process)),
      linkLost: (now, session) => this.#linkLost(now, session),
      lost: (now, session) => this.#giveUp(now, session),
    };
  }

  /** Whether the network is small enough for the straight way. */
  get isSmall(): boolean {
    const { directory, broadcast } = this.#config;
    return directory.directory === "full" && this.#context.members.present <= broadcast.straightPeersMax;
  }

  /** Whether a known peer can't be reached straight. */
  get needsTree(): boolean {
    return [...this.#table.all].some((one) => one.isPresent && this.#needsTree(one));
  }

  /** Whether a connection to a process should stay while no part uses it. In a tiny network, all do. */
  wants(now: number, hello: Hello): boolean {
    const { members } = this.#context;
    const isListed = members.isPresent(hello.self.id) && members.get(hello.self.id)?.epoch === hello.epoch;
    return (isListed && this.isSmall && members.present <= smallNetworkMax) || this.#sources.sessions.wants(now, hello);
  }

  // Publishing

  /** Sends a retained batch to all peers. @returns their number; undefined if a tree must carry the batch */
  publish(now: number, batch: Batch, isAwaited: boolean): number | undefined {
    const all = this.isSmall && this.#sources.isDirectoryKnown() && !this.#isVisit ? this.#table.present(now) : [];
    const readers = this.#shouldSendDirectly(now, batch, all)
      ? this.#publishOnLinks(now, batch, isAwaited, all)
      : undefined;
    if (readers === undefined && this.dispatch.isHolding) this.dispatch.writeHeld(now);
    return readers;
  }

  /** A tool that visits should not dial everybody for its one message. */
  get #isVisit(): boolean {
    const { members, io, self } = this.#context;
    return self.tags !== undefined && isObserver({ tags: self.tags }) && members.present > io.neighbors.length + 1;
  }

  #shouldSendDirectly(now: number, { payloadBytes }: Batch, all: readonly Session[]): boolean {
    if (all.length === 0 || !this.uplink.takes(now, payloadBytes, all.length)) return false;
    if (all.length > this.#config.overlay.activeViewMax && payloadBytes * all.length > copiesMaxBytes) return false;
    for (const session of all) if (session.reach !== "fine" && this.#needsTree(session)) return false;
    return true;
  }

  /** Whether only a tree reaches a reader. For a suspect it does not: a frozen peer would delay those behind it. */
  #needsTree(session: Session): boolean {
    if (session.reach !== "unreachable") return session.reach === "legacy";
    return (session.isCapable || session.dials > firstDialsMax) && !this.#isSuspect(session);
  }

  /** Sends a batch on the links that work, and has a tree bring it to the rest. @returns undefined if they are too few */
  #publishOnLinks(now: number, batch: Batch, isAwaited: boolean, all: readonly Session[]): number | undefined {
    const { members, topics } = this.#context;
    const { dialer } = this.#sources.sessions;
    const isServed = (one: Session): boolean => one.reach === "fine" && dialer.isLinked(now, one);
    if (members.present <= smallNetworkMax || all.every(isServed)) {
      this.dispatch.send(now, batch, true, isAwaited, all);
      return all.length;
    }
    for (const one of all) if (one.link === undefined) dialer.prepare(now, one, all.length);
    const readers = all.filter(isServed);
    // The rest pass it on along the tree, mostly to peers that have it. With fewer links, the tree alone is cheaper.
    if (2 * readers.length < all.length || all.length - readers.length > listMax) return undefined;
    // A peer of release 0.3 forwards nothing.
    if (topics.isMixed) return undefined;
    const rest = all.filter((one) => !isServed(one));
    const tree = this.#sources.chooseTree(now);
    // If the root lacks the batch, it travels up the tree as well, and each of the rest causes some two spare copies.
    if (4 * rest.length > all.length && rest.some(({ process }) => process.id === tree)) return undefined;
    const forward: Forward = { tree, to: rest.map(({ fingerprint }) => fingerprint >>> 0) };
    this.dispatch.send(now, batch, true, isAwaited, readers, forward);
    this.#relay(now, batch, forward);
    return all.length;
  }

  #relay(now: number, id: MessageId, { tree, to }: Forward): void {
    const isFor = (peer: PeerId, epoch: number): boolean => to.includes(fingerprintOf(peer, epoch) >>> 0);
    this.#io.emit(now, { type: "relay", id, tree, isFor });
  }

  /** Sends a batch to the peers that subscribe to it. @returns their number, with those whose interest is unknown */
  publishUnretained(now: number, batch: Batch, isAwaited: boolean): number {
    if (!this.#hasUsedTable) {
      this.#hasUsedTable = true;
      this.#context.topics.refreshOnce(now, (then) => {
        for (const session of this.#table.all) this.#interestChanged(then, session);
      });
    }
    this.#published.meetAll(now);
    const all = this.#table.present(now);
    // In a small network the filter saves less than it costs.
    const bits = all.length > smallNetworkMax && this.#context.topics.isCurrent ? bitsOf(batch.topics) : 0;
    const readers = all.filter(
      ({ broadcast }) => (bits === 0 || broadcast.mayRead(batch.topics, bits)) && broadcast.reads(batch.topics),
    );
    this.#published.add(now, batch, readers);
    this.dispatch.send(now, batch, false, isAwaited, readers);
    this.#io.emit(now, { type: "unretained", batch, arrivedAt: now });
    return readers.length;
  }

  #interestChanged(now: number, session: Session): void {
    const { broadcast, interest, process } = session;
    const isWaiting = broadcast.queue.next !== undefined;
    if (isWaiting && interest.theirs === undefined && this.#context.topics.isLegacy(process.id)) interest.ask(now);
    broadcast.interestChanged(now);
    if (isWaiting) this.#context.connect(now, session);
  }

  /** Writes what is held, and asks for acks, because this peer will leave. @returns the unacknowledged parcels */
  drain(now: number): number {
    this.dispatch.askAll(now, true);
    let count = 0;
    for (const { broadcast, reach } of this.#table.all)
      count += broadcast.relayed + (reach === "fine" && !broadcast.isBehindOnRetention ? broadcast.queue.size : 0);
    return count;
  }

  leave(now: number): void {
    for (const { broadcast } of this.#table.all) broadcast.release(now);
    for (const session of this.#table.all) {
      if (session.link === undefined || session.broadcast.queue.next !== undefined) this.#spread(now, session);
    }
    this.#hasLeft = true;
  }

  /** A neighbor has told what it has. */
  told(neighbor: Neighbor, { epochs }: InventoryList): void {
    for (const item of epochs) this.#laneOf(neighbor, item)?.dropSeen(item.seen);
  }

  /** The part of a neighbor's request that its session won't bring anyway. */
  unqueued(neighbor: Neighbor, want: Want): Want {
    return { ...want, seqs: this.#laneOf(neighbor, want)?.withoutWaiting(want.seqs) ?? want.seqs };
  }

  /** The lane that carries an epoch to a neighbor, if that epoch is this process. */
  #laneOf(neighbor: Neighbor, { origin, epoch }: EpochId): BroadcastLane | undefined {
    const { self } = this.#context;
    if (origin !== self.contact.id || epoch !== self.epoch) return undefined;
    return this.#table.find(neighbor.contact.id, neighbor.epoch)?.broadcast;
  }

  // Reading

  /** A subscription has begun. `*` stands for all topics. `isExact`: it reads all that `topic` stands for. */
  subscribed(now: number, topic: string, isExact = true): void {
    this.subscriptionTimes.subscribed(now, topic);
    const hasChanged = this.#count(topic, 1, isExact);
    this.#context.topics.announce(now);
    if (hasChanged) this.rounds.timer.setBy(now);
  }

  /** A subscription has ended. Sets no timer: others are told when the next batch comes. */
  unsubscribed(topic: string, isExact = true): void {
    this.subscriptionTimes.unsubscribed(topic);
    this.#count(topic, -1, isExact);
  }

  #count(topic: string, step: 1 | -1, isExact: boolean): boolean {
    const told = this.#context.topics.own.count("subscribes", topic, step, isExact);
    if (told !== undefined) this.#context.ownInterest.changed.add(told);
    return told !== undefined;
  }

  /** Calls back when all living peers know this peer's interest, or send it everything. */
  tellAll(now: number, end: () => void): void {
    this.#context.topics.poll(now, "write", (then) => this.rounds.tellLegacy(then, end));
  }

  /** See `IsComing`. The message is still to come on a link that works, so it is held or under way. */
  isComing(now: number, { origin, epoch, seq }: MessageId, knownSince = -never): boolean {
    const session = this.#table.find(origin, epoch);
    if (session?.link === undefined || !session.isPresent) return false;
    const { retainedSeq, retainedAt } = session.broadcast;
    const since = seq === retainedSeq + 1 ? Math.max(retainedAt, knownSince) : retainedAt;
    return retainedSeq > 0 && seq > retainedSeq && now < since + this.#io.load.scale(3 * holdMs);
  }

  receive(now: number, connection: PooledConnection, frame: StraightMessage): void {
    const { self, members, links, topics, ownInterest } = this.#context;
    const { self: sender, epoch } = connection.hello;
    const origin = sender.id;
    // Without a secret, anybody can greet in this peer's name.
    if (this.#hasLeft || origin === self.contact.id) return;
    const isEarly = frame.type === "straight" && members.get(origin) === undefined;
    if ((isEarly || this.#early.size > 0) && this.#postpones(connection, frame, isEarly)) return;
    const session = this.#table.onLink(now, connection);
    const { broadcast, interest } = session;
    const queuedBytes = broadcast.queue.bytes;
    session.broadcastUsedAt = now;
    if (!session.isPresent) this.#table.outdate();
    switch (frame.type) {
      case "straight": {
        const { batch, ageMs, forward } = frame;
        // The link proves only who has sent the batch.
        if (batch.origin !== origin || batch.epoch !== epoch) links.cut(connection.link);
        else if (broadcast.receive(now, frame)) {
          if (frame.isRetained) {
            this.#table.present(now);
            this.#io.emit(now, {
              type: "first-hand",
              batch,
              ageMs,
              isForAll: (frame.audience | 0) === this.#table.audience,
            });
            if (forward !== undefined) this.#relay(now, batch, forward);
          } else this.#io.emit(now, { type: "unretained", batch, arrivedAt: now - ageMs });
        }
        if (ownInterest.changed.size > 0) {
          this.rounds.timer.setBy(now + holdMs);
          topics.announce(now + holdMs);
        }
        if (frame.heard > 0) broadcast.acked(now, frame.heard);
        break;
      }
      case "straight-receipt":
        if (frame.version > 0) interest.acked(now, frame.version);
        broadcast.acked(now, frame.heard);
        if (frame.wants === "receipt") broadcast.sendAck("nothing");
        else if (frame.wants === "interest" && !(connection.isCongested && interest.isWatching)) interest.tell(now);
        break;
      case "interest":
        interest.receive(now, frame);
        break;
      case "dropped": {
        const gap = broadcast.receiveDrop(frame);
        if (gap !== undefined) this.#io.emit(now, { type: "gap", gap });
        break;
      }
      case "spread":
        this.#io.emit(now, { type: "incomplete", origin, epoch, seq: frame.seq, count: frame.count });
        break;
    }
    if (broadcast.queue.bytes < queuedBytes) this.#io.emit(now, { type: "readers-have-room" });
    if (this.rounds.open.length > 0) this.rounds.settle(now);
  }

  /** The reliable lane has brought an unretained batch, a loss report, or a warning: see {@link InterestRounds.warn}. */
  receiveRelayed(now: number, frame: Direct): void {
    const { origin: id, epoch, address } = frame.batch;
    const session = this.#table.open({ id, epoch, address });
    session.isCapable = true;
    if (frame.about === lossReportNumber) {
      this.#receiveLosses(now, session, frame);
      return;
    }
    if (frame.about < unretainedSeqMin) {
      session.interest.outdate(now, frame.about);
      this.#checkTimer.setBy(now);
      return;
    }
    const batch = session.broadcast.receiveRelayed(frame);
    if (batch !== undefined) this.#io.emit(now, { type: "unretained", batch, arrivedAt: now });
  }

  #receiveLosses(now: number, session: Session, frame: Direct): void {
    const { broadcast, process } = session;
    const isOutOfReach = this.#sources.isDirectoryKnown() && (!session.isListed || this.#isSuspect(session));
    for (const loss of broadcast.losses.receive(frame)) {
      const gap =
        loss.kind === "dropped"
          ? broadcast.receiveDrop({ type: "dropped", number: loss.number, count: loss.count, seq: loss.last })
          : this.subscriptionTimes.gapOf(now, process, loss, isOutOfReach);
      if (gap !== undefined) this.#io.emit(now, { type: "gap", gap });
    }
  }

  // Other inputs

  /** A standing link has come up, has ended, or takes bytes again. */
  linkChanged(now: number, connection: PooledConnection): void {
    if (!this.#context.links.isOpen(connection)) this.#takeEarly(connection);
    this.#sources.sessions.linkChanged(now, connection);
  }

  /** The directory or the neighbors have changed. */
  moved(now: number): void {
    this.#table.outdate();
    if (this.#table.all.size + this.#early.size > 0 || this.#hasUsedTable) this.#checkTimer.setBy(now);
  }

  /** The table has new topics of a peer. */
  topicsChanged(now: number, id: PeerId): void {
    for (const session of this.#table.ofPeer(id)) this.#interestChanged(now, session);
  }

  /** A peer of an older release has come, or the last one has gone. */
  mixedChanged(now: number): void {
    for (const session of this.#table.all) {
      if (!this.#context.topics.isLegacy(session.process.id)) session.interest.end();
      this.#interestChanged(now, session);
    }
    this.#checkTimer.setBy(now);
  }

  /** An application must know a peer before it gets its messages. So they wait for the record, with all behind them. */
  #postpones(connection: PooledConnection, frame: StraightMessage, isEarly: boolean): boolean {
    const early = this.#early.get(connection);
    if (early === undefined && !isEarly) return false;
    if (early === undefined) this.#early.set(connection, [frame]);
    else early.push(frame);
    this.#earlyBytes += earlyBytesOf(frame);
    if (this.#earlyBytes > earlyMaxBytes) this.#context.links.cut(connection.link);
    return true;
  }

  #takeEarly(connection: PooledConnection): StraightMessage[] {
    const early = this.#early.get(connection) ?? [];
    this.#early.delete(connection);
    for (const frame of early) this.#earlyBytes -= earlyBytesOf(frame);
    return early;
  }

  // The safety net

  #isSuspect({ process }: Session): boolean {
    return this.#context.members.statusOf(process.id) === "suspect";
  }

  /** A reader that acknowledges nothing for this long is stalled. After twice the time it is unreachable. */
  #stalledMsOf({ broadcast: { expectedDelayMs: delayMs } }: Session): number {
    // The reader may count a few more peers than this one, and so be lazier.
    const marginMs = gridMs + this.#config.links.probeTimeoutMs + (delayMs > ackDelayMs ? delayMs / 2 : 0);
    return Math.max(delayMs, ackDelayMs) + marginMs;
  }

  /** Sends the acks that could not be piggybacked, and gives up on readers that acknowledge nothing. */
  #check(now: number): void {
    const { dialer } = this.#sources.sessions;
    for (const connection of [...this.#early.keys()]) {
      if (this.#context.members.get(connection.hello.self.id) === undefined) continue;
      for (const frame of this.#takeEarly(connection)) this.receive(now, connection, frame);
    }
    this.#table.refresh(now);
    if (this.#hasUsedTable) this.#published.meetAll(now);
    this.rounds.beginUntold(now);
    for (const session of this.#table.all) {
      const lane = session.broadcast;
      if (now >= lane.ackAt) lane.sendAck("nothing");
      else if (lane.ackAt !== never) this.#context.checkBy(lane.ackAt);
      if (session.isPresent) lane.reportLosses(now);
      if (!session.isPresent || !lane.isAwaited) {
        lane.waitingSince = never;
        continue;
      }
      if (dialer.isUndialed(session)) lane.waitingSince = now;
      else {
        lane.expectAck(now);
        if (session.link === undefined) dialer.connect(now, session);
      }
      // While the reader reports progress, the batch that it must acknowledge is on its way.
      const dueAt = () =>
        this.#io.load.deadline(
          Math.max(lane.waitingSince, session.link?.progressAt ?? -never),
          this.#stalledMsOf(session),
        );
      if (now >= dueAt()) this.#overdue(now, session);
      this.#context.checkBy(dueAt());
    }
    this.#io.emit(now, { type: "readers-have-room" });
    this.rounds.settle(now);
  }

  #overdue(now: number, session: Session): void {
    session.broadcast.waitingSince = now;
    // A suspect is soon dead or back. Its queue waits for that, as no other way would reach it either.
    if (session.reach === "fine" || this.#isSuspect(session)) {
      if (session.reach === "fine") session.reach = "stalled";
      session.broadcast.isLagging = true;
      this.#spread(now, session);
      return;
    }
    session.reach = "unreachable";
    this.#giveUp(now, session);
    this.rounds.warn(now, session);
    // The answer shows when a link works again.
    session.interest.ask(now);
    this.#context.connect(now, session);
  }

  #linkLost(now: number, session: Session): void {
    const { queue } = session.broadcast;
    const stalledMs = this.#stalledMsOf(session);
    // Acks for the head of a long backlog hide a stall. The next link must not carry that backlog again.
    const isBehind = queue.writtenCount > 0 && now - queue.first!.publishedAt > stalledMs;
    if (isBehind && session.reach === "fine") this.#overdue(now, session);
    // The process may have died in the middle of sending.
    this.#announceFrom(now, session, 2 * stalledMs);
    if (queue.toArray().some(({ isAwaited }) => isAwaited)) this.dispatch.askAll(now, true);
  }

  /** Empties the lane of a process that has ended, or that no link reaches. */
  #giveUp(now: number, session: Session): void {
    if (session.isPresent) this.#spread(now, session);
    else this.#announceFrom(now, session, recentMs);
    // After a split, TCP may wait as long again before it retransmits. A new link is quicker.
    session.detach(now);
    session.broadcast.giveUp(now);
    this.#checkTimer.setBy(now);
  }

  /** Announces the batches of a process, if its last one is so recent that other readers may lack it. */
  #announceFrom(now: number, { process: { id: origin, epoch }, broadcast }: Session, withinMs: number): void {
    if (now - broadcast.retainedAt >= withinMs) return;
    this.#io.emit(now, { type: "incomplete", origin, epoch, seq: 1, count: broadcast.retainedSeq });
  }

  /**
   * Asks all others to announce the retained batches that a reader has not acknowledged. Announcements reach every
   * peer, so once is enough: under overload all readers stall, and a request for each would add to the load.
   */
  #spread(now: number, { broadcast: { queue } }: Session): void {
    const parcels = queue.toArray().filter(({ frame, isSpread }) => frame.isRetained && !isSpread);
    if (parcels.length === 0) return;
    for (const parcel of parcels) parcel.isSpread = true;
    const { origin, epoch, seq } = parcels[0]!.frame.batch;
    const count = lastOfBatch(parcels.at(-1)!.frame.batch) - seq + 1;
    for (const { link, reach, broadcast } of this.#table.all) {
      if (link === undefined || reach !== "fine") continue;
      broadcast.release(now);
      broadcast.send({ type: "spread", seq, count });
    }
    this.#io.emit(now, { type: "incomplete", origin, epoch, seq, count });
  }
}

function earlyBytesOf(frame: StraightMessage): number {
  if (frame.type === "straight") return parcelBytesOf(frame.batch) + 512 * frame.batch.topics.length;
  return frame.type === "interest" ? 512 * (1 + frame.added.length + frame.removed.length) : 100;
}
