import type { ClassicMessage, MakeClassicSide } from "./classic.ts";
import type { PeerConfig } from "./config.ts";
import type { Core, Dialect, DownReason, LinkId } from "./effects.ts";
import type { DirectFanout } from "./fanout/direct-fanout.ts";
import type { SyncWait } from "./history/final-sync.ts";
import { inReleaseOrder } from "./history/sequencer.ts";
import { Inspection } from "./inspection.ts";
import { transferPauseMs } from "./links/connection.ts";
import type { ConnectionPool } from "./links/connection-pool.ts";
import type { EntryRequest } from "./maps/replica.ts";
import type { ReplicatedMaps } from "./maps/replicated-maps.ts";
import type { StoreLimit } from "./maps/store.ts";
import type { Address } from "./model/address.ts";
import type { Batch, EpochId } from "./model/batch.ts";
import type { Contact, PeerId } from "./model/identity.ts";
import type { Entry, Message } from "./model/message.ts";
import type { PeerProfile, PeerState } from "./model/record.ts";
import type { Beginning, NeighborState, PeerCounters, PeerSelf } from "./peer-events.ts";
import type { PublishRequest } from "./publish/publisher.ts";
import type { Random } from "./random.ts";
import type { PendingRequests } from "./session/pending-requests.ts";
import { type AdmissionTest, type MessageRefusal, requestAckDelayMs } from "./session/reliable-receiver.ts";
import type { DirectRequest } from "./session/sessions.ts";
import type { AckTiming } from "./timing/ack-delay.ts";
import type { SheddableWork } from "./timing/admission.ts";
import type { Alarms } from "./timing/alarms.ts";
import type { Topics } from "./topics/topics.ts";
import { Components, type PeerEffects } from "./wiring/components.ts";
import { EventRouter } from "./wiring/event-router.ts";
import { FrameDispatcher } from "./wiring/frame-dispatcher.ts";
import { prepareGoodbye } from "./wiring/goodbye.ts";

/**
 * The entry point for all inputs of a peer. It reads no clock and opens no socket: see {@link Core}.
 *
 * Each input goes to a component, and ends by draining the events that it caused. `wiring/` constructs the components,
 * dispatches frames to them and routes their events.
 *
 * A peer runs from {@link start} to {@link leave}. After that, its only timer is the one for unregistering from seeds.
 */
export class PeerCore implements Core<Message | ClassicMessage> {
  /** Views for dashboards and tests. */
  readonly inspection: Inspection;
  readonly #components: Components;
  readonly #router: EventRouter;
  readonly #drain = (now: number): void => this.#router.drain(now);
  #hasLeft = false;

