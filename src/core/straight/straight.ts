/**
 * Straight to the reader: a publisher sends each batch itself to every peer that it has a link to. Nobody relays,
 * announces or verifies it, because the link proves the origin. A tree reaches the rest, while `link-builder.ts` makes
 * more links. In a small network the publisher dials all at once.
 *
 * Gossip is the safety net. If a reader stops confirming, the others announce what it lacks, and then trees take over.
 * `dispatch.ts` publishes, `partner.ts` holds what is due to one process, and `partners.ts` finds the links.
 */

import { type Batch, lastOfBatch, type MessageId } from "../batch.js";
import type { PeerConfig } from "../config.js";
import { isObserver } from "../directory/observer.js";
import type { PeerId } from "../identity.js";
import { OwnInterest } from "../legacy/interest.js";
import type { Keepalive } from "../links/keepalive.js";
import type { StandingLink } from "../links/standing-links.js";
import { type Direct, type Forward, type Hello, listMax, type Straight, type StraightMessage } from "../message.js";
import { smallNetworkMax } from "../pace.js";
import type { PartIo } from "../part.js";
import type { Gap, PeerSelf } from "../peer-events.js";
import type { Timer } from "../timers.js";
import type { Topics } from "../topics/topics.js";
import { type DetourSources, Detours } from "./detours.js";
import { Dispatch, holdMs } from "./dispatch.js";
import { LinkBuilder } from "./link-builder.js";
import { markOf, type Partner } from "./partner.js";
import { Partners, type PartnersSources } from "./partners.js";
import { type Parcel, parcelBytesOf } from "./send-queue.js";
import { Uplink } from "./uplink.js";

/** Events of the straight way. */
export type StraightEvent =
  /** A batch has come from its origin. `isForAll`: the origin sends it to all peers that this one knows. */
  | { readonly type: "first-hand"; readonly batch: Batch; readonly ageMs: number; readonly isForAll: boolean }
  | { readonly type: "unretained"; readonly batch: Batch; readonly arrivedAt: number }
  /** A reader has a batch of this peer. `readers` is 0 if nobody subscribes to an unretained one. */
  | { readonly type: "reader-confirmed"; readonly batch: Batch; readonly readers: number }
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
export interface StraightSources
  extends Pick<PartnersSources, "links" | "members" | "neighbors">,
    Pick<DetourSources, "sendDirect"> {
  readonly topics: Topics;
  readonly keepalive: Pick<Keepalive, "queueingDelayMs">;
  /** The tree for a batch of this peer. */
  chooseTree(now: number): PeerId;
  isSuspect(id: PeerId): boolean;
  isDirectoryKnown(): boolean;
}

/** A wait until partners have confirmed a version of this peer's interest. */
interface Round {
  readonly version: number;
  partners: readonly Partner[];
  readonly deadline: number;
  readonly end: (now: number) => void;
}

/** A receipt waits this long for a batch in the other direction to ride on. */
const receiptDelayMs = 1_500;
/** For retained batches, that wait is as many times as long as the network has this many peers, up to a limit. */
const peersPerLaziness = 6;
const lazinessMax = 20;
/** Deadlines are rounded up to this, so that they share their wake-ups. */
const gridMs = 250;
/** A link without batches is closed after this time. It costs nothing meanwhile, and a new one costs a handshake. */
const idleMs = 300_000;
/** If a publisher ends within this time after a batch, some reader may lack that. */
const recentMs = 60_000;
/** How long a newcomer's list waits for a publisher that does not answer. */
const collectMaxMs = 1_000;
/** Limit for the batches that wait for the record of their publisher. */
const earlyMaxBytes = 16_777_216;

/** One peer's part in the straight way. */
export class StraightWay {
  readonly partners: Partners;
  readonly uplink: Uplink;
  readonly #self: PeerSelf;
  readonly #config: PeerConfig;
  readonly #sources: StraightSources;
  readonly #io: PartIo<StraightEvent>;
  readonly #interestTimer: Timer;
  readonly #checkTimer: Timer;
  readonly #dispatch: Dispatch;
  readonly #builder: LinkBuilder;
  readonly #detours: Detours;
  readonly #interest = new OwnInterest();
  #rounds: Round[] = [];
  /** Callers of {@link tellAll} whose round has not begun. */
  readonly #untold: (() => void)[] = [];
  readonly #early = new Map<StandingLink, StraightMessage[]>();
  #earlyBytes = 0;
  #hasUsedTable = false;
  #hasLeft = false;

