/**
 * The parts of a peer, and how they work together. Each part is in a file of its own, and emits events. One switch
 * passes each event to the other parts that need it. Inputs come in at `peer.ts`.
 */
import type { Address } from "./address.js";
import type { Batch } from "./batch.js";
import { Broadcast, type BroadcastEvent } from "./broadcast/broadcast.js";
import { OwnEpoch, Publisher, type PublisherEvent } from "./broadcast/publisher.js";
import type { ClassicMessage, ClassicSide, ClassicSideClass, ClassicSideEvent } from "./classic.js";
import type { PeerConfig } from "./config.js";
import { type DirectEvent, DirectMessages } from "./direct/direct.js";
import { Directory, type DirectoryEvent } from "./directory/directory.js";
import { FirstCopy } from "./directory/first-copy.js";
import { isObserver } from "./directory/observer.js";
import { PeerStates } from "./directory/peer-states.js";
import type { Effects } from "./effects.js";
import { Checker, type CheckerEvent } from "./failure/checker.js";
import { FlapDamping, type FlapDampingEvent } from "./failure/flap-damping.js";
import { Suspicion, type SuspicionEvent, saysUnresponsive } from "./failure/suspicion.js";
import { CatchUp, type CatchUpEvent } from "./history/catch-up.js";
import { Fetch } from "./history/fetch.js";
import { Gaps } from "./history/gaps.js";
import { History } from "./history/history.js";
import { Inventory, type InventoryEvent } from "./history/inventory.js";
import { Sequencer } from "./history/sequencer.js";
import { Serve, type ServeEvent } from "./history/serve.js";
import { Watermarks } from "./history/watermarks.js";
import type { Contact, Neighbor, PeerId } from "./identity.js";
import { helloOf } from "./links/handshake.js";
import { Keepalive, type KeepaliveEvent } from "./links/keepalive.js";
import { StandingLinks } from "./links/standing-links.js";
import { LocalHealth } from "./local-health.js";
import { type Loss, Overlay, type OverlayEvent } from "./membership/overlay.js";
import { failures, Registration, type RegistrationEvent } from "./membership/registration.js";
import { type Message, peerCapabilities } from "./message.js";
import { Pace, Stillness } from "./pace.js";
import type { PartIo } from "./part.js";
import type { PeerEvent, PeerSelf } from "./peer-events.js";
import type { Random } from "./random.js";
import type { PeerState } from "./record.js";
import { noSignatures, type Signatures } from "./signatures.js";
import { SharedState, type StateEvent } from "./state/state.js";
import { type StraightEvent, StraightWay } from "./straight/straight.js";
import { Comparison, type ComparisonEvent } from "./sync/comparison.js";
import { Timers } from "./timers.js";

/** The outside world of a peer. */
export interface PeerEffects extends Effects<Message | ClassicMessage, PeerEvent> {
  /**
   * Called for each new batch, in order of arrival. Own batches are included.
   *
   * @param round - hops from its origin to this peer
   * @param arrivedAt - when it entered the network, by this peer's clock. Never earlier than it did
   */
  arrived(batch: Batch, round: number, arrivedAt: number): void;
  /** Called for the same batch when all earlier messages of its origin were delivered or given up. */
  ordered(batch: Batch, arrivedAt: number): void;
  /** Called for each batch that no peer keeps, in the order of its origin. Own batches are included. */
  unretained?(batch: Batch, arrivedAt: number): void;
  /** Reads the machine's clock, which may be set back. Default: the time of the input. */
  readonly clockMs?: () => number;
  /** Asks for the input `state.work` in a later turn of the event loop. Default: the core sets a timer for it. */
  readonly workLater?: () => void;
}

type PartEvent =
  | KeepaliveEvent
  | RegistrationEvent
  | OverlayEvent
  | BroadcastEvent
  | PublisherEvent
  | ClassicSideEvent
  | CheckerEvent
  | SuspicionEvent
  | FlapDampingEvent
  | DirectoryEvent
  | ComparisonEvent
  | DirectEvent
  | StateEvent
  | InventoryEvent
  | CatchUpEvent
  | StraightEvent
  | ServeEvent;

