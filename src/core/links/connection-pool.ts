/**
 * One standing link for each pair of processes that talk.
 *
 * The parts of a peer dial and close links as if each were a connection of its own. Where two peers are connected
 * already, such a link is a numbered channel of that connection, and needs no handshake. The link that made the
 * connection is channel 0. A connection may stay after its last channel, for batches that go straight to their readers.
 *
 * A connection can be dead without anybody knowing. So a channel that is not accepted soon becomes a real dial. That needs
 * a permit: if many channels are late, the cause is load, and dials would add to it.
 *
 * A link to a peer that can't be dialed is *called*: it waits until that peer opens a connection (`reverse-dials.ts`).
 */

import type { Core, DownReason, Effects, LinkId } from "../effects.js";
import type { Address } from "../model/address.js";
import type { Batch } from "../model/batch.js";
import type { PeerId } from "../model/identity.js";
import {
  type Channel,
  type Direct,
  type Hello,
  type Message,
  type Receipt,
  type RelayMessage,
  type StraightMessage,
  sessionCapability,
  straightCapability,
  type TimedReceipt,
  undialableBit,
} from "../model/message.js";
import type { AckTiming } from "../timing/ack-delay.js";
import type { Timer } from "../timing/timers.js";
import type { Timing } from "../timing/timing.js";
import type { HelloSelf } from "./handshake.js";
import { type Backlog, SendQueue } from "./send-queue.js";

/** A connection to a peer that knows channels, as other parts see it. */
export interface PooledConnection
  extends Readonly<Pick<Connection, "link" | "remote" | "isCongested" | "progressAt" | "receivingAt" | "isDialed">> {
  /** The other side's hello. With encryption, the driver has checked who sent it. */
  readonly hello: Hello;
  readonly queue: Pick<SendQueue, "backlog" | "dropCopies" | "isWaitingForProcess">;
  /** The links of parts that it carries, by channel. */
  readonly channels: ReadonlyMap<number, LinkId>;
}

/** Gets the events of the parts' links, and those of standing links. None comes during a call of a part. */
export interface LinkOwner extends Required<Pick<Core<Message>, "linkDown" | "receive" | "congested">> {
  linkUp(now: number, link: LinkId, remote: Address): void;
  /** Something has arrived on the connection that carries this link, on whichever channel. */
  heard(now: number, link: LinkId): void;
  /** Bulk data moves on the connection that carries this link, in either direction. */
  progressed(now: number, link: LinkId, direction: "in" | "out"): void;
  /** A standing link has come up, has ended, or is no longer congested. */
  standingChanged(now: number, connection: PooledConnection): void;
  /** Takes a frame that needs no channel. @returns false for any other frame */
  receiveStanding(now: number, connection: PooledConnection, message: Message): boolean;
  /** Whether a peer must be called, because it can't be dialed. */
  needsCall(id: PeerId): boolean;
  /** A link waits for a connection from this peer. The only event that comes during a call of a part. */
  call(now: number, id: PeerId): void;
  /** Whether a connection to this process should stay without any channel. */
  isWanted(hello: Hello): boolean;
  /** Whether a process may be in a declared pause, and can't be dialed. Its relays must not lose their links to it. */
  mayPauseBehindNat(hello: Hello): boolean;
}

/** Where a part has dialed. */
interface Target {
  readonly address: Address;
  readonly id: PeerId | undefined;
}

type LinkEffects = Pick<
  Effects<Message, never>,
  "dial" | "send" | "close" | "isConnecting" | "stalledMs" | "meetings" | "fragments"
>;

