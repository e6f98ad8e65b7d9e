/**
 * A Hearsay peer. All inputs of the core come in here.
 *
 * This file routes each incoming message to its part. A link leads to a neighbor, to a seed, to a peer that is
 * checked or gets direct messages, or to a stranger. Every message of a neighbor is a sign of life for keepalive. Then
 * the message goes to the part that handles it. `event-router.ts` connects the parts with each other: every input
 * ends with the handling of their events.
 */

import type { ClassicMessage, MakeClassicSide } from "./classic.js";
import type { PeerConfig } from "./config.js";
import type { Core, Dialect, DownReason, LinkId } from "./effects.js";
import type { DirectFanout } from "./fanout/direct-fanout.js";
import type { SyncWait } from "./history/final-sync.js";
import { inReleaseOrder } from "./history/sequencer.js";
import { Inspection } from "./inspection.js";
import {
  type ConnectionPool,
  type LinkOwner,
  type PooledConnection,
  transferPauseMs,
} from "./links/connection-pool.js";
import type { EntryRequest } from "./maps/replica.js";
import type { ReplicatedMaps } from "./maps/replicated-maps.js";
import { streamNonceMin } from "./maps/replication-stream.js";
import type { StoreLimit } from "./maps/store.js";
import type { Address } from "./model/address.js";
import type { Batch } from "./model/batch.js";
import type { Neighbor, PeerId } from "./model/identity.js";
import {
  type Entry,
  type Hello,
  type Message,
  type NativeGossip,
  type News,
  type Repair,
  sessionCapability,
  undialableBit,
} from "./model/message.js";
import type { PeerProfile, PeerState } from "./model/record.js";
import { maxPauseMsOf, relaysOf } from "./model/reserved-tags.js";
import type { Beginning, NeighborState, PeerCounters, PeerSelf } from "./peer-events.js";
import type { PublishRequest } from "./publish/publisher.js";
import type { Random } from "./random.js";
import type { PendingRequests } from "./session/pending-requests.js";
import { questionAckDelayMs } from "./session/reliable-lane.js";
import type { DirectRequest, Sessions } from "./session/sessions.js";
import type { AckTiming } from "./timing/ack-delay.js";
import type { SheddableWork } from "./timing/admission.js";
import type { Alarms } from "./timing/alarms.js";
import type { Topics } from "./topics/topics.js";
import { Components, type PeerEffects } from "./wiring/components.js";
import { EventRouter } from "./wiring/event-router.js";

/** A part that gets the events of some links. */
type LinkUser = Pick<LinkOwner, "linkUp" | "linkDown" | "receive">;

/** Limit for messages that wait for their publisher's record. If it is reached, all are dropped, and repaired later. */
const earlyMaxBytes = 4_194_304;

/** A peer. It reads no clock and opens no socket: see {@link Core}. */
export class PeerCore implements Core<Message | ClassicMessage> {
  /** Views for dashboards and tests. */
  readonly inspection: Inspection;
  readonly #parts: Components;
  readonly #router: EventRouter;
  readonly #users: readonly (LinkUser & { on(link: LinkId): object | undefined })[];
  readonly #drain = (now: number): void => this.#router.drain(now);
  #hasLeft = false;
  /** Messages that wait for their publisher's record. */
  readonly #early = new Map<PeerId, { readonly neighbor: Neighbor; readonly message: NativeGossip | Repair }[]>();
  #earlyBytes = 0;

  /** @param makeClassic - makes the part that speaks the classic dialect */
  constructor(self: PeerSelf, config: PeerConfig, makeClassic: MakeClassicSide, random: Random, effects: PeerEffects) {
    this.#parts = new Components(self, config, makeClassic, random, effects);
    this.inspection = new Inspection(this.#parts);
    this.#router = new EventRouter(this.#parts);
    const { checker, registration, sessions, reverseDials, requestedDials, relays, dialability } = this.#parts;
    this.#users = [
      checker,
      registration,
      sessions.dialer,
      sessions.context.directLinks,
      reverseDials,
      requestedDials,
      relays,
      dialability,
    ];
    this.#parts.links.owner = this.#linkOwner();
  }

  get self(): PeerSelf {
    return this.#parts.self;
  }