/** The parts of one peer. */
export class PeerParts {
  readonly overlay: Overlay;
  readonly links: StandingLinks;
  readonly straight: StraightWay;
  readonly keepalive: Keepalive;
  readonly timers = new Timers();
  readonly broadcast: Broadcast;
  readonly comparison: Comparison;
  readonly inventory: Inventory;
  readonly catchUp: CatchUp;
  readonly watermarks: Watermarks;
  readonly serve: Serve;
  readonly gaps: Gaps;
  readonly directory: Directory;
  readonly direct: DirectMessages;
  readonly state: SharedState;
  readonly suspicion: Suspicion;
  readonly checker: Checker;
  readonly flapDamping: FlapDamping;
  readonly own: OwnEpoch;
  readonly effects: PeerEffects;
  readonly history: History;
  readonly sequencer: Sequencer;
  readonly classic: ClassicSide;
  readonly registration: Registration;
  readonly publisher: Publisher;
  readonly self: PeerSelf;
  readonly signatures: Signatures;
  readonly config: PeerConfig;
  readonly counters = { delivered: 0, published: 0, duplicates: 0, gaps: 0 };
  readonly states = new PeerStates(this);
  /** Undefined once the directory is known. */
  #firstCopy: FirstCopy | undefined;
  /** Round-trip times to the neighbors. `#promptPace` leaves out answers that came late. */
  readonly #pace = new Pace();
  readonly #promptPace = new Pace();
  readonly #stillness = new Stillness();
  #addressFailure = "";
  #unlinkReason: Extract<PeerEvent, { type: "unlink" }>["reason"] = "gone";