class Connection {
  /** The driver's id. Later connections have higher ones. */
  readonly link: LinkId;
  /** Whether this side has opened it. */
  readonly isDialed: boolean;
  /** The peer that a dial is meant for, until the connection is up. */
  dialedFor: PeerId | undefined = undefined;
  readonly channels = new Map<number, LinkId>();
  /** The other end of the connection. In a meeting, that is the relay. */
  remote: Address;
  hello: Hello | undefined = undefined;
  hasGreeted = false;
  isStanding = false;
  readonly queue: SendQueue;
  isDriverCongested = false;
  /** The congestion that its users know of. */
  wasCongested = false;
  /** Something went unanswered, and nothing has arrived since. */
  isDoubted = false;
  /** Whether a neighbor was given up for its silence here, and nothing has arrived since. */
  isSilent = false;
  /** When its last frame came. */
  heardAt = Number.NEGATIVE_INFINITY;
  /** When the other side last reported that it reads bulk data. A deadline for its answer runs only from then on. */
  progressAt = Number.NEGATIVE_INFINITY;
  /** When bulk data last arrived. */
  receivingAt = Number.NEGATIVE_INFINITY;
  /** When the driver last reported arriving bytes. Small frames add up to a report too, but slowly. */
  steppedAt = Number.NEGATIVE_INFINITY;
  /** When this side last sent a `progress`. */
  reportedAt = Number.NEGATIVE_INFINITY;
  /** It gets no new users, and ends with its last channel. */
  isRetired = false;
  /** The channel that arriving frames belong to at the moment. */
  reading = 0;
  /** The side that dialed opens odd channels, the other side even ones. */
  nextNumber: number;

  constructor(link: LinkId, remote: Address, isDialed: boolean, effects: LinkEffects) {
    this.queue = new SendQueue(link, effects);
    this.link = link;
    this.remote = remote;
    this.isDialed = isDialed;
    this.nextNumber = isDialed ? 1 : 2;
  }

  get isCongested(): boolean {
    return this.isDriverCongested || this.queue.isCongested;
  }

  /** Whether this is a meeting at that relay. */
  goesThrough(relay: Address): boolean {
    return this.isStanding && this.remote === relay && this.hello!.self.address !== relay;
  }
}

/** Where the link of a part runs. */
interface Place {
  readonly connection: Connection;
  readonly number: number;
}

/** A channel that is not accepted within this time becomes a real dial. */
const acceptMs = 1_000;
/** Limit for the channels of one connection. The parts of two honest peers need fewer. */
const channelsMax = 16;
/** Time between two looks for connections that nobody needs. */
const tidyMs = 10_000;
/** Limit for the connections that only the other side wants, until the next look. */
const unwantedMax = 1_024;
/** Limit for the connections to one peer, while that peer should close the spare ones. */
const sparesMax = 3;
/** After a change of secrets, older connections get no new channels for this long: they may be the next to go. */
const renewalMs = 10_000;

/** The least time between two reports of progress. It is below every deadline that they extend. */
const progressIntervalMs = 500;
/** A transfer counts as under way for this long after its last sign. At 8 kB/s, a TLS record takes so long. */
export const transferPauseMs = 2_000;

/** When bulk data last moved on a link, in either direction. Deadlines for answers run from then. */
export function lastProgressAt({ progressAt, receivingAt }: PooledConnection | Connection): number {
  return Math.max(progressAt, receivingAt);
}

/** Whether a part's link was opened as a channel of a standing link, and not as a connection of its own. */
export function isChannel(link: LinkId): boolean {
  return link < 0;
}