  /** A snapshot. */
  get counters(): Required<PeerCounters> {
    const { counters, links, checker } = this.#parts;
    return { ...counters, dials: links.dialCount, checks: checker.checkCount };
  }

  /** Whether this peer has no neighbor, and only seeds are left to ask. */
  get isAlone(): boolean {
    return this.#parts.overlay.isAlone;
  }

  /** When to call {@link wake} next. */
  get nextWake(): number {
    if (this.#hasLeft) return this.#parts.registration.nextWake;
    return Math.min(this.#parts.timers.next, this.#parts.classic.nextWake);
  }

  /** Joins the network. Without seeds and peers, this is the first peer, and others will join it. */
  start(now: number, beginning: Beginning): void {
    if (beginning.isOverloaded) this.#parts.timing.load.penalize(now);
    this.#parts.startedAt = now;
    this.#parts.directory.start(now);
    this.#router.drain(now);
    this.#parts.checker.start(now);
    this.#parts.watermarks.start(now);
    this.#parts.classic.start(now, beginning.seeds);
    this.#parts.registration.start(now, beginning.seeds);
    this.#parts.overlay.start(now, beginning.peers);
    this.#router.drain(now);
  }

  /** Whether some seeds must still be told after {@link leave}. */
  get isParting(): boolean {
    return this.#parts.registration.all.length > 0;
  }

  /** Says goodbye to all neighbors and seeds. Afterwards, only links to seeds may stay open: see {@link isParting}. */
  leave(now: number): void {
    this.#hasLeft = true;
    this.#parts.publisher.leave(now);
    this.#parts.fanout.leave(now);
    this.#parts.sessions.leave(now);
    this.#router.drain(now);
    this.#linksAt(now).leave();
    this.#parts.state.leave();
    this.#parts.directory.leave(now);
    this.#router.drain(now);
    this.#parts.checker.leave();
    this.#parts.dialability.leave();
    this.#parts.relays.stop();
    this.#parts.reverseDials.leave();
    this.#parts.requestedDials.leave();
    this.#router.drain(now);
    this.#parts.registration.leave(now);
    this.#parts.classic.leave();
    this.#parts.overlay.leave(now);
    this.#router.drain(now);
  }

  /**
   * Publishes messages as one batch. The outcome is a `published` or `publish-failed` event with the request's token.
   * It may be emitted before this returns.
   */
  publish(now: number, request: PublishRequest): void {
    this.#linksAt(now);
    const { maxPayloadBytes } = this.#parts.config;
    const largest = request.contents.reduce((most, { payload }) => Math.max(most, payload.length), 0);
    if (largest > maxPayloadBytes) {
      const message = `a payload of ${largest} bytes; this network takes ${maxPayloadBytes} at most`;
      this.#parts.effects.notify({ type: "publish-failed", token: request.token, code: "too-large", message });
    } else this.#parts.publisher.publish(now, request);
    this.#router.drain(now);
  }

  /** See `Admission.publishPauseMs`. */
  publishPauseMs(now: number): number {
    return this.#parts.timing.admission.publishPauseMs(now);
  }

  /** See {@link Sessions.prepareLink}. */
  prepareLink(now: number, id: PeerId, isUrgent = false): void {
    this.#linksAt(now);
    this.#parts.sessions.prepareLink(now, id, isUrgent);
  }

  /** Sends messages to one peer. The outcome is a `sent` or `send-failed` event with the request's token. */
  send(now: number, request: DirectRequest): void {
    this.#linksAt(now);
    this.#parts.sessions.send(now, request);
    this.#router.drain(now);
  }

  /** Refuses the direct messages whose topic fails this test, or an earlier one. It is no input. */
  admitMessages(admits: (topic: string) => boolean): void {
    this.#parts.sessions.admitMessages(admits);
  }

  /** The open questions. Ending one is no input. */
  get questions(): Pick<PendingRequests, "delete" | "withdraw"> {
    return this.#parts.sessions.context.questions;
  }

  /** Fetches the messages that were published so far. */
  syncBeforeLeaving(now: number): SyncWait {
    this.#linksAt(now);
    return this.#parts.finalSync.begin(now);
  }

  /** What this peer subscribes to, and its last batches. The methods that take the time are inputs, but emit nothing. */
  get fanout(): Pick<DirectFanout, "subscribed" | "unsubscribed" | "tellAll" | "drain"> {
    return this.#parts.fanout;
  }

  /** Who serves what. The methods that take the time are inputs, but emit nothing. */
  get topics(): Topics {
    return this.#parts.topics;
  }

  /** The time limits of the API. Setting one is an input, but emits nothing. */
  get alarms(): Pick<Alarms, "set" | "clear"> {
    return this.#parts.alarms;
  }

  /** The shared maps. Its methods that take the time are inputs, but emit nothing. The next three do. */
  get state(): Omit<ReplicatedMaps, "set" | "restore" | "work"> {
    return this.#parts.state;
  }

  /** See {@link ReplicatedMaps.set}. */
  setEntry(now: number, request: EntryRequest): StoreLimit | undefined {
    const limit = this.#parts.state.set(now, request);
    this.#router.drain(now);
    return limit;
  }

  /** See {@link ReplicatedMaps.restore}. */
  restoreEntries(now: number, entries: Iterable<Entry>, isOlder: boolean): void {
    this.#parts.state.restore(now, entries, isOlder);
    this.#router.drain(now);
  }

  /** The input that `workLater` asks for. */
  work(now: number): void {
    this.#linksAt(now);
    this.#parts.state.work(now);
    this.#router.drain(now);
  }

  /** Whether this peer has received all messages that the network kept when it joined. */
  get isCaughtUp(): boolean {
    return this.#parts.catchUp.isDone;
  }

  /** Whether this peer wants no history, and may still mistake new messages for it. That ends by `caught-up`. */
  get isSkippingHistory(): boolean {
    return this.#parts.gaps.isNew;
  }

  /** Whether this peer has got the directory of the network, or has found no other peer. `joined` tells when. */
  get isDirectoryKnown(): boolean {
    return this.#parts.isDirectoryKnown;
  }

  /** See `Admission.permits`. */
  permits(work: SheddableWork): boolean {
    return this.#parts.timing.admission.permits(work);
  }

  /** Bounds for the round trip to a process without queueing, if it is known. */
  rttTo(now: number, id: PeerId, epoch: number): { readonly minMs: number; readonly maxMs: number } | undefined {
    const { timing, sessions } = this.#parts;
    const probedMs = timing.delays.baseRttMs(id);
    if (probedMs !== undefined) return { minMs: probedMs, maxMs: probedMs };
    const calledMs = sessions.table.find(id, epoch)?.reliable.distance.rttMs(now);
    // The ack of a question may have waited for its answer, and a slow handler must not look like a long path.
    return calledMs === undefined ? undefined : { minMs: Math.max(0, calledMs - questionAckDelayMs), maxMs: calledMs };
  }

  /** Whether messages reach a peer without a handshake. */
  isLinkedTo(id: PeerId): boolean {
    return id === this.#parts.self.contact.id || this.#parts.links.isStandingTo(id);
  }

  /** Whether a message to or from a peer may have to wait behind bulk data, or behind the backlog of the trees. */
  hasBacklogWith(id: PeerId): boolean {
    const { links, timing, neighbors } = this.#parts;
    if (links.now < links.lastProgressWith(id) + transferPauseMs) return true;
    return neighbors.some(({ contact }) => contact.id === id) && timing.delays.hasLongQueues;
  }

  /** Whether any peer still reads bulk data of this one. */
  isUploading(now: number): boolean {
    return now - this.#parts.links.progressAt < transferPauseMs;
  }

  /** Whether bulk data of any peer still arrives. */
  isDownloading(now: number): boolean {
    return now - this.#parts.links.receivingAt < transferPauseMs;
  }

  neighbors(): readonly NeighborState[] {
    return [
      ...this.#parts.overlay.neighbors.map((neighbor) => this.#parts.keepalive.stateOf(neighbor)),
      ...this.#parts.classic.neighbors(),
    ];
  }

  /** All peers in the directory, this one included, and the classic neighbors. */
  peers(): readonly PeerState[] {
    return this.#parts.states.all();
  }

  /** Number of peers that are alive or suspect, this one included. */
  get present(): number {
    return this.#parts.directory.table.present;
  }

  peer(id: PeerId): PeerState | undefined {
    return this.#parts.states.of(id);
  }

  /** Changes this peer's tags, or the secrets that it accepts. The caller checks them. */
  setProfile(now: number, changes: Partial<PeerProfile>): void {
    this.#parts.directory.change(now, changes);
    this.#router.drain(now);
  }

  /**
   * The kept batches, in order of arrival.
   *
   * @param order - `origin`: only batches whose turn has come. Those of one process are sorted by number
   * @param topic - only batches that a subscription to this topic reads. Default: all
   */
  retained(order: "origin" | "any", topic?: string): Batch[] {
    const batches = this.#parts.history.retained(topic);
    if (order === "any") return batches;
    return inReleaseOrder(batches.filter((batch) => this.#parts.sequencer.hasReleased(batch)));
  }

  linkUp(now: number, link: LinkId, remote: Address, dialect: Dialect): void {
    const links = this.#linksAt(now);
    if (dialect === "classic") this.#parts.classic.linkUp(now, link, remote, dialect);
    else links.linkUp(now, link, remote);
    this.#router.drain(now);
  }

  linkEnded(now: number, link: LinkId): void {
    const links = this.#linksAt(now);
    (this.#parts.classic.owns(link) ? this.#parts.classic : links).linkEnded(now, link);
    this.#router.drain(now);
  }

  linkDown(now: number, link: LinkId, reason: DownReason): void {
    const links = this.#linksAt(now);
    (this.#parts.classic.owns(link) ? this.#parts.classic : links).linkDown(now, link, reason);
    this.#router.drain(now);
  }

  receive(now: number, link: LinkId, message: Message | ClassicMessage): void {
    const { classic, links } = this.#parts;
    links.now = now;
    const isNative = links.receive(now, link, message as Message);
    if (!isNative && classic.owns(link)) classic.receive(now, link, message as ClassicMessage);
    this.#router.drain(now);
  }

  fragmentAcked(now: number, link: LinkId, timing?: AckTiming): void {
    this.#linksAt(now).fragmentAcked(now, link, timing);
    this.#router.drain(now);
  }

  receiving(now: number, link: LinkId): void {
    this.#linksAt(now).receiving(now, link);
  }

  congested(now: number, link: LinkId, isCongested: boolean): void {
    this.#linksAt(now).congested(now, link, isCongested);
    this.#router.drain(now);
  }

  /** Every input that may dial or close tells the links its time first. */
  #linksAt(now: number): ConnectionPool {
    this.#parts.timers.beginInput(now);
    this.#parts.links.now = now;
    return this.#parts.links;
  }

  /** Routes the events of the links to the parts. */
  #linkOwner(): LinkOwner {
    const { links, overlay, keepalive, fanout, reverseDials, relays, directory } = this.#parts;
    return {
      linkUp: (now, link, remote) => this.#userOf(link).linkUp(now, link, remote),
      linkDown: (now, link, reason) => this.#userOf(link).linkDown(now, link, reason),
      receive: (now, link, message) => {
        const neighbor = overlay.neighborOn(link);
        if (neighbor !== undefined) this.#fromNeighbor(now, neighbor, message);
        else this.#userOf(link).receive(now, link, message);
      },
      congested: (now, link, isCongested) => this.#congested(now, link, isCongested),
      standingChanged: (now, connection) => {
        const { id } = connection.hello.self;
        if (links.isOpen(connection)) reverseDials.outdate(now, id);
        else if (links.to(id, connection.hello.epoch) === undefined) relays.doubt(now, id);
        fanout.linkChanged(now, connection);
      },
      heard: (now, link) => {
        const neighbor = overlay.neighborOn(link);
        if (neighbor !== undefined) keepalive.heard(now, neighbor);
      },
      progressed: (now, link, direction) => {
        const neighbor = overlay.neighborOn(link);
        if (neighbor === undefined) return;
        keepalive.progressed(now, neighbor);
        if (direction === "out") keepalive.uploaded(now, neighbor);
        this.#parts.repairSender.progressed(now, neighbor);
      },
      receiveStanding: (now, connection, message) => this.#receiveStanding(now, connection, message),
      needsCall: (id) => relaysOf(directory.table.get(id)).length > 0,
      call: (now, id) => reverseDials.want(now, id),
      isWanted: (hello) => fanout.wants(links.now, hello) || relays.has(hello.self.id) || this.#isRelayOf(hello),
      mayPauseBehindNat: ({ self: { id }, epoch }) => {
        const record = directory.table.isPresent(id) ? directory.table.get(id) : undefined;
        return record?.epoch === epoch && relaysOf(record).length > 0 && maxPauseMsOf(record) > 0;
      },
    };
  }

  /** Without its record, this peer leaves the choice of relays to a peer that can't be dialed. */
  #isRelayOf({ self: { id }, capabilities }: Hello): boolean {
    const { directory, self, holdsAll } = this.#parts;
    if (!holdsAll) return (capabilities & undialableBit) !== 0;
    return directory.table.isPresent(id) && relaysOf(directory.table.get(id)).includes(self.contact.address);
  }

  #receiveStanding(now: number, connection: PooledConnection, message: Message): boolean {
    const { fanout, sessions, requestedDials, dialability, reverseDials } = this.#parts;
    const { type } = message;
    if (type === "direct" || type === "receipt") {
      // Older releases send these on a channel.
      if ((connection.hello.capabilities & sessionCapability) === 0) return false;
      sessions.receive(now, connection, connection.hello.self.id, message);
    } else if (type === "straight" || type === "straight-receipt") fanout.receive(now, connection, message);
    else if (type === "timed-receipt") sessions.receiveTimed(now, connection, message);
    else if (type === "interest" || type === "dropped" || type === "spread") fanout.receive(now, connection, message);
    else if (type === "dial-request") requestedDials.test(now, connection, message);
    else if (type === "dial-report") dialability.reported(now, connection, message);
    else if (type === "call") requestedDials.called(now, connection, message);
    else if (type === "call-failed") reverseDials.refused(now, connection, message);
    else return false;
    return true;
  }

  #congested(now: number, link: LinkId, isCongested: boolean): void {
    const neighbor = this.#parts.overlay.neighborOn(link);
    if (neighbor === undefined) return;
    const { keepalive, repairSender, comparison, topics, effects, publisher } = this.#parts;
    neighbor.isCongested = isCongested;
    keepalive.congested(now, neighbor, isCongested);
    if (!isCongested) {
      repairSender.timeout(now);
      comparison.compare(neighbor);
      topics.onCapacity(now);
    }
    effects.notify({ type: "slow", neighbor: keepalive.stateOf(neighbor), isSlow: isCongested });
    if (!isCongested) publisher.onCapacity(now);
  }

  renew(now: number, link: LinkId): boolean {
    const isRenewed = this.#linksAt(now)
      .retire(link)
      .some((carried) => this.#parts.overlay.renew(now, carried));
    this.#router.drain(now);
    return isRenewed;
  }

  resolved(now: number, name: Address, addresses: readonly Address[]): void {
    this.#linksAt(now);
    this.#parts.overlay.resolved(now, name, addresses);
    this.#router.drain(now);
  }

  moved(now: number, address: Address): void {
    if (this.#hasLeft) return;
    const { self, directory, registration, dialability } = this.#parts;
    this.#linksAt(now);
    self.contact.address = address;
    directory.change(now, { address });
    registration.renew(now);
    dialability.moved(now);
    this.#router.drain(now);
  }

  wake(now: number): void {
    const { timers, classic, registration } = this.#parts;
    this.#linksAt(now);
    if (this.#hasLeft) registration.timeout(now);
    else {
      timers.run(now, this.#drain);
      if (classic.nextWake <= now) classic.wake(now);
    }
    this.#router.drain(now);
  }

  /** The part that a link belongs to. The overlay gets all links that no part owns: another peer has just dialed. */
  #userOf(link: LinkId): LinkUser {
    return this.#users.find((user) => user.on(link) !== undefined) ?? this.#parts.overlay;
  }

  /**
   * Takes a batch if its signature is valid and its origin is in the directory. Until then, none of its numbers count
   * as seen. A forged batch ends the link to the neighbor that sent it. If the origin's record has not arrived yet, the
   * batch waits for it.
   */
  #take(now: number, neighbor: Neighbor, message: NativeGossip | Repair): void {
    const { history, classic, own, self, directory, config } = this.#parts;
    const { batch } = message;
    if (!history.has(batch) && !classic.isText(batch)) {
      const verdict = self.signatures.judge(batch);
      if (verdict === "forged") this.#router.drop(now, neighbor, "misbehaved");
      if (verdict !== "believed" || own.isImpersonated(now, batch)) return;
      if (config.directory.directory === "full" && directory.table.get(batch.origin) === undefined) {
        this.#postpone(neighbor, message);
        return;
      }
    }
    this.#parts.plumtree.receive(now, neighbor, message);
  }

  #postpone(neighbor: Neighbor, message: NativeGossip | Repair): void {
    const { origin } = message.batch;
    this.#earlyBytes += weightOf(message.batch);
    if (this.#earlyBytes > earlyMaxBytes) {
      this.#early.clear();
      this.#earlyBytes = 0;
      return;
    }
    const others = this.#early.get(origin);
    if (others === undefined) this.#early.set(origin, [{ neighbor, message }]);
    else others.push({ neighbor, message });
  }

  /** Releases the messages of peers whose records have arrived. */
  #takeEarly(now: number, { records, ended }: News): void {
    const { directory, overlay, plumtree } = this.#parts;
    this.#router.drain(now);
    for (const { id } of [...records, ...ended.map(({ record }) => record)]) {
      const early = this.#early.get(id);
      if (early === undefined || directory.table.get(id) === undefined) continue;
      this.#early.delete(id);
      for (const { neighbor, message } of early) {
        this.#earlyBytes -= weightOf(message.batch);
        if (overlay.neighbors.includes(neighbor)) plumtree.receive(now, neighbor, message);
        // The sequencer must get each batch before the history takes the next one.
        this.#router.drain(now);
      }
    }
  }

  #fromNeighbor(now: number, neighbor: Neighbor, message: Message): void {
    const { link } = neighbor;
    // Most messages of an idle neighbor are of these types.
    if (message.type === "probe" || message.type === "ack") {
      if (message.type === "ack" && message.nonce >= streamNonceMin)
        this.#parts.state.acked(now, neighbor, message.nonce);
      else this.#parts.keepalive.receive(now, neighbor, message);
      return;
    }
    const parts = this.#parts;
    switch (message.type) {
      case "gossip":
      case "repair":
        if (message.type === "repair") parts.counters.repairs++;
        this.#take(now, neighbor, message);
        break;
      case "ihave":
      case "beacons":
      case "graft":
      case "prune":
        parts.plumtree.receive(now, neighbor, message);
        break;
      case "want":
        parts.repairSender.wanted(now, neighbor, parts.fanout.unqueued(neighbor, message));
        break;
      case "inventory":
        if (parts.inventory.told(now, neighbor, message)) {
          parts.catchUp.told(now, message);
          parts.finalSync.told(now, neighbor, message);
          parts.repairSender.told(neighbor, message);
          parts.fanout.told(neighbor, message);
          parts.publisher.told(now, message);
        } else this.#router.drop(now, neighbor, "misbehaved");
        break;
      case "catching-up":
        parts.catchUp.receive(now, neighbor, message);
        break;
      case "watermarks":
        parts.watermarks.receive(now, neighbor, message);
        break;
      case "summary":
      case "sums":
      case "versions":
      case "ask":
        if (!parts.comparison.receive(now, neighbor, message)) this.#router.drop(now, neighbor, "misbehaved");
        break;
      case "news":
        if (!parts.directory.receive(now, neighbor, message)) this.#router.drop(now, neighbor, "misbehaved");
        if (this.#early.size > 0) this.#takeEarly(now, message);
        break;
      case "topics":
        if (!parts.topics.receive(now, neighbor, message)) this.#router.drop(now, neighbor, "misbehaved");
        break;
      case "entries":
      case "copy":
      case "copy-offer":
      case "copy-request":
        parts.state.receive(now, neighbor, message);
        break;
      case "direct":
      case "receipt":
        parts.sessions.receive(now, link, neighbor.contact.id, message);
        break;
      case "probe-request":
        parts.checker.probe(now, message.subject, { indirect: false });
        break;
      default:
        if (!parts.overlay.receive(now, link, message)) this.#router.drop(now, neighbor, "misbehaved");
    }
  }
}

/** Upper limit for the memory that a batch takes, in bytes. Topics are strings. */
function weightOf({ payloadBytes, topics }: Batch): number {
  return payloadBytes + 512 * topics.length + 1_000;
}