  /** @param makeClassic - creates the component that speaks the classic dialect */
  constructor(self: PeerSelf, config: PeerConfig, makeClassic: MakeClassicSide, random: Random, effects: PeerEffects) {
    this.#components = new Components(self, config, makeClassic, random, effects);
    this.inspection = new Inspection(this.#components);
    this.#router = new EventRouter(this.#components);
    this.#components.links.setOwner(new FrameDispatcher(this.#components, this.#router).linkOwner());
  }

  get self(): PeerSelf {
    return this.#components.self;
  }

  /** Whether the member list shows this peer as alive or suspect. */
  isMember(id: PeerId): boolean {
    return this.#components.directory.table.isPresent(id);
  }

  /** A snapshot of the counters since this peer started. */
  get counters(): PeerCounters {
    const { counters, links, healthChecker, fanout } = this.#components;
    const all = { ...counters, dials: links.dialCount, checks: healthChecker.checkCount };
    const crossZoneBytes = fanout.crossZone.bytes;
    return crossZoneBytes === undefined ? all : { ...all, crossZoneBytes };
  }

  /** Whether this peer has no neighbor, and only seeds are left to ask. */
  get isAlone(): boolean {
    return this.#components.overlay.isAlone;
  }

  /** When to call {@link wake} next. */
  get nextWake(): number {
    if (this.#hasLeft) return this.#components.registration.nextWake;
    return Math.min(this.#components.timers.next, this.#components.classic.nextWake);
  }

  /** Joins the network. Without seeds and peers, this is the first peer, and others will join it. */
  start(now: number, beginning: Beginning): void {
    this.#beginInput(now);
    if (beginning.isOverloaded) this.#components.timing.load.penalize(now);
    this.#components.joinStatus.start(now);
    this.#components.directory.start(now);
    this.#router.drain(now);
    this.#components.healthChecker.start(now);
    this.#components.watermarks.start(now);
    this.#components.classic.start(now, beginning.seeds);
    this.#components.registration.start(now, beginning.seeds);
    if (beginning.contacts !== undefined) this.#components.overlay.meet(now, beginning.contacts);
    this.#components.overlay.start(now, beginning.peers, beginning.awaitsDiscovery, beginning.joinTimeoutMs);
    this.#router.drain(now);
  }

  /** See {@link Overlay.onDiscovered}. */
  discovered(now: number, addresses: readonly Address[] | undefined): void {
    this.#beginInput(now);
    this.#components.overlay.onDiscovered(now, addresses);
    this.#router.drain(now);
  }

  /** Makes a neighbor of a peer that is known to be running, but may be across a partition. */
  connect(now: number, contact: Contact): void {
    this.#beginInput(now);
    this.#components.overlay.forceNeighbor(now, contact);
    this.#router.drain(now);
  }

  /** Checks a peer at once, because there is first-hand evidence from outside the network that it has ended. */
  check(now: number, id: PeerId): void {
    this.#beginInput(now);
    this.#components.healthChecker.check(now, id);
    this.#router.drain(now);
  }

  /** What runs at an address: a member, or one of this peer's seeds. If that is unknown, it is found out for a later call. */
  peerAt(now: number, address: Address): PeerId | "seed" | undefined {
    if (this.#components.registration.has(address)) return "seed";
    this.#beginInput(now);
    const id = this.#components.overlay.memberAt(now, address);
    this.#router.drain(now);
    return id;
  }

  /** Whether some seeds must still be notified after {@link leave}. */
  get isParting(): boolean {
    return this.#components.registration.all.length > 0;
  }

  /** Says goodbye to all neighbors and seeds. Afterwards, only links to seeds may stay open: see {@link isParting}. */
  leave(now: number): void {
    const links = this.#beginInput(now);
    this.#hasLeft = true;
    this.#components.publisher.leave(now);
    this.#components.fanout.leave(now);
    this.#components.sessions.leave(now);
    this.#router.drain(now);
    links.leave(prepareGoodbye(now, this.#components));
    this.#components.maps.leave();
    this.#components.directory.leave(now);
    this.#router.drain(now);
    this.#components.healthChecker.leave();
    this.#components.dialability.leave();
    this.#components.relays.stop();
    this.#components.reverseDials.leave();
    this.#components.requestedDials.leave();
    this.#router.drain(now);
    this.#components.registration.leave(now);
    this.#components.classic.leave();
    this.#components.overlay.leave(now, this.#components.directory.own);
    this.#router.drain(now);
  }

  /**
   * Publishes messages as one batch. The outcome is a `published` or `publish-failed` event with the request's token.
   * It may be emitted before this returns.
   */
  publish(now: number, request: PublishRequest): void {
    this.#beginInput(now);
    const { maxPayloadBytes } = this.#components.config;
    const largest = request.contents.reduce((most, { payload }) => Math.max(most, payload.length), 0);
    if (largest > maxPayloadBytes) {
      const message = `a payload of ${largest} bytes; this network takes ${maxPayloadBytes} at most`;
      this.#components.effects.notify({ type: "publish-failed", token: request.token, code: "too-large", message });
    } else this.#components.publisher.publish(now, request);
    this.#router.drain(now);
  }

  /** See `WorkAdmission.publishPauseMs`. */
  publishPauseMs(now: number): number {
    return this.#components.timing.admission.publishPauseMs(now);
  }

  /** See {@link Sessions.prepareLink}. */
  prepareLink(now: number, id: PeerId, isUrgent = false): void {
    this.#beginInput(now);
    this.#components.sessions.prepareLink(now, id, isUrgent);
  }

  /** Sends messages to one peer. The outcome is a `sent` or `send-failed` event with the request's token. */
  send(now: number, request: DirectRequest): void {
    this.#beginInput(now);
    this.#components.sessions.send(now, request);
    this.#router.drain(now);
  }

  /** See {@link Sessions.admitMessages}. Does not change `nextWake`. */
  admitMessages(admits: AdmissionTest, refusal: MessageRefusal): void {
    this.#components.sessions.admitMessages(admits, refusal);
  }

  /** The requests that await a reply. Ending one emits no events. */
  get questions(): Pick<PendingRequests, "delete" | "withdraw"> {
    return this.#components.sessions.context.questions;
  }

  /** Fetches the messages that were published so far. */
  syncBeforeLeaving(now: number): SyncWait {
    this.#beginInput(now);
    return this.#components.finalSync.begin(now);
  }

  /**
   * Gives this peer's recent messages to a peer that stays. It must already refuse direct messages.
   *
   * @returns a function that tells whether this peer may leave
   */
  handOver(now: number): () => boolean {
    const { handover, healthChecker } = this.#components;
    this.#beginInput(now);
    // Among closing peers, the news of a departure may never arrive, so a refused dial is no sign of a crash.
    healthChecker.leave();
    handover.begin(now);
    this.#router.drain(now);
    return () => handover.isDone;
  }

  /**
   * Direct fan-out, to change subscriptions and drain batches. Methods with `now` may set timers, but emit no events.
   */
  get fanout(): Pick<
    DirectFanout,
    "subscribed" | "unsubscribed" | "propagateInterest" | "drain" | "depositUnconfirmed"
  > {
    return this.#components.fanout;
  }

  /** The topic table. Methods that take `now` may change `nextWake`, but emit no events. */
  get topics(): Topics {
    return this.#components.topics;
  }

  /** The timeouts of the API. Setting one may change `nextWake`, but emits no events. */
  get alarms(): Pick<Alarms, "set" | "clear"> {
    return this.#components.alarms;
  }

  /** The shared maps. Methods that emit events are left out here, and wrapped below. */
  get maps(): Omit<ReplicatedMaps, "set" | "restore" | "work"> {
    return this.#components.maps;
  }

  /** See {@link ReplicatedMaps.set}. */
  setEntry(now: number, request: EntryRequest): StoreLimit | undefined {
    this.#beginInput(now);
    const limit = this.#components.maps.set(now, request);
    this.#router.drain(now);
    return limit;
  }

  /** See {@link ReplicatedMaps.restore}. */
  restoreEntries(now: number, entries: Iterable<Entry>, isOlder: boolean): void {
    this.#beginInput(now);
    this.#components.maps.restore(now, entries, isOlder);
    this.#router.drain(now);
  }

  /** Runs one time slice of the shared maps' background jobs. The driver calls this after `workLater`. */
  work(now: number): void {
    this.#beginInput(now);
    this.#components.maps.work(now);
    this.#router.drain(now);
  }

  /** Whether this peer has received all messages that the network retained when it joined. */
  get isCaughtUp(): boolean {
    return this.#components.catchUp.isDone;
  }

  /**
   * True while a peer with `history: "none"` has yet to learn which messages predate its join. It becomes false no
   * later than the `caught-up` event.
   */
  get isSkippingHistory(): boolean {
    return this.#components.gaps.isSkippingBacklog;
  }

  /**
   * Whether this peer has received the member list, or has found no other peer. The `joined` event marks that moment.
   */
  get isDirectoryKnown(): boolean {
    return this.#components.isDirectoryKnown;
  }

  /** Whether the current load allows this kind of work. See `WorkAdmission.permits`. */
  permits(work: SheddableWork): boolean {
    return this.#components.timing.admission.permits(work);
  }

  /** Bounds for the round trip to a process without queueing, if it is known. */
  rttTo(now: number, id: PeerId, epoch: number): { readonly minMs: number; readonly maxMs: number } | undefined {
    const { timing, sessions } = this.#components;
    const probedMs = timing.delays.baseRttMs(id);
    if (probedMs !== undefined) return { minMs: probedMs, maxMs: probedMs };
    const calledMs = sessions.table.find(id, epoch)?.reliableOut.minRtt.rttMs(now);
    // The ack of a request may have waited for its reply, and a slow handler must not look like a long path.
    return calledMs === undefined ? undefined : { minMs: Math.max(0, calledMs - requestAckDelayMs), maxMs: calledMs };
  }

  /** Whether messages reach a peer without a handshake. */
  isLinkedTo(id: PeerId): boolean {
    return id === this.#components.self.contact.id || this.#components.links.isPooledTo(id);
  }

  /** Whether a message to or from a peer may have to wait behind bulk data, or behind the backlog of the trees. */
  hasBacklogWith(id: PeerId): boolean {
    const { links, timing, neighbors } = this.#components;
    if (timing.clock.now < links.lastProgressWith(id) + transferPauseMs) return true;
    return neighbors.some(({ contact }) => contact.id === id) && timing.delays.hasLongQueues;
  }

  /** Whether a bulk transfer from this peer to any other has recently made progress. */
  isUploading(now: number): boolean {
    return now - this.#components.links.progressAt < transferPauseMs;
  }

  /** Whether bulk data of any peer still arrives. */
  isDownloading(now: number): boolean {
    return now - this.#components.links.receivingAt < transferPauseMs;
  }

  neighbors(): readonly NeighborState[] {
    return [
      ...this.#components.overlay.neighbors.map((neighbor) => this.#components.keepalive.stateOf(neighbor)),
      ...this.#components.classic.neighbors(),
    ];
  }

  /** All peers in the member list, this one included, and the classic neighbors. */
  peers(): readonly PeerState[] {
    return this.#components.peerStates.all();
  }

  /** Number of peers that are alive or suspect, this one included. */
  get present(): number {
    return this.#components.directory.table.present;
  }

  peer(id: PeerId): PeerState | undefined {
    return this.#components.peerStates.of(id);
  }

  /** Changes this peer's tags, or the secrets that it accepts. The caller checks them. */
  setProfile(now: number, changes: Partial<PeerProfile>): void {
    this.#beginInput(now);
    this.#components.directory.change(now, changes);
    this.#router.drain(now);
  }

  /** Declares how long this process may stall, for a peer that has started without a pause. */
  declarePause(now: number, maxPauseMs: number): void {
    this.#beginInput(now);
    this.#components.directory.declarePause(now, maxPauseMs);
    this.#router.drain(now);
  }

  /**
   * The retained batches, in order of arrival.
   *
   * @param order - `origin`: only batches that the sequencer has released. Those of one process are sorted by number
   * @param topic - only batches that a subscription to this topic reads. Default: all
   */
  retained(order: "origin" | "any", topic?: string): Batch[] {
    const batches = this.#components.history.retained(topic);
    if (order === "any") return batches;
    return inReleaseOrder(batches.filter((batch) => this.#components.sequencer.hasReleased(batch)));
  }

  /** The number up to which all messages of an epoch were released to ordered readers, or given up. */
  releasedUpTo(epoch: EpochId): number {
    return this.#components.sequencer.releasedUpTo(epoch);
  }

  linkUp(now: number, link: LinkId, remote: Address, dialect: Dialect, outerIp?: string): void {
    const links = this.#beginInput(now);
    if (dialect === "classic") this.#components.classic.linkUp(now, link, remote, dialect, outerIp);
    else links.linkUp(now, link, remote);
    this.#router.drain(now);
  }

  linkEnded(now: number, link: LinkId): void {
    const links = this.#beginInput(now);
    (this.#components.classic.owns(link) ? this.#components.classic : links).linkEnded(now, link);
    this.#router.drain(now);
  }

  linkDown(now: number, link: LinkId, reason: DownReason): void {
    const links = this.#beginInput(now);
    (this.#components.classic.owns(link) ? this.#components.classic : links).linkDown(now, link, reason);
    this.#router.drain(now);
  }

  receive(now: number, link: LinkId, message: Message | ClassicMessage): void {
    const { classic, links, timing } = this.#components;
    timing.clock.beginInput(now);
    const isNative = links.receive(now, link, message as Message);
    if (!isNative && classic.owns(link)) classic.receive(now, link, message as ClassicMessage);
    this.#router.drain(now);
  }

  fragmentAcked(now: number, link: LinkId, timing: AckTiming): void {
    this.#beginInput(now).fragmentAcked(now, link, timing);
    this.#router.drain(now);
  }

  receiving(now: number, link: LinkId): void {
    this.#beginInput(now).receiving(now, link);
  }

  congested(now: number, link: LinkId, isCongested: boolean): void {
    this.#beginInput(now).congested(now, link, isCongested);
    this.#router.drain(now);
  }

  /** Dialing, closing and setting a timer take no current time, so every input records its time first. */
  #beginInput(now: number): ConnectionPool {
    this.#components.timing.clock.beginInput(now);
    return this.#components.links;
  }

  renew(now: number, link: LinkId): boolean {
    const isRenewed = this.#beginInput(now)
      .retire(link)
      .some((carried) => this.#components.overlay.renew(now, carried));
    this.#router.drain(now);
    return isRenewed;
  }

  resolved(now: number, name: Address, addresses: readonly Address[]): void {
    this.#beginInput(now);
    this.#components.overlay.onResolved(now, name, addresses);
    this.#router.drain(now);
  }

  moved(now: number, address: Address): void {
    if (this.#hasLeft) return;
    const { self, directory, registration, dialability } = this.#components;
    this.#beginInput(now);
    self.contact.address = address;
    directory.change(now, { address });
    this.#components.duplicateAddresses.onRecord(now, directory.own);
    registration.renew(now);
    dialability.onAddressChanged(now);
    this.#router.drain(now);
  }

  wake(now: number): void {
    const { timers, classic, registration } = this.#components;
    this.#beginInput(now);
    if (this.#hasLeft) registration.timeout(now);
    else {
      timers.run(now, this.#drain);
      if (classic.nextWake <= now) classic.wake(now);
      this.#components.duplicateAddresses.inspect(now);
    }
    this.#router.drain(now);
  }
}