/** All native links of one peer. */
export class ConnectionPool {
  /** Connections dialed since the start. A channel is no connection. */
  dialCount = 0;
  /** When any peer last reported that it reads bulk data, or acknowledged a slice. */
  progressAt = Number.NEGATIVE_INFINITY;
  /** When bulk data last arrived from any peer. */
  receivingAt = Number.NEGATIVE_INFINITY;
  /** Set by the core, before the first input. */
  owner!: LinkOwner;
  readonly #self: HelloSelf;
  readonly #effects: LinkEffects;
  readonly #timing: Timing;
  readonly #tendTimer: Timer;
  readonly #idleTimer: Timer;
  /** By the driver's id. */
  readonly #connections = new Map<LinkId, Connection>();
  /** Standing links, the newest last. */
  readonly #byPeer = new Map<PeerId, Connection[]>();
  /** By the id that the part knows: the driver's for a dial of its own, otherwise a negative one. */
  readonly #places = new Map<LinkId, Place>();
  readonly #opening = new Map<LinkId, Target & { readonly deadline: number }>();
  readonly #called = new Map<LinkId, Target>();
  /** Connections that this side has closed, whose users do not know yet. */
  #closed: Connection[] = [];
  #unwanted = 0;
  #lastId = 0;
  #renewal = { upTo: -1, until: 0 };
  #hasLeft = false;
  /** The time of the current input. */
  now = 0;
  /** Whether this peer can't be dialed. Its hellos say so. */
  isUndialable = false;