  constructor(self: PeerSelf, config: PeerConfig, sources: StraightSources, io: PartIo<StraightEvent>) {
    this.#self = self;
    this.#config = config;
    this.#sources = sources;
    this.#io = io;
    this.uplink = new Uplink(config.overlay.activeViewMax);
    this.partners = new Partners(
      self,
      {
        ...sources,
        interest: this.#interest,
        topicsOf: ({ id, epoch }) => sources.topics.of(id, epoch),
        isLegacy: ({ id }) => sources.topics.isLegacy(id),
        isTableFresh: () => sources.topics.isFresh,
        checkBy: (at) => this.#checkBy(at),
        receiptDelayMs: ({ id }, isRetained) => receiptDelayMs * (isRetained ? this.#lazinessFor(id) : 1),
        confirmed: (now, parcel, by) => this.#dispatch.received(now, parcel, by),
        unwanted: (_now, parcel) => this.#dispatch.unwanted(parcel),
        lost: (now, partner) => this.#giveUp(now, partner),
      },
      io,
    );
    this.#detours = new Detours({
      sendDirect: sources.sendDirect,
      isListed: (partner) => sources.members.get(partner.process.id)?.epoch === partner.process.epoch,
    });
    this.#dispatch = new Dispatch(this.partners, {
      timers: io.timers,
      neighborsMax: config.overlay.activeViewMax,
      detours: this.#detours,
      uplink: this.uplink,
      isSuspect: (partner) => sources.isSuspect(partner.process.id),
      isObserver: (partner) => isObserver(sources.members.get(partner.process.id) ?? { tags: {} }),
    });
    this.#builder = new LinkBuilder(this.partners, sources.keepalive, io);
    this.#interestTimer = io.timers.add("tell-interest", (now) => this.#tellInterest(now));
    this.#checkTimer = io.timers.add("check-partners", (now) => this.#check(now));
  }

  /** Whether the network is small enough for the straight way. */
  get isSmall(): boolean {
    const { directory, broadcast } = this.#config;
    return directory.directory === "full" && this.#sources.members.present <= broadcast.straightPeersMax;
  }

  /** Whether the network is so small that all peers keep links to each other. */
  get #isTiny(): boolean {
    return this.isSmall && this.#sources.members.present <= smallNetworkMax;
  }

  /**
   * In a large network each publisher is seldom heard, so nearly every batch would cost each reader a frame for its
   * receipt. Comparisons find a lost retained batch within seconds anyway, so these receipts wait longer there.
   */
  #lazinessFor(id: PeerId): number {
    const { members, topics } = this.#sources;
    if (members.present <= smallNetworkMax || topics.isLegacy(id)) return 1;
    return Math.min(lazinessMax, members.present / peersPerLaziness);
  }

  /** A partner that confirms nothing for this long is stalled. After twice the time it is unreachable. */
  #stalledMsOf({ receiptDelayMs: delayMs }: Partner): number {
    // The partner may count a few more peers than this one, and so be lazier.
    const marginMs = gridMs + this.#config.links.probeTimeoutMs + (delayMs > receiptDelayMs ? delayMs / 2 : 0);
    return (Math.max(delayMs, receiptDelayMs) + marginMs) * this.#io.timers.slowdown;
  }

  /** Whether a known peer can't be reached straight. */
  get needsTree(): boolean {
    return [...this.partners.known()].some((one) => one.isPresent && this.#dispatch.needsTree(one));
  }

  /** Whether a connection to a process should stay while no part uses it. */
  wants(now: number, { self: { id }, epoch }: Hello): boolean {
    const { members } = this.#sources;
    if (this.#isTiny && members.isPresent(id) && members.get(id)!.epoch === epoch) return true;
    const partner = this.partners.find({ id, epoch });
    return partner?.isPresent === true && (partner.isAwaited || now - partner.heardAt < idleMs);
  }

  // Publishing

  /** See {@link Dispatch.hasRoom}. */
  hasRoom(now: number): boolean {
    return this.#dispatch.hasRoom(now);
  }

  /** Sends a retained batch to all peers. @returns their number; undefined if a tree must carry the batch */
  publish(now: number, batch: Batch, isAwaited: boolean): number | undefined {
    const { members, neighbors } = this.#sources;
    // A tool that visits should not dial everybody for its one message.
    const isVisit = members.present > neighbors().length + 1 && isObserver({ tags: this.#self.tags ?? {} });
    const suits = this.isSmall && this.#sources.isDirectoryKnown() && !isVisit && this.#dispatch.suits(now, batch);
    const readers = suits ? this.#publishOnLinks(now, batch, isAwaited) : undefined;
    if (readers === undefined && this.#dispatch.isHolding) this.#dispatch.writeHeld(now);
    return readers;
  }

  /** Sends a batch on the links that work, and has a tree bring it to the rest. @returns undefined if they are too few */
  #publishOnLinks(now: number, batch: Batch, isAwaited: boolean): number | undefined {
    const all = this.partners.present(now);
    const isServed = (one: Partner): boolean => one.reach === "fine" && this.partners.isLinked(now, one);
    if (this.#isTiny || all.every(isServed)) return this.#dispatch.send(now, batch, true, isAwaited);
    this.#builder.published(now);
    const readers = all.filter(isServed);
    // The rest pass it on along the tree, mostly to peers that have it. With fewer links, the tree alone is cheaper.
    if (2 * readers.length < all.length || all.length - readers.length > listMax) return undefined;
    // A peer of release 0.3 forwards nothing.
    if (this.#sources.topics.isMixed) return undefined;
    const rest = all.filter((one) => !isServed(one));
    const tree = this.#sources.chooseTree(now);
    // If the root lacks the batch, it travels up the tree as well, and each of the rest causes some two spare copies.
    if (4 * rest.length > all.length && rest.some(({ process }) => process.id === tree)) return undefined;
    const forward: Forward = { tree, to: rest.map(({ mark }) => mark >>> 0) };
    this.#dispatch.send(now, batch, true, isAwaited, { readers, forward });
    this.#relay(now, batch, forward);
    return all.length;
  }

  #relay(now: number, id: MessageId, { tree, to }: Forward): void {
    const isFor = (peer: PeerId, epoch: number): boolean => to.includes(markOf(peer, epoch) >>> 0);
    this.#io.emit(now, { type: "relay", id, tree, isFor });
  }

  /** Sends a batch to the peers that subscribe to it. @returns their number, with those whose interest is unknown */
  publishUnretained(now: number, batch: Batch, isAwaited: boolean): number {
    if (!this.#hasUsedTable) this.#refreshTable(now);
    const readers = this.#dispatch.send(now, batch, false, isAwaited);
    this.#io.emit(now, { type: "unretained", batch, arrivedAt: now });
    if (this.#dispatch.confirmed.length > 0) this.#checkTimer.setBy(now);
    return readers;
  }

  #refreshTable(now: number): void {
    this.#hasUsedTable = true;
    this.#sources.topics.refreshOnce(now, (then) => {
      for (const partner of this.partners.known()) this.#interestChanged(then, partner);
    });
  }

  #interestChanged(now: number, partner: Partner): void {
    if (partner.queue.next === undefined) return;
    if (partner.interest === undefined && this.#sources.topics.isLegacy(partner.process.id))
      partner.askForInterest(now);
    partner.interestChanged(now);
    this.partners.connect(now, partner);
    if (this.#dispatch.confirmed.length > 0) this.#checkTimer.setBy(now);
  }

  /** See {@link Detours.ended}. */
  detourEnded(now: number, token: number, hasArrived: boolean): boolean {
    const isDetour = this.#detours.ended(now, token, hasArrived);
    // The direct messages are in the middle of their work.
    if (isDetour) this.#checkTimer.setBy(now);
    return isDetour;
  }

  /** Writes what is held, and asks for receipts, because this peer will leave. @returns the unconfirmed parcels */
  drain(now: number): number {
    this.#dispatch.askAll(now, true);
    let count = 0;
    for (const { queue, reach, detoured } of this.partners.known())
      count += detoured + (reach === "fine" ? queue.size : 0);
    return count;
  }

  leave(now: number): void {
    for (const partner of this.partners.known()) partner.release(now);
    for (const partner of this.partners.known()) {
      if (partner.link === undefined || partner.queue.next !== undefined) this.#spread(now, partner);
      if (Number.isFinite(partner.receiptAt)) partner.sendReceipt("nothing");
    }
    this.partners.leave();
    this.#builder.stop();
    this.#hasLeft = true;
  }

  // Reading

  /** A subscription has begun. `*` stands for all topics. `isExact`: it reads all that `topic` stands for. */
  subscribed(now: number, topic: string, isExact = true): void {
    const { topics } = this.#sources;
    topics.count("subscribes", topic, 1, isExact);
    topics.announce(now);
    if (this.#interest.count(topic, 1)) this.#interestTimer.setBy(now);
  }

  /** A subscription has ended. This is no input: others are told when the next batch comes. */
  unsubscribed(topic: string, isExact = true): void {
    this.#sources.topics.count("subscribes", topic, -1, isExact);
    this.#interest.count(topic, -1);
  }

  /** Calls back when all living peers know this peer's interest, or send it everything. */
  tellAll(now: number, end: () => void): void {
    this.#sources.topics.poll(now, "write", (then) => {
      this.#untold.push(end);
      this.#checkTimer.setBy(then);
    });
  }

  /** Calls back when the batches have come that publishers hold for this peer. */
  collectHeld(now: number, end: (now: number) => void): void {
    const publishers = [...this.partners.known()].filter(
      ({ isWatching, retainedSeq, link }) => (isWatching || retainedSeq > 0) && link !== undefined,
    );
    this.#beginRound(now, publishers, now + collectMaxMs, end);
  }

  /** See `IsComing`. The message is still to come on a link that works, so it is held or under way. */
  isComing(now: number, { origin, epoch, seq }: MessageId, knownSince = Number.NEGATIVE_INFINITY): boolean {
    const partner = this.partners.find({ id: origin, epoch });
    if (partner?.link === undefined || !partner.isPresent || partner.retainedSeq === 0) return false;
    const since = seq === partner.retainedSeq + 1 ? Math.max(partner.retainedAt, knownSince) : partner.retainedAt;
    return seq > partner.retainedSeq && now < since + 3 * holdMs * this.#io.timers.slowdown;
  }

  receive(now: number, standing: StandingLink, message: StraightMessage): void {
    // Without a secret, anybody can greet in this peer's name.
    if (standing.hello.self.id === this.#self.contact.id) return;
    if (this.#hasLeft || this.#postpones(standing, message)) return;
    const partner = this.partners.speaker(now, standing);
    const { id: origin, epoch } = partner.process;
    const queuedBytes = partner.queue.bytes;
    switch (message.type) {
      case "straight":
        this.#take(now, standing, partner, message);
        if (this.#interest.hasChanged) {
          this.#interestTimer.setBy(now + holdMs);
          this.#sources.topics.announce(now + holdMs);
        }
        partner.confirm(now, message.heard);
        break;
      case "straight-receipt":
        partner.confirm(now, message.heard, message.version);
        if (standing.isCongested && message.wants === "interest" && partner.isWatching) break;
        if (message.wants === "interest") partner.tellInterest(now, this.#interest.whole());
        else if (message.wants === "receipt") partner.sendReceipt("nothing");
        break;
      case "interest":
        partner.heardInterest(now, message);
        break;
      case "dropped": {
        const gap = partner.takeDrop(message);
        if (gap !== undefined) this.#io.emit(now, { type: "gap", gap });
        break;
      }
      case "spread":
        this.#io.emit(now, { type: "incomplete", origin, epoch, seq: message.seq, count: message.count });
        break;
    }
    this.#report(now, partner.queue.bytes < queuedBytes);
  }

  /** A direct message has come in place of a frame of the straight way. */
  takeDetour(now: number, message: Direct): void {
    const { origin: id, epoch, address } = message.batch;
    const batch = this.#detours.take(now, this.partners.sender({ id, epoch, address }), message);
    if (batch !== undefined) this.#io.emit(now, { type: "unretained", batch, arrivedAt: now });
    this.#checkBy(now);
  }

  // Other inputs

  /** A standing link has come up, has ended, or takes bytes again. */
  linkChanged(now: number, standing: StandingLink): void {
    const isOpen = this.#sources.links.isOpen(standing);
    if (!isOpen) this.#takeEarly(standing);
    const partner = this.partners.find({ id: standing.hello.self.id, epoch: standing.hello.epoch });
    if (partner === undefined || this.#hasLeft) return;
    if (partner.link === standing && !isOpen) {
      // Receipts for the head of a long backlog hide a stall. The next link must not carry that backlog again.
      const { first, writtenBytes } = partner.queue;
      const isBehind = writtenBytes > 0 && now - first!.publishedAt > this.#stalledMsOf(partner);
      if (isBehind && partner.reach === "fine") this.#overdue(now, partner);
      partner.attach(now, undefined);
      // Its publisher may have died in the middle of sending.
      const { id: origin, epoch } = partner.process;
      if (now - partner.retainedAt < 2 * this.#stalledMsOf(partner)) {
        this.#io.emit(now, { type: "incomplete", origin, epoch, seq: 1, count: partner.retainedSeq });
      }
      if (partner.queue.all().some(({ isAwaited }) => isAwaited)) this.#dispatch.askAll(now, true);
    }
    partner.write(now);
    this.partners.connect(now, partner);
  }

  /** The directory or the neighbors have changed. */
  moved(now: number): void {
    this.partners.outdate();
    if (this.partners.size + this.#early.size > 0) this.#checkTimer.setBy(now);
  }

  /** The table has new topics of a peer. */
  topicsChanged(now: number, id: PeerId): void {
    const record = this.#sources.members.get(id);
    const partner = record === undefined ? undefined : this.partners.find(record);
    if (partner !== undefined) this.#interestChanged(now, partner);
  }

  /** A peer of an older release has come, or the last one has gone. */
  mixedChanged(now: number): void {
    const { topics } = this.#sources;
    for (const partner of this.partners.known()) {
      if (!topics.isLegacy(partner.process.id)) partner.forgetInterest();
      this.#interestChanged(now, partner);
    }
    this.#checkTimer.setBy(now);
  }

  /** This process was stopped or blocked. Receipts may wait unread. */
  wasAway(now: number): void {
    for (const partner of this.partners.known()) if (partner.waitingSince < now) partner.waitingSince = now;
  }

  #take(now: number, standing: StandingLink, partner: Partner, message: Straight): void {
    const { batch, ageMs, isRetained, audience } = message;
    // The link proves only who has sent the batch.
    if (batch.origin !== partner.process.id || batch.epoch !== partner.process.epoch) {
      this.#sources.links.cut(standing.link);
    } else if (!partner.take(now, message)) return;
    else if (!isRetained) this.#io.emit(now, { type: "unretained", batch, arrivedAt: now - ageMs });
    else {
      const isForAll = (audience | 0) === this.partners.audience(now);
      this.#io.emit(now, { type: "first-hand", batch, ageMs, isForAll });
      if (message.forward !== undefined) this.#relay(now, batch, message.forward);
    }
  }

  /** An application must know a peer before it gets its messages. So they wait for the record, with all behind them. */
  #postpones(standing: StandingLink, message: StraightMessage): boolean {
    const early = this.#early.size === 0 ? undefined : this.#early.get(standing);
    const isDue = message.type !== "straight" || this.#sources.members.get(standing.hello.self.id) !== undefined;
    if (early === undefined && isDue) return false;
    if (early === undefined) this.#early.set(standing, [message]);
    else early.push(message);
    this.#earlyBytes += earlyBytesOf(message);
    if (this.#earlyBytes > earlyMaxBytes) this.#sources.links.cut(standing.link);
    return true;
  }

  #takeEarly(standing: StandingLink): StraightMessage[] {
    const early = this.#early.get(standing) ?? [];
    this.#early.delete(standing);
    for (const message of early) this.#earlyBytes -= earlyBytesOf(message);
    return early;
  }

  #tellInterest(now: number): void {
    this.#interestTimer.clear();
    const pages = this.#interest.takeChanges();
    for (const partner of this.partners.known()) {
      if (!partner.isWatching) continue;
      partner.tellInterest(now, pages);
      this.partners.connect(now, partner);
    }
    const { version } = this.#interest;
    const awaited = new Set(this.#rounds.flatMap((round) => (round.version === version ? round.partners : [])));
    for (const partner of awaited) if (!partner.isWatching) partner.askForHeld(version);
  }

  /** Tells the peers that a poll does not reach. One round serves all that wait. */
  #tellUntold(now: number): void {
    const { topics } = this.#sources;
    const ends = this.#untold.splice(0);
    const partners = this.partners.present(now).filter((one) => topics.isLegacy(one.process.id));
    for (const partner of partners) if (!partner.isWatching) partner.tellInterest(now, this.#interest.whole());
    this.#beginRound(now, partners, Number.POSITIVE_INFINITY, () => {
      for (const end of ends) end();
    });
  }

  /** All rounds of one turn share the next version. */
  #beginRound(now: number, partners: readonly Partner[], deadline: number, end: Round["end"]): void {
    if (partners.every(({ reach }) => reach === "legacy")) {
      end(now);
      return;
    }
    this.#rounds.push({ version: this.#interest.version + 1, partners, deadline, end });
    this.#interestTimer.setBy(now);
    this.#checkTimer.setBy(now);
  }

  /** Emits at the end of an input, because the publisher goes on at once. */
  #report(now: number, hasMoreRoom: boolean): void {
    const { confirmed } = this.#dispatch;
    if (confirmed.length > 0) {
      for (const { batch, readers } of confirmed.splice(0))
        this.#io.emit(now, { type: "reader-confirmed", batch, readers });
    }
    if (hasMoreRoom) this.#io.emit(now, { type: "readers-have-room" });
    if (this.#rounds.length === 0) return;
    for (const round of this.#rounds.splice(0)) {
      // A suspect stays in the round: it may be cleared while others are still awaited.
      round.partners = round.partners.filter((one) => this.#isAwaited(one, round));
      if (!round.partners.some((one) => this.#seemsAlive(one)) || now >= round.deadline) round.end(now);
      else {
        this.#rounds.push(round);
        this.#checkBy(round.deadline);
      }
    }
  }

  /** A round without a deadline tells the interest. It is over for a partner that the table serves again. */
  #isAwaited(partner: Partner, { version, deadline }: Round): boolean {
    return partner.isPresent && !isTold(partner, version) && (partner.isWatching || Number.isFinite(deadline));
  }

  /** A peer without neighbors buries nobody, so its suspects may stay forever. */
  #seemsAlive({ reach, process: { id } }: Partner): boolean {
    return reach === "fine" || this.#sources.neighbors().length > 0 || !this.#sources.isSuspect(id);
  }

  #checkBy(at: number): void {
    this.#checkTimer.setBy(Math.ceil(at / gridMs) * gridMs);
  }

  /** Sends the receipts that found no ride, and gives up on partners that confirm nothing. */
  #check(now: number): void {
    this.#checkTimer.clear();
    for (const standing of [...this.#early.keys()]) {
      if (this.#sources.members.get(standing.hello.self.id) === undefined) continue;
      for (const message of this.#takeEarly(standing)) this.receive(now, standing, message);
    }
    this.partners.present(now);
    if (this.#untold.length > 0) this.#tellUntold(now);
    for (const partner of this.partners.known()) {
      if (now >= partner.receiptAt) partner.sendReceipt("nothing");
      if (!partner.isPresent || !partner.isAwaited) partner.waitingSince = Number.POSITIVE_INFINITY;
      else if (this.partners.isUndialed(partner)) partner.waitingSince = now;
      else {
        partner.wait(now);
        if (partner.link === undefined) this.partners.connect(now, partner);
      }
      const stalledMs = this.#stalledMsOf(partner);
      // The partner is still reading, so the batch that it must confirm is on its way.
      const progressAt = partner.link?.progressAt ?? Number.NEGATIVE_INFINITY;
      const dueAt = Math.max(partner.waitingSince, progressAt) + stalledMs;
      if (now >= dueAt) this.#overdue(now, partner);
      this.#checkBy(Math.min(partner.receiptAt, Math.max(dueAt, partner.waitingSince + stalledMs)));
    }
    this.#report(now, true);
  }

  #overdue(now: number, partner: Partner): void {
    partner.waitingSince = now;
    // A suspect is soon dead or back. Its queue waits for that, as no other way would reach it either.
    if (partner.reach === "fine" || this.#sources.isSuspect(partner.process.id)) {
      if (partner.reach === "fine") partner.reach = "stalled";
      partner.isLagging = true;
      this.#spread(now, partner);
      return;
    }
    partner.reach = "unreachable";
    this.#giveUp(now, partner);
    const { version } = this.#interest;
    if (partner.isWatching && !isTold(partner, version)) this.#detours.warn(now, partner, version);
    // The answer shows when a link works again.
    partner.askForInterest(now);
    this.partners.connect(now, partner);
  }

  /** Empties the queue of a partner that has ended, or can't be reached straight. */
  #giveUp(now: number, partner: Partner): void {
    const { queue, isPresent, retainedAt, retainedSeq } = partner;
    if (isPresent) this.#spread(now, partner);
    else if (now - retainedAt < recentMs) {
      this.#io.emit(now, {
        type: "incomplete",
        origin: partner.process.id,
        epoch: partner.process.epoch,
        seq: 1,
        count: retainedSeq,
      });
    }
    // After a split, TCP may wait as long again before it resends. A new link is quicker.
    if (partner.link !== undefined) this.#sources.links.doubt(partner.link);
    partner.attach(now, undefined);
    while (queue.size > 0) {
      const parcel = queue.shift();
      if (parcel.isRetained) continue;
      if (isPresent) this.#dispatch.detour(now, partner, parcel);
      else {
        partner.lose(parcel);
        this.#dispatch.unwanted(parcel);
      }
    }
    this.#checkTimer.setBy(now);
  }

  /**
   * Asks all others to announce the retained batches that a partner has not confirmed. Announcements reach every peer,
   * so once is enough: under overload all partners stall, and a request for each would add to the load.
   */
  #spread(now: number, { queue }: Partner): void {
    const isNew = ({ isRetained, isSpread }: Parcel): boolean => isRetained && !isSpread;
    const parcels = queue.all().filter(isNew);
    if (parcels.length === 0) return;
    for (const parcel of parcels) parcel.isSpread = true;
    const { origin, epoch, seq } = parcels[0]!.batch;
    const count = lastOfBatch(parcels.at(-1)!.batch) - seq + 1;
    for (const other of this.partners.known()) {
      if (other.link === undefined || other.reach !== "fine") continue;
      other.release(now);
      this.#sources.links.sendStraight(other.link, { type: "spread", seq, count });
    }
    this.#io.emit(now, { type: "incomplete", origin, epoch, seq, count });
  }
}

/** Whether a partner sends all that a version of this peer's interest names. One that never had a link sends everything. */
function isTold({ reach, isCapable, confirmedVersion, warnedVersion }: Partner, version: number): boolean {
  if (reach === "legacy" || (reach === "unreachable" && !isCapable)) return true;
  return Math.max(confirmedVersion, warnedVersion) >= version;
}

function earlyBytesOf(message: StraightMessage): number {
  if (message.type === "straight") return parcelBytesOf(message.batch) + 512 * message.batch.topics.length;
  return message.type === "interest" ? 512 * (1 + message.added.length + message.removed.length) : 100;
}