  constructor(self: PeerSelf, config: PeerConfig, Classic: ClassicSideClass, random: Random, effects: PeerEffects) {
    this.self = self;
    this.signatures = self.signatures ?? noSignatures;
    this.config = config;
    this.effects = effects;
    const links = new StandingLinks({ ...self, capabilities: peerCapabilities }, effects, this.timers);
    this.links = links;
    this.history = new History(
      config.history,
      this.timers,
      (now, gap) => this.gaps.tell(now, gap),
      (now, retained, isLast) => this.watermarks.dropped(now, retained, isLast),
    );
    this.own = new OwnEpoch(self, this.signatures, this.history);
    this.sequencer = new Sequencer(
      config.history,
      this.history,
      {
        ordered: (batch, arrivedAt) => effects.ordered(batch, arrivedAt),
        giveUp: (now, publisher, hole) => this.gaps.giveUp(now, publisher, hole),
      },
      this.timers,
    );
    const health = new LocalHealth();
    const io: PartIo<PartEvent> = {
      timers: this.timers,
      random,
      dial: (address, id) => links.dial(address, id),
      send: (link, message) => links.send(link, message),
      close: (link) => links.close(link),
      emit: (now, event) => this.#on(now, event),
    };
    this.keepalive = new Keepalive(config.links, health, io);
    const { history } = this;
    const neighbors = () => this.overlay.neighbors;
    const fetch = new Fetch(history, this.#pace, this.timers, (id, knownSince) =>
      this.straight.isComing(links.now, id, knownSince),
    );
    this.broadcast = new Broadcast(self.contact.id, config.broadcast, history, fetch, this.#pace, io);
    this.serve = new Serve(history, io, this.signatures);
    this.gaps = new Gaps(config.reconcile, history, fetch, neighbors, io);
    const isCaughtUp = () => this.catchUp.isDone;
    this.inventory = new Inventory(config.reconcile, history, fetch, this.gaps, io, isCaughtUp);
    const { gaps, inventory, sequencer } = this;
    const isSearching = () => Number.isFinite(this.overlay.searchingSince) || !this.registration.isSettled;
    const past = { history, fetch, gaps, inventory, sequencer, neighbors, isSearching, isCaughtUp };
    this.catchUp = new CatchUp(
      config.reconcile,
      { ...past, collectHeld: (now, end) => this.straight.collectHeld(now, end) },
      io,
    );
    this.watermarks = new Watermarks(self, config, past, io);
    const { contact, epoch, network, tags = {}, secrets = [] } = self;
    const { signatures } = this;
    const stillness = this.#stillness;
    this.directory = new Directory(
      { contact, epoch, tags, secrets, signatures, retainedMaxAgeMs: config.history.retainedMaxAgeMs },
      config.directory,
      stillness,
      neighbors,
      io,
    );
    if (this.#holdsAll) this.#firstCopy = new FirstCopy(io);
    const members = this.directory.table;
    this.state = new SharedState(
      self,
      {
        members,
        signatures,
        peer: (id) => this.peer(id),
        clockMs: effects.clockMs ?? ((now) => now),
        workLater: effects.workLater,
        isSearching,
        hasOthers: () =>
          [...members.records()].some((one) => one.id !== contact.id && members.isPresent(one.id) && !isObserver(one)),
      },
      io,
    );
    const sets = { directory: this.directory, messages: this.inventory, entries: this.state };
    this.comparison = new Comparison(config.reconcile.reconcileIntervalMs, sets, io);
    this.suspicion = new Suspicion(
      { id: contact.id, signatures },
      config.directory,
      members,
      health,
      this.#promptPace,
      io,
    );
    const sources = { members, suspicion: this.suspicion, keepalive: this.keepalive, health, stillness, neighbors };
    this.checker = new Checker(config.directory, helloOf({ contact, epoch, network }), sources, io);
    this.direct = new DirectMessages(
      self,
      { members, signatures, neighbors, maxPayloadBytes: config.maxPayloadBytes },
      io,
    );
    this.flapDamping = new FlapDamping(config.directory, this.keepalive, io);
    this.straight = new StraightWay(
      self,
      config,
      {
        links,
        members,
        neighbors,
        isSuspect: (id) => members.statusOf(id) === "suspect",
        isDirectoryKnown: () => this.isDirectoryKnown,
        sendDirect: (now, request) => this.direct.send(now, request),
      },
      io,
    );
    const { own, broadcast, straight, keepalive } = this;
    const isAlone = () => this.overlay.isAlone;
    this.publisher = new Publisher(config.publish, { own, broadcast, straight, keepalive, isAlone }, io);
    this.registration = new Registration(self, io);
    this.overlay = new Overlay(
      self,
      config.overlay,
      {
        answerTo: (now, message) => this.states.answer(now, message),
        isWaitingForSeeds: () => !this.registration.isSettled,
        usesOf: (now, neighbor) => this.broadcast.usesOf(now, neighbor),
        known: () => this.#known(),
        knowsAll: this.#holdsAll,
      },
      io,
    );
    this.classic = new Classic(self.contact.address, {
      effects,
      random,
      hearsayPeers: () =>
        [...this.overlay.neighbors.map(({ contact }) => contact), ...this.overlay.passive].map(addressOf),
      members: () => [...this.#known()].map(addressOf),
      emit: (now, event) => this.#on(now, event),
    });
  }

  /** Passes each event to the parts that need it. Parts meet nowhere else. */
  #on(now: number, event: PartEvent): void {
    switch (event.type) {
      // The most frequent event comes first.
      case "delivered":
        this.#arrived(now, event.batch, event.round, event.arrivedAt);
        break;
      case "first-hand":
        this.broadcast.takeFirstHand(now, event.batch, event.ageMs);
        if (!event.isForAll) this.broadcast.announce(now, event.batch);
        break;
      case "reader-confirmed":
        this.publisher.confirmed(now, event.batch, event.readers);
        break;
      case "readers-have-room":
        this.publisher.roomMade(now);
        break;
      case "unretained":
        this.counters[this.own.has(event.batch) ? "published" : "delivered"] += event.batch.count;
        this.effects.unretained?.(event.batch, event.arrivedAt);
        break;
      case "incomplete":
        this.broadcast.announce(now, event);
        break;
      case "taken":
        this.publisher.taken(now, event.neighbor, event.mark);
        break;
      case "acked":
        this.#acked(now, event);
        break;
      case "doubted":
        this.flapDamping.silent(now, event.neighbor);
        this.checker.check(now, event.neighbor.contact.id);
        break;
      case "silent":
      case "slow":
      case "unresponsive":
        this.drop(now, event.neighbor, event.type);
        break;
      case "duplicate":
        this.counters.duplicates++;
        break;
      case "published": {
        const { token, batch, neighbors } = event;
        this.effects.notify({ type: "published", token, batch, neighbors });
        break;
      }
      case "publish-failed": {
        const message = event.code === "alone" ? event.message + this.#whyAlone : event.message;
        this.effects.notify({ ...event, message });
        break;
      }
      case "was-away":
        this.suspicion.wasAway(now);
        this.straight.wasAway(now);
        this.directory.wasAway(now, event.forMs);
        this.publisher.wasAway(now, event.forMs);
        break;
      case "neighbor-up":
        this.#neighborUp(now, event.neighbor);
        break;
      case "neighbor-down":
        this.#neighborDown(now, event.neighbor, event.how);
        break;
      case "address-failed":
        this.#addressFailure = `; ${event.address} ${failures[event.reason]}`;
        break;
      case "dial-failed":
        this.checker.dialFailed(now, event.contact, event.reason);
        break;
      case "lonely":
        this.registration.askAll(now);
        this.overlay.meet(now, this.directory.some(contactsInNeed));
        break;
      case "seed-found":
        if (this.registration.add(now, event.address)) this.effects.notify(event);
        break;
      case "turned-away": {
        const [remote, message] = [event.address, `unexpected message: ${event.said}`];
        this.effects.notify({ type: "turned-away", remote, reason: "misbehaved", message });
        break;
      }
      case "accused": {
        const { record, accusation, accusations, from } = event;
        this.directory.accused(now, record, accusation, accusations, from);
        break;
      }
      case "unclear":
        this.checker.check(now, event.record.id);
        break;
      case "cleared":
        this.directory.cleared(now, event.record);
        break;
      case "died":
        this.#died(now, event);
        break;
      case "returned":
        this.flapDamping.returned(now, event.neighbor, event.record, event.wasUnresponsive);
        break;
      case "believed":
        this.directory.believed(now, event.neighbor, event.record);
        // From now on, what it says about others counts too.
        this.comparison.compare(event.neighbor);
        break;
      case "heard-accusation":
        this.suspicion.weigh(now, event.accusation, event.from);
        break;
      case "renewed":
        this.watermarks.absence.heardOf(event.record.id, event.record.epoch);
        this.suspicion.renewed(now, event.record, event.hasRestarted);
        if (event.hasRestarted) this.straight.moved(now);
        this.state.moved(now, event.record.id);
        this.direct.resume(now, event.record);
        break;
      case "changed":
        this.#stir(now);
        this.overlay.stir(now);
        this.straight.moved(now);
        this.state.moved(now, event.record.id);
        if (event.change === "dead") this.direct.ended(now, event.record, "dead");
        else if (event.change === "leave") this.direct.ended(now, event.record, "left");
        if (event.record.id !== this.self.contact.id) {
          this.effects.notify({ type: event.change, peer: this.states.stateOf(event.record) });
        }
        break;
      case "differs":
        if (event.set === "directory") this.#stir(now);
        break;
      case "gap":
        this.counters.gaps += event.gap.count;
        this.effects.notify({ type: "gap", ...event.gap });
        break;
      case "skipped":
        this.sequencer.skipped(event.origin, event.epoch);
        break;
      case "served":
        this.publisher.served(now, event.neighbor, event.batch);
        break;
      case "state-known":
        // Files may have brought entries that the neighbors lack.
        if (this.state.size > 0)
          for (const neighbor of this.overlay.neighbors) this.comparison.compare(neighbor, ["entries"]);
        this.effects.notify(event);
        break;
      case "caught-up":
      case "entry":
      case "answered":
      case "unanswered":
        this.effects.notify(event);
        break;
      case "direct":
        if (event.message.about === 0) this.effects.notify(event);
        else this.straight.takeDetour(now, event.message);
        break;
      case "sent":
      case "send-failed":
        if (!this.straight.detourEnded(now, event.token, event.type === "sent")) this.effects.notify(event);
        break;
      case "forged-entry":
        this.drop(now, event.neighbor, "misbehaved");
        break;
      case "corresponds":
        this.direct.accept(now, event.link, event.contact, event.message);
        break;
      case "unconfirmed":
        this.keepalive.probeNow(now, event.neighbor);
        break;
      case "distrusted":
        this.suspicion.clear();
        this.straight.moved(now);
        break;
      case "compared": {
        const { record, theirs } = event;
        this.directory.compared(now, record, theirs, this.comparison.isOfNeighbor(theirs, this.directory.changedAt));
        break;
      }
      case "separated":
        this.overlay.call(now, event.contact);
        break;
      case "registered": {
        const { seed, contacts, classic } = event;
        this.effects.notify({ type: "registered", seed, contacts: contacts.length });
        this.overlay.meet(now, contacts);
        this.directory.met(now, contacts);
        // A seed that was slow before may have been taken for a classic one.
        this.classic.becameNative(now, seed);
        this.classic.know(now, classic);
        this.overlay.checkAlone(now);
        break;
      }
      case "seed-failed":
        this.effects.notify(event);
        this.overlay.checkAlone(now);
        break;
      case "classic-seed":
        this.classic.registerWith(now, event.seed);
        break;
      case "peer-found":
        // A user has named this peer as a seed, in order to join through it.
        this.overlay.meet(now, [event.contact]);
        break;
      case "mismatched":
        this.#addressFailure = `; ${event.address} belongs to the network ${JSON.stringify(event.theirs)}`;
        this.effects.notify({ ...event, ours: this.self.network });
        break;
      case "alone":
        this.effects.notify({ ...event, message: `there is no other peer${this.#whyAlone}` });
        this.publisher.alone(now);
        this.state.alone(now);
        this.catchUp.alone(now);
        if (this.#firstCopy !== undefined) this.#joined(true);
        break;
      case "joined":
        if (!this.#holdsAll) this.#joined(event.alone);
        break;
      case "classic-message":
        this.#crossed(now, event.batch);
        break;
      case "may-be-native":
        // Not needed if a seed answers, because it knows more peers.
        if (this.registration.answering === 0) this.overlay.meet(now, [event.address]);
        break;
    }
  }

  /** Whether this peer has got the directory of the network, or has found no other peer. */
  get isDirectoryKnown(): boolean {
    return this.#firstCopy === undefined;
  }

  /** Ends the join if the directory is here. Any input may end the last dial that it waits for. */
  checkJoined(): void {
    if (this.#firstCopy?.isWhole(this.overlay.searchingSince)) this.#joined(false);
  }

  #joined(isAlone: boolean): void {
    this.#firstCopy = undefined;
    this.effects.notify({ type: "joined", alone: isAlone && !this.classic.knowsPeers });
  }

  /** The directory has changed, or differs from that of another peer. */
  #stir(now: number): void {
    this.comparison.stir(now);
    if (this.#stillness.stir(now)) this.checker.stirred(now);
  }

  #died(now: number, { record, accusations }: Extract<PartEvent, { type: "died" }>): void {
    const { id } = record;
    this.directory.died(now, record, accusations);
    this.flapDamping.died(now, id, accusations.some(saysUnresponsive));
    // Only peers that noticed the death themselves report it to the seeds.
    if (accusations.some(({ accuser }) => accuser === this.self.contact.id)) {
      this.classic.reportDeath(now, record.address);
    }
    const neighbor = this.overlay.neighbors.find(({ contact }) => contact.id === id);
    if (neighbor !== undefined && this.keepalive.isUnresponsive(now, neighbor))
      this.suspicion.accuse(now, record, "unresponsive");
  }

  /** What the last seed or given address did, to follow an error message. Empty if none failed. */
  get #whyAlone(): string {
    return this.registration.failure || this.#addressFailure;
  }

  /** From now on, links end because this peer leaves. */
  leaving(): void {
    this.#unlinkReason = "left";
  }

  peer(id: PeerId): PeerState | undefined {
    const record = this.directory.table.get(id);
    return record === undefined ? undefined : this.states.stateOf(record);
  }

  #arrived(now: number, batch: Batch, round: number, arrivedAt: number): void {
    if (this.own.has(batch)) this.counters.published += batch.count;
    else this.counters.delivered += batch.count;
    this.classic.spread(now, batch, now - arrivedAt);
    this.effects.arrived(batch, round, arrivedAt);
    this.gaps.arrived(batch);
    this.sequencer.arrived(now, batch, arrivedAt);
  }

  /** A classic peer's message was heard here first. */
  #crossed(now: number, batch: Batch): void {
    if (!this.history.has(batch)) this.broadcast.publish(now, batch);
  }