  constructor(self: HelloSelf, effects: LinkEffects, timing: Timing) {
    const { timers } = timing;
    this.#self = self;
    this.#effects = effects;
    this.#timing = timing;
    this.#tendTimer = timers.add("tend-links", (now) => this.#tend(now));
    this.#idleTimer = timers.add("close-idle-links", (now) => {
      this.#closeIdle();
      this.#tend(now);
    });
  }

  // For the parts

  /** Opens a link. With the peer's id, it may be a channel of a standing link, unless `isFresh`. */
  dial(address: Address, id?: PeerId, isFresh = false): LinkId {
    const connection = id === undefined || isFresh ? undefined : this.#usable(id);
    const isOutdated = connection !== undefined && this.#isBeforeRenewal(connection);
    if (connection === undefined || connection.hello!.self.address !== address || isOutdated)
      return this.#connect({ address, id });
    return this.#open(--this.#lastId, connection, { address, id });
  }

  /** Opens a link to the peer that waits at a relay. Undefined if the driver has no meetings. */
  meet(relay: Address, name: string): LinkId | undefined {
    const link = this.#effects.meetings?.dial(relay, name);
    if (link === undefined) return undefined;
    this.dialCount++;
    this.#add(new Connection(link, relay, true, this.#effects), link);
    return link;
  }

  #open(link: LinkId, connection: Connection, target: Target): LinkId {
    const number = connection.nextNumber;
    connection.nextNumber += 2;
    this.#place(link, connection, number);
    const deadline = this.#timing.delays.deadline(target.id, this.now, acceptMs);
    this.#opening.set(link, { ...target, deadline });
    this.#tendTimer.setBy(deadline);
    this.#say(connection, "open", number);
    return link;
  }

  send(link: LinkId, message: Message): void {
    const place = this.#places.get(link);
    if (place === undefined) return;
    const { connection, number } = place;
    if (message.type !== "hello") this.#write(connection, message, number);
    else if (number === 0) {
      connection.hasGreeted = true;
      const { contact, capabilities: own = 0 } = this.#self;
      const capabilities = message.capabilities | own | (this.isUndialable ? undialableBit : 0);
      // The address may have changed since the part made its hello.
      this.#write(connection, { ...message, self: { ...contact }, capabilities });
    } else if (number % 2 !== connection.nextNumber % 2) this.#say(connection, "accept", number);
  }

  close(link: LinkId): void {
    const place = this.#unplace(link);
    if (place === undefined) {
      this.#called.delete(link);
      return;
    }
    const { connection, number } = place;
    if (this.#opening.delete(link)) this.doubt(connection);
    if (connection.channels.size === 0 && !this.#stays(connection)) this.#close(connection);
    else {
      this.#say(connection, "close", number);
      this.#closeSpares(connection);
    }
  }

  /** The best standing link to a process, if there is one. */
  to(id: PeerId, epoch: number): PooledConnection | undefined {
    const connection = this.#usable(id);
    return connection?.hello?.epoch === epoch ? (connection as PooledConnection) : undefined;
  }

  /** Whether a link to this peer would be a channel, and need no handshake. */
  isStandingTo(id: PeerId): boolean {
    return this.#usable(id) !== undefined;
  }

  /** Whether a frame has come from a peer since then, on any standing link. */
  wasHeardSince(id: PeerId, since: number): boolean {
    return this.#byPeer.get(id)?.some(({ heardAt }) => heardAt >= since) ?? false;
  }

  /** See {@link lastProgressAt}: on any standing link to a peer. */
  lastProgressWith(id: PeerId): number {
    return Math.max(...(this.#byPeer.get(id) ?? []).map(lastProgressAt));
  }

  /** See {@link lastProgressAt}: on the connection that carries a part's link. */
  lastProgressOn(link: LinkId): number {
    const connection = this.#places.get(link)?.connection;
    return connection === undefined ? Number.NEGATIVE_INFINITY : lastProgressAt(connection);
  }

  /** When bulk data last arrived from a peer, also from one without standing links. */
  lastDownloadFrom(id: PeerId): number {
    let at = Number.NEGATIVE_INFINITY;
    for (const { hello, receivingAt } of this.#connections.values())
      if (hello?.self.id === id) at = Math.max(at, receivingAt);
    return at;
  }

  backlogOn(link: LinkId): Backlog {
    return this.#places.get(link)?.connection.queue.backlog ?? "none";
  }

  /** Whether a batch on this link would be a second copy on a full uplink, while the first is still spreading. */
  isSpareCopy(link: LinkId, batch: Batch): boolean {
    const own = this.#places.get(link)?.connection;
    if (!own?.queue.isCompeting(this.now)) return false;
    for (const other of this.#connections.values())
      if (other !== own && other.queue.isSpreading(this.now, batch)) return true;
    return false;
  }

  /** See {@link Effects.isConnecting}. False for a channel. */
  isConnecting(link: LinkId): boolean {
    const connection = this.#places.get(link)?.connection;
    return connection !== undefined && this.#effects.isConnecting?.(connection.link) === true;
  }

  /** See {@link Effects.stalledMs}. */
  get stalledMs(): number {
    return this.#effects.stalledMs?.() ?? 0;
  }

  isOpen({ link }: Pick<PooledConnection, "link">): boolean {
    return this.#connections.has(link);
  }

  sendOnConnection(
    connection: PooledConnection,
    message: StraightMessage | RelayMessage | Direct | Receipt | TimedReceipt,
  ): void {
    this.#write(connection, message);
  }

  /** Sends on all standing links to a peer, because any of them may be dead. @returns false if there is none */
  sendTo(id: PeerId, message: RelayMessage): boolean {
    const all = this.#byPeer.get(id) ?? [];
    for (const connection of all) this.#write(connection, message);
    return all.length > 0;
  }

  /** The standing link that carries a part's link, if there is one. */
  standingOf(link: LinkId): PooledConnection | undefined {
    const connection = this.#places.get(link)?.connection;
    return connection?.isStanding ? (connection as PooledConnection) : undefined;
  }

  /** A dialable peer with this address, to which a link stands. */
  peerAt(address: Address): PeerId | undefined {
    for (const [id, all] of this.#byPeer) {
      if (all.at(-1)!.hello!.self.address === address && !this.owner.needsCall(id)) return id;
    }
    return undefined;
  }

  /** Whether a link waits for a connection from this peer. */
  isCalled(id: PeerId): boolean {
    for (const target of this.#called.values()) if (target.id === id) return true;
    return false;
  }

  /** The links that wait for this peer dial its address after all. */
  dialCalled(id: PeerId): void {
    for (const [link, { address }] of this.#takeCalled(id)) this.#connect({ address, id: undefined }, link);
  }

  /** The links that wait for this peer fail. No part may be running. */
  failCalled(now: number, id: PeerId, reason: DownReason): void {
    for (const [link, target] of [...this.#called]) {
      if (target.id === id && this.#called.delete(link)) this.owner.linkDown(now, link, reason);
    }
  }

  /** A peer turns out to be undialable. Dials to it that are under way become calls. */
  callInstead(id: PeerId): void {
    for (const connection of [...this.#connections.values()]) {
      if (connection.dialedFor !== id) continue;
      const user = connection.channels.get(0)!;
      this.close(user);
      this.#connect({ address: connection.remote, id }, user);
    }
  }

  /** A process has left this address. Its connections from there are dead, and so are the meetings there. */
  cutFrom(id: PeerId, epoch: number, address: Address): void {
    for (const connection of this.#connections.values()) {
      const { hello, isStanding } = connection;
      if (!isStanding) continue;
      const isOwn = hello!.self.id === id && hello!.epoch === epoch && hello!.self.address === address;
      if (isOwn || connection.goesThrough(address)) this.#close(connection);
    }
  }

  /** The peer at this address is suspect or dead, and so are the meetings there. */
  relayFailed(address: Address, isDead: boolean): void {
    for (const connection of this.#connections.values()) {
      if (!connection.goesThrough(address)) continue;
      if (isDead) this.#close(connection);
      else connection.isDoubted = true;
    }
  }

  /** A standing link has left something unanswered. It gets no new users until anything arrives on it. */
  doubt({ link }: Pick<PooledConnection, "link">): void {
    const connection = this.#connections.get(link);
    if (connection !== undefined) connection.isDoubted = true;
  }

  /** The driver's id of the connection that carries a part's link. */
  connectionOf(link: LinkId): LinkId | undefined {
    return this.#places.get(link)?.connection.link;
  }

  /**
   * A neighbor is silent on a connection. Its bytes may wait on a full uplink, where a new handshake would queue behind
   * them. So the connection gets no new users, but stays open until idle ones are closed.
   */
  giveUp(link: LinkId | undefined): void {
    const connection = link === undefined ? undefined : this.#connections.get(link);
    if (connection?.isStanding) connection.isDoubted = connection.isSilent = true;
  }

  /** Closes a connection with all its channels, because the other side does not read or misbehaves. */
  cut(link: LinkId | undefined): void {
    const connection = link === undefined ? undefined : this.#connections.get(link);
    if (connection !== undefined) this.#close(connection);
  }

  /** From now on, each connection ends with its last channel. */
  leave(): void {
    this.#hasLeft = true;
    for (const { queue } of this.#connections.values()) queue.flush(this.now);
    for (const connection of this.#connections.values()) if (connection.channels.size === 0) this.#close(connection);
  }

  // For the driver

  linkUp(now: number, link: LinkId, remote: Address): void {
    const connection =
      this.#connections.get(link) ?? this.#add(new Connection(link, remote, false, this.#effects), link);
    connection.remote = remote;
    connection.dialedFor = undefined;
    this.owner.linkUp(now, connection.channels.get(0)!, remote);
  }

  /** Closes the link on this side, too: the protocol does not use half-open links. */
  linkEnded(now: number, link: LinkId): void {
    if (!this.#connections.has(link)) return;
    this.#effects.close(link);
    this.linkDown(now, link, "closed");
  }

  linkDown(now: number, link: LinkId, reason: DownReason): void {
    const connection = this.#connections.get(link);
    if (connection === undefined) return;
    this.#remove(connection);
    this.#tellDown(now, connection, reason);
  }

  /** @returns false if the link is not a native one */
  receive(now: number, link: LinkId, message: Message): boolean {
    const connection = this.#connections.get(link);
    if (connection === undefined) return false;
    this.#heard(now, connection);
    // Many small frames delay a reply as one large frame does.
    if (connection.isStanding && "batch" in message) this.#timing.delays.receiving(now, connection.hello!.self.id);
    if (connection.isStanding && this.owner.receiveStanding(now, connection as PooledConnection, message)) return true;
    if (connection.isStanding && message.type === "channel") this.#channel(now, connection, message);
    else if (connection.isStanding && message.type === "progress") this.#uploaded(now, connection);
    else if (message.type === "hello" && connection.hello === undefined) this.#hello(now, connection, message);
    else {
      const user = connection.channels.get(connection.reading);
      if (user !== undefined && !this.#opening.has(user)) this.owner.receive(now, user, message);
    }
    return true;
  }

  /** Bulk data arrives. That is a sign of life, and its sender can't see it: the kernel hides how far TCP has got. */
  receiving(now: number, link: LinkId): void {
    const connection = this.#connections.get(link);
    if (connection === undefined) return;
    this.#heard(now, connection);
    if (connection.isStanding) this.#timing.delays.receiving(now, connection.hello!.self.id);
    const isBulk = now - connection.steppedAt < transferPauseMs;
    connection.steppedAt = now;
    if (!isBulk) return;
    this.receivingAt = connection.receivingAt = now;
    this.#tellProgress(now, connection, "in");
    if (!connection.isStanding || now - connection.reportedAt < progressIntervalMs) return;
    connection.reportedAt = now;
    this.#write(connection, { type: "progress" });
  }

  fragmentAcked(now: number, link: LinkId, timing: AckTiming | undefined): void {
    const connection = this.#connections.get(link);
    if (connection === undefined) return;
    this.#tellCongestion(now, connection);
    if (!connection.queue.acked(now, timing, this.stalledMs)) return;
    this.#heard(now, connection);
    this.#uploaded(now, connection);
    this.#tellCongestion(now, connection);
  }

  #uploaded(now: number, connection: Connection): void {
    this.progressAt = connection.progressAt = now;
    this.#tellProgress(now, connection, "out");
  }

  #heard(now: number, connection: Connection): void {
    if (connection.isSilent) this.#timing.delays.heardLate(now, connection.hello!.self.id, now - connection.heardAt);
    connection.isDoubted = connection.isSilent = false;
    connection.heardAt = now;
    if (connection.channels.size > 0) for (const user of connection.channels.values()) this.owner.heard(now, user);
  }

  #tellProgress(now: number, { channels }: Connection, direction: "in" | "out"): void {
    for (const user of channels.values()) this.owner.progressed(now, user, direction);
  }

  congested(now: number, link: LinkId, isCongested: boolean): void {
    const connection = this.#connections.get(link);
    if (connection === undefined) return;
    connection.isDriverCongested = isCongested;
    this.#tellCongestion(now, connection);
  }

  #tellCongestion(now: number, connection: Connection): void {
    const { isCongested, wasCongested } = connection;
    if (isCongested === wasCongested) return;
    connection.wasCongested = isCongested;
    for (const user of [...connection.channels.values()]) this.owner.congested(now, user, isCongested);
    if (connection.isStanding && !isCongested) this.owner.standingChanged(now, connection as PooledConnection);
  }

  /** A connection must be replaced. Idle ones go with it, as they cost only a dial. @returns the links that it carries */
  retire(link: LinkId): LinkId[] {
    const connection = this.#connections.get(link);
    if (connection === undefined) return [];
    connection.isRetired = true;
    if (!this.#isBeforeRenewal(connection)) {
      this.#renewal = { upTo: Math.max(...this.#connections.keys()), until: this.now + renewalMs };
      for (const other of this.#connections.values()) {
        if (other !== connection && other.channels.size === 0) this.#close(other);
      }
    }
    return [...connection.channels.values()];
  }

  /** Dials for channels that were not accepted in time, and tells the users of closed or congested connections. */
  #tend(now: number): void {
    for (const [link, target] of this.#opening) {
      const deadline = Math.max(target.deadline, this.lastProgressOn(link) + transferPauseMs);
      if (deadline > now) this.#tendTimer.setBy(deadline);
      else if (!this.#timing.admission.takeHedge(now)) this.#tendTimer.setBy(now + acceptMs);
      else {
        this.close(link);
        this.#connect(target, link);
      }
    }
    for (const connection of this.#connections.values()) this.#tellCongestion(now, connection);
    for (const connection of this.#closed.splice(0)) this.#tellDown(now, connection, "closed");
  }

  #hello(now: number, connection: Connection, hello: Hello): void {
    connection.hello = hello;
    if ((hello.capabilities & sessionCapability) !== 0 && !this.#hasLeft)
      connection.queue.pace(this.#timing.admission.uplink);
    // The side that dialed has greeted before. The other side does so while it reads this hello.
    this.#stand(connection, hello);
    this.owner.receive(now, connection.channels.get(0)!, hello);
    this.#stand(connection, hello);
    if (!connection.isStanding || !this.isOpen(connection)) return;
    for (const [link, target] of this.#takeCalled(hello.self.id)) this.#open(link, connection, target);
    this.owner.standingChanged(now, connection as PooledConnection);
  }

  #takeCalled(id: PeerId): [LinkId, Target][] {
    const taken = [...this.#called].filter(([, target]) => target.id === id);
    for (const [link] of taken) this.#called.delete(link);
    return taken;
  }

  #stand(connection: Connection, { capabilities, network, self: { id } }: Hello): void {
    if (id === this.#self.contact.id) return;
    const isAble = (capabilities & straightCapability) !== 0 && network === this.#self.network;
    if (!isAble || connection.isStanding || !connection.hasGreeted || !this.isOpen(connection)) return;
    connection.isStanding = true;
    this.#byPeer.set(id, [...(this.#byPeer.get(id) ?? []), connection]);
    this.#timing.admission.uplink.starts.setReceiverCount(this.#byPeer.size);
  }

  #channel(now: number, connection: Connection, { action, number }: Channel): void {
    const link = connection.channels.get(number);
    if (action === "use") connection.reading = number;
    else if (action === "open") {
      const isValid = link === undefined && number > 0 && number % 2 !== connection.nextNumber % 2;
      if (!isValid) this.#close(connection);
      else if (connection.isRetired || connection.channels.size >= channelsMax) this.#say(connection, "close", number);
      else {
        this.#place(--this.#lastId, connection, number);
        this.#greet(now, this.#lastId, connection);
      }
    } else if (link === undefined) return;
    else if (action === "accept") {
      if (this.#opening.delete(link)) this.#greet(now, link, connection);
    } else {
      this.#end(now, link, "closed");
      if (connection.channels.size > 0) return;
      const isTooMany = !this.#stays(connection) && ++this.#unwanted > unwantedMax;
      if (isTooMany || connection.isRetired) this.#close(connection);
      else this.#closeSpares(connection);
    }
  }

  /** A channel begins like any link. Its hello is that of the connection, which the driver has checked. */
  #greet(now: number, link: LinkId, { remote, hello }: Connection): void {
    this.owner.linkUp(now, link, remote);
    if (this.#places.has(link)) this.owner.receive(now, link, hello!);
  }

  #end(now: number, link: LinkId, reason: DownReason): void {
    const opening = this.#opening.get(link);
    this.#opening.delete(link);
    this.#unplace(link);
    if (opening === undefined) this.owner.linkDown(now, link, reason);
    else this.#connect(opening, link);
  }

  #tellDown(now: number, connection: Connection, reason: DownReason): void {
    for (const link of connection.channels.values()) this.#end(now, link, reason);
    if (connection.isStanding) this.owner.standingChanged(now, connection as PooledConnection);
  }

  #usable(id: PeerId): Connection | undefined {
    const all = this.#byPeer.get(id);
    const only = all?.length === 1 ? all[0]! : undefined;
    if (only !== undefined) return only.isDoubted || only.isRetired ? undefined : only;
    const usable = all?.filter(({ isDoubted, isRetired }) => !isDoubted && !isRetired) ?? [];
    const current = usable.filter(({ hello }) => hello!.epoch === usable.at(-1)!.hello!.epoch);
    return current.find(({ channels }) => channels.size > 0) ?? current.at(-1);
  }

  #stays({ isStanding, isRetired, hello }: Connection): boolean {
    return isStanding && !isRetired && !this.#hasLeft && this.owner.isWanted(hello!);
  }

  #isBeforeRenewal({ link }: Connection): boolean {
    return link <= this.#renewal.upTo && this.now < this.#renewal.until;
  }

  /** Both sides may have dialed. Only the lower id chooses, or each could close the one that the other keeps. */
  #closeSpares({ hello }: Connection): void {
    const { id } = hello!.self;
    const all = this.#byPeer.get(id) ?? [];
    if (all.some(({ channels }) => channels.size === 0)) this.#idleTimer.setBy(this.now + tidyMs);
    if (all.length <= (this.#self.contact.id < id ? 1 : sparesMax)) return;
    const best = this.#usable(id);
    for (const other of all) {
      if (other !== best && other.channels.size === 0 && this.now >= lastProgressAt(other) + transferPauseMs)
        this.#close(other);
    }
  }

  #closeIdle(): void {
    this.#unwanted = 0;
    for (const connection of this.#connections.values()) {
      if (connection.channels.size > 0) continue;
      const isUseless =
        !this.#stays(connection) || (connection.isDoubted && !this.owner.mayPauseBehindNat(connection.hello!));
      // At a busy peer, an answer or a new request may wait unread. A new handshake could outlast that request.
      const isSpared =
        isUseless &&
        !this.#timing.admission.permits("optional") &&
        !connection.isRetired &&
        ++this.#unwanted <= unwantedMax;
      if (isUseless && !isSpared) this.#close(connection);
      else this.#closeSpares(connection);
    }
  }

  #connect({ address, id }: Target, user?: LinkId): LinkId {
    if (id !== undefined && this.owner.needsCall(id)) {
      const link = user ?? --this.#lastId;
      this.#called.set(link, { address, id });
      this.owner.call(this.now, id);
      return link;
    }
    this.dialCount++;
    const link = this.#effects.dial(address, "native");
    this.#add(new Connection(link, address, true, this.#effects), user ?? link).dialedFor = id;
    return link;
  }

  #add(connection: Connection, user: LinkId): Connection {
    this.#connections.set(connection.link, connection);
    this.#place(user, connection, 0);
    return connection;
  }

  #close(connection: Connection): void {
    if (!this.isOpen(connection)) return;
    this.#effects.close(connection.link);
    this.#remove(connection);
    if (!connection.isStanding && connection.channels.size === 0) return;
    this.#closed.push(connection);
    this.#tendTimer.setBy(this.now);
  }

  #remove(connection: Connection): void {
    this.#connections.delete(connection.link);
    connection.queue.close();
    if (!connection.isStanding) return;
    const { id } = connection.hello!.self;
    const others = this.#byPeer.get(id)!.filter((other) => other !== connection);
    if (others.length === 0) this.#byPeer.delete(id);
    else this.#byPeer.set(id, others);
    this.#timing.admission.uplink.starts.setReceiverCount(this.#byPeer.size);
  }

  #place(link: LinkId, connection: Connection, number: number): void {
    connection.channels.set(number, link);
    this.#places.set(link, { connection, number });
  }

  #unplace(link: LinkId): Place | undefined {
    const place = this.#places.get(link);
    this.#places.delete(link);
    place?.connection.channels.delete(place.number);
    place?.connection.queue.dropChannel(place.number);
    return place;
  }

  #say(connection: Connection, action: Channel["action"], number: number): void {
    this.#write(connection, { type: "channel", action, number });
  }

  #write({ link }: Pick<PooledConnection, "link">, message: Message, channel?: number): void {
    const connection = this.#connections.get(link);
    if (connection === undefined) return;
    connection.queue.send(this.now, message, channel);
    // A part is running, so the users are told later.
    if (connection.isCongested !== connection.wasCongested) this.#tendTimer.setBy(this.now);
  }
}