  #neighborUp(now: number, neighbor: Neighbor): void {
    this.#addressFailure = "";
    this.#firstCopy?.neighborUp(neighbor);
    this.keepalive.neighborUp(now, neighbor);
    this.broadcast.neighborUp(neighbor);
    this.straight.moved(now);
    this.serve.neighborUp(neighbor);
    this.watermarks.neighborUp(now, neighbor);
    this.effects.notify({ type: "link", neighbor: this.keepalive.stateOf(neighbor) });
    this.publisher.neighborUp(now);
    this.directory.neighborUp(now, neighbor);
    this.state.neighborUp(now, neighbor);
    const goesFirst = this.inventory.isNew || !this.state.isKnown || this.self.contact.id < neighbor.contact.id;
    this.comparison.neighborUp(now, neighbor, goesFirst);
    this.catchUp.neighborUp(now, neighbor);
    this.classic.becameNative(now, neighbor.contact.address);
  }

  #neighborDown(now: number, neighbor: Neighbor, how: Loss): void {
    const reason = this.#unlinkReason;
    const state = this.keepalive.stateOf(neighbor);
    const hasSpoken = how === "closed" || this.keepalive.isUnresponsive(now, neighbor);
    this.#firstCopy?.neighborDown(neighbor);
    this.keepalive.neighborDown(neighbor);
    this.broadcast.neighborDown(now, neighbor);
    this.straight.moved(now);
    this.serve.neighborDown(neighbor);
    this.watermarks.neighborDown(now, neighbor, reason === "silent");
    this.comparison.neighborDown(neighbor);
    this.state.neighborDown(now, neighbor);
    this.effects.notify({ type: "unlink", neighbor: state, reason });
    this.publisher.neighborDown(now, neighbor);
    this.flapDamping.neighborDown(neighbor);
    const record = this.directory.table.get(neighbor.contact.id);
    this.directory.neighborDown(now, neighbor, how === "parted");
    if (reason === "unresponsive" && record !== undefined) this.suspicion.accuse(now, record, "unresponsive");
    else if (how !== "parted") this.checker.check(now, neighbor.contact.id, hasSpoken);
  }

  #acked(now: number, { neighbor, rttMs, isInTime, askedAt }: Extract<PartEvent, { type: "acked" }>): void {
    this.#firstCopy?.acked(now, neighbor);
    this.#pace.measured(rttMs);
    // A late ack says nothing about the path.
    if (isInTime) this.#promptPace.measured(rttMs);
    this.watermarks.absence.confirmed(neighbor, askedAt);
    this.serve.confirmed(now, neighbor, askedAt);
    this.flapDamping.acked(now, neighbor, isInTime);
  }

  drop(now: number, neighbor: Neighbor, why: "silent" | "slow" | "unresponsive" | "misbehaved"): void {
    const connection = this.links.connectionOf(neighbor.link);
    this.#unlinkReason = why;
    this.overlay.drop(now, neighbor, why === "silent" || why === "unresponsive");
    this.#unlinkReason = "gone";
    if (why !== "slow") this.links.cut(connection);
  }

  /** All present peers, this one included. If directories hold neighbors only, the passive view adds more. */
  *#known(): Generator<Contact> {
    const { table } = this.directory;
    for (const record of table.records()) if (table.isPresent(record.id)) yield record;
    if (!this.#holdsAll) yield* this.overlay.passive;
  }

  get #holdsAll(): boolean {
    return this.config.directory.directory === "full";
  }
}

/** Number of peers from the directory that are dialed when no other contact is left. */
const contactsInNeed = 8;

function addressOf({ address }: Contact): Address {
  return address;
}
