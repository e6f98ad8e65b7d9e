/**
 * The overlay chooses a peer's neighbors, so that the network stays connected when peers fail. This is HyParView
 * (Leitão, Pereira, Rodrigues, DSN 2007): a few neighbors, and some contacts in reserve (`views.ts`). With five random
 * links per peer, a network stays connected even if half of all peers fail.
 * - **Search**: a peer that lacks neighbors asks its contacts. A full peer refuses, unless the other one has hardly any
 *   neighbors: then it drops one of its own, or names other peers. So a new peer needs only one address.
 * - **Shuffle**: peers exchange contacts with a random contact, over a new link (as in *CYCLON*: Voulgaris, Gavidia,
 *   van Steen, 2005). HyParView uses random walks. A new link also shows which contacts are dead.
 * - **Nearness**: a full peer replaces a neighbor by a much nearer one, because delays count, not hops. It keeps the
 *   farthest neighbor. (*X-BOT*: Leitão, Marques, Pereira, Rodrigues, SRDS 2009, needs more messages for that.)
 */

import type { ComponentContext } from "../component.js";
import type { OverlayConfig } from "../config.js";
import type { DownReason, LinkId } from "../effects.js";
import { type Handshake, Handshakes, type HelloFailure, type HelloSelf } from "../links/handshake.js";
import { type Address, splitAddress } from "../model/address.js";
import type { Contact, Neighbor, PeerId } from "../model/identity.js";
import { type Direct, type Hello, type Message, type Receipt, topicsCapability } from "../model/message.js";
import type { PeerEventOf } from "../peer-events.js";
import { jittered, nearly, sample } from "../random.js";
import { backoffMs } from "../timing/backoff.js";
import { IdleDetector } from "../timing/idle-detector.js";
import { TokenBucket } from "../timing/rate-limits.js";
import type { Timer } from "../timing/timers.js";
import { DuplicateIdentity } from "./duplicate-identity.js";
import { Reconnect, type ReconnectSources } from "./reconnect.js";
import { Views } from "./views.js";

/** Simultaneous dials in search of neighbors. With two, a dial that hangs does not stop the search. */
const searchesMax = 2;
/** The search pauses after this many refusals: most likely all peers are full. */
const refusalsMax = 4;
/** The pause after the first search without success, ±50 %. Doubles each time. */
const retryMinMs = 500;
/** The longest pause between searches. One missing neighbor does no harm for a minute. */
const retryMaxMs = 60_000;
/** The longest pause between searches of a peer without any neighbor. */
const retryAloneMaxMs = 2_000;
/** Time between shuffles, ±25 %: how fast views forget dead peers. Four times as long while no peer joins or leaves. */
const shuffleMs = 10_000;
/** Time between shuffles while this peer shuffles with all contacts. Leaves room for dials in search of neighbors. */
const hurryMs = 250;
/**
 * After this time, when its views have filled, a new peer replaces one neighbor by a random one: its first neighbors
 * may all be near each other.
 */
const exchangeAfterMs = 5_000;
/**
 * The budget for dropping a neighbor for another peer. Each new neighbor gets a copy of the directory, so the address
 * that a whole fleet starts with would do little else. Beyond the budget it passes newcomers on to peers that it knows.
 */
const evictionsPerSecond = 2;
const evictionsBurst = 3;
/**
 * The budget for contacts that turn out to be gone. The burst finds a living one after 95 % of all peers have died. The
 * last survivor would otherwise dial the dead several times a second. Seeds and given addresses are not limited.
 */
const failedDialsPerSecond = 0.5;
const failedDialsBurst = 100;
/** The budget for dials that would only fill the last place. Most of them end in a refusal, as most peers are full. */
const spareDialsPerSecond = 1 / 15;
const spareDialsBurst = 2;

/**
 * How a neighbor was lost. `parted`: one side said goodbye. `closed`: the other side closed the link without a goodbye.
 * `lost`: the link broke, or the neighbor did not answer.
 */
export type Loss = "parted" | "closed" | "lost";

/** Why a neighbor is given up. One that is `silent` or `unresponsive` is dialed again later. */
export type DropReason = "silent" | "unresponsive" | "slow" | "misbehaved";

/** `left`: this peer leaves. `gone`: all other reasons. */
type UnlinkReason = DropReason | "left" | "gone";

/** Events of the overlay. */
export type OverlayEvent =
  | PeerEventOf<"duplicate-identity">
  | { readonly type: "neighbor-up"; readonly neighbor: Neighbor }
  /** Nothing may be sent on the neighbor's link any more. */
  | { readonly type: "neighbor-down"; readonly neighbor: Neighbor; readonly how: Loss; readonly reason: UnlinkReason }
  /** A dial to a peer that should be alive has failed. */
  | { readonly type: "dial-failed"; readonly contact: Contact; readonly reason: DownReason }
  /** Nobody was found at an address that was given without an id. */
  | { readonly type: "address-failed"; readonly address: Address; readonly reason: DownReason }
  /** This peer has no contacts left to ask, and needs new ones from the seeds or the directory. Repeated, with pauses. */
  | { readonly type: "lonely" }
  /** There is no other peer, and all seeds have answered or failed. */
  | { readonly type: "alone" }
  /** This peer is part of the network, or (`alone`) its first member. Emitted once. */
  | { readonly type: "joined"; readonly alone: boolean }
  /** A seed answered at an address where a peer was expected. The search waits for {@link Overlay.search}. */
  | { readonly type: "seed-found"; readonly address: Address }
  /** The peer at this address belongs to another network. */
  | { readonly type: "mismatched"; readonly address: Address; readonly theirs: string }
  /** A peer that is not a neighbor sent a direct message. From now on its link is for these. */
  | {
      readonly type: "corresponds";
      readonly link: LinkId;
      readonly contact: Contact & { readonly epoch: number };
      readonly message: Direct | Receipt;
    }
  /** A peer that is not a neighbor sent an unexpected message. Its link is closed. */
  | PeerEventOf<"turned-away">;

/** Questions of the overlay to other parts. */
export interface OverlaySources extends ReconnectSources {
  /** Whether a seed was asked that has neither answered nor failed. */
  isWaitingForSeeds(): boolean;
  /** Whether the directory lists another peer as alive or suspect. Default: false. */
  listsOthers?(): boolean;
  /** The answer to a question of a peer that is not a neighbor; undefined if it gets none. */
  answerTo(now: number, message: Message): Message | undefined;
  isUndialable?(id: PeerId): boolean;
  /** Whether the directory has so many peers that links to them need a budget. Default: false. */
  isLarge?(): boolean;
  /** How many trees would need a repair without this neighbor. */
  usesOf(now: number, neighbor: Neighbor): number;
}

/** One peer's part in the overlay. */
export class Overlay {
  readonly #self: Contact;
  readonly #ask: OverlaySources;
  readonly #io: ComponentContext<OverlayEvent>;
  readonly #shuffleTimer: Timer;
  readonly #searchTimer: Timer;
  readonly #views: Views;
  readonly #handshakes: Handshakes;
  readonly #reconnect: Reconnect;
  readonly #duplicates: DuplicateIdentity;
  readonly #stillness = new IdleDetector();
  readonly #evictions = new TokenBucket(evictionsPerSecond, evictionsBurst);
  readonly #failedDials = new TokenBucket(failedDialsPerSecond, failedDialsBurst);
  readonly #spareDials = new TokenBucket(spareDialsPerSecond, spareDialsBurst);
  /** The peer for which a neighbor is about to drop this one. That peer has room, so it is asked first. */
  #successor: Contact | undefined;
  /** The last neighbor, if it has dropped this peer and no other has been found since. */
  #evictor: Contact | undefined;
  /** Contacts to shuffle with next. */
  #toShuffle: Contact[] = [];
  /** The first shuffle after this time replaces a neighbor, see {@link exchangeAfterMs}. */
  #exchangeAt = 0;
  /** The active view. Read-only. Copy it before any call that may change it. */
  readonly neighbors: readonly Neighbor[];
  /** The passive view. */
  readonly passive: readonly Contact[];
  /** Whether this peer knows no other peer, and the seeds named none. Read-only outside. */
  isAlone = false;
  #isStarted = false;
  #isJoined = false;
  /** Refusals in the current search. */
  #refusals = 0;
  /** Searches without success, in a row. */
  #fruitless = 0;
  /** Peers that the directory has reported so far. */
  #joins = 0;

  constructor(self: HelloSelf, config: OverlayConfig, ask: OverlaySources, io: ComponentContext<OverlayEvent>) {
    this.#self = self.contact;
    this.#ask = ask;
    this.#io = io;
    this.#views = new Views(self.contact, config, io.random, ask.isUndialable);
    this.neighbors = this.#views.neighbors;
    this.passive = this.#views.passive;
    this.#handshakes = new Handshakes(self, io, (now, handshake, reason) => this.#failed(now, handshake, reason));
    this.#duplicates = new DuplicateIdentity(self);
    this.#reconnect = new Reconnect(this.#handshakes, ask, io);
    this.#shuffleTimer = io.timers.add("shuffle-contacts", (now) => this.#shuffleNext(now));
    this.#searchTimer = io.timers.add("search-neighbors", (now) => this.#searchAnew(now));
  }

  /** When the oldest open dial for a neighbor began; `Infinity` if there is none. */
  get searchingSince(): number {
    return this.#handshakes.searches().find(({ purpose }) => purpose === "search")?.since ?? Number.POSITIVE_INFINITY;
  }

  neighborOn(link: LinkId): Neighbor | undefined {
    // This runs for each frame, so it calls nothing.
    const { neighbors } = this;
    for (let i = 0; i < neighbors.length; i++) if (neighbors[i]!.link === link) return neighbors[i];
    return undefined;
  }

  /** Joins through any of these addresses. Without addresses this peer is the first one, or gets contacts by `meet`. */
  start(now: number, addresses: readonly Address[]): void {
    this.#isStarted = true;
    this.markActive(now);
    this.#exchangeAt = now + exchangeAfterMs;
    this.#expect(now, addresses);
  }

  /** A name resolved to these addresses. Ignored if the name is a seed's. */
  resolved(now: number, name: Address, addresses: readonly Address[]): void {
    if (this.#isStarted && this.#views.addresses.includes(name)) this.#expect(now, addresses);
  }

  /** Peers should be at these addresses. An unknown peer there may belong to a lost part of the network. */
  #expect(now: number, addresses: readonly Address[]): void {
    this.#reconnect.expect(now, addresses);
    for (const address of addresses) this.meetAddress(address);
    this.search(now);
  }

  /** Takes a plain address. It waits for the next search. */
  meetAddress(address: Address): void {
    this.#views.rememberAddress(address);
  }

  /** Dials an address at which another process has used this peer's id, to see whether it still runs. */
  identify(now: number, address: Address): void {
    const isDialing = this.#handshakes.all.some((one) => one.purpose === "identify" && one.address === address);
    if (!isDialing) this.#handshakes.dial(now, "identify", address);
  }

  /** Takes contacts, and asks them if this peer lacks neighbors. If it has few, new ones end the pause between searches. */
  meet(now: number, contacts: readonly Contact[]): void {
    const before = new Set(this.passive.map(({ id }) => id));
    for (const contact of contacts) this.#views.remember(contact);
    if (this.#views.isShort && this.passive.some(({ id }) => !before.has(id))) this.#searchAnew(now);
    else this.search(now);
  }

  /**
   * Takes the directory's answer to `lonely`. It is not news, so it extends the current search and never starts a new
   * one: that would end in `lonely` again, without a pause.
   */
  fallBackOn(now: number, contacts: readonly Contact[]): void {
    if (!this.#failedDials.take(now, 0) || !this.#views.rememberUntried(contacts) || !this.#views.isShort) return;
    this.#searchTimer.clear();
    this.#refusals = 0;
    this.search(now);
  }

  /**
   * Reports that this peer is alone, once all contacts and seeds were asked. A paused peer fails every dial, so a search
   * without success says nothing while a peer is still listed. Failure detection decides about that one.
   */
  checkAlone(now: number): void {
    const hasProspects = this.neighbors.length > 0 || this.passive.length > 0 || Number.isFinite(this.searchingSince);
    if (!hasProspects && !this.#ask.isWaitingForSeeds() && !this.#ask.listsOthers?.()) this.becomeAlone(now);
  }

  /** There is no other peer. The search goes on, but nothing waits for it. */
  becomeAlone(now: number): void {
    if (this.isAlone || !this.#isStarted) return;
    this.isAlone = true;
    this.#io.emit(now, { type: "alone" });
    this.#joined(now);
  }

  #joined(now: number): void {
    if (this.#isJoined) return;
    this.#isJoined = true;
    this.#io.emit(now, { type: "joined", alone: this.isAlone });
  }

  /** Makes a contact a neighbor, even if both sides are full: it leads to another part of the network. */
  call(now: number, { id, address }: Contact): void {
    if (this.#isStarted) this.#dial(now, "call", { id, address });
  }

  /** A peer has joined, left or failed somewhere. If nothing had changed for long, the next shuffle comes sooner. */
  markActive(now: number): void {
    // At a random time, so that peers that start together do not shuffle together.
    if (this.#stillness.markActive(now)) this.#shuffleTimer.setBy(now + this.#io.random.below(shuffleMs));
  }

  /** The directory has changed. It knows more contacts than shuffles bring, and knows sooner which have ended. */
  memberChanged(now: number, change: string, { id, address }: Contact): void {
    this.markActive(now);
    if (!this.#ask.knowsAll || !this.#isStarted) return;
    if (change === "join") this.#views.sample({ id, address }, ++this.#joins);
    else if (change === "leave") this.#views.forget(id);
    if (change === "leave" || change === "dead") this.#reconnect.ended(now, { id, address }, this.#views.addresses);
  }

  linkUp(now: number, link: LinkId, remote: Address): void {
    if (this.#isStarted) this.#handshakes.linkUp(now, link, remote);
    else this.#io.close(link);
  }

  linkDown(now: number, link: LinkId, reason: DownReason): void {
    const neighbor = this.neighborOn(link);
    if (neighbor === undefined) this.#handshakes.linkDown(now, link, reason);
    else if (reason !== "local") this.#lose(now, neighbor, reason === "closed" ? "closed" : "lost");
    else {
      // The neighbor needs no check. If this peer has moved, it must get the new record before it accuses.
      this.#removeNeighbor(now, neighbor, "parted");
      this.#reconnect.lost(now, neighbor);
      this.call(now, neighbor.contact);
    }
  }

  /** Gives up a neighbor. */
  drop(now: number, neighbor: Neighbor, reason: DropReason): void {
    if (!this.neighbors.includes(neighbor)) return;
    if (reason === "silent" || reason === "unresponsive") {
      this.#io.close(neighbor.link);
      this.#lose(now, neighbor, "lost", reason);
    } else {
      this.#dismiss(now, neighbor, reason);
      this.#searchAnew(now, neighbor.contact.id);
    }
  }

  /** Says goodbye to a neighbor, and links to it or to another peer again. See `renew` of `Core`. */
  renew(now: number, link: LinkId): boolean {
    const neighbor = this.neighborOn(link);
    if (neighbor === undefined) return false;
    // The neighbor renewed before this one is not replaced yet.
    if (Number.isFinite(this.searchingSince)) return true;
    this.#part(now, neighbor);
    this.#searchAnew(now);
    return true;
  }

  /** Says goodbye to all neighbors, and stops. */
  leave(now: number): void {
    this.#isStarted = false;
    for (const neighbor of [...this.neighbors]) this.#dismiss(now, neighbor, "left");
    this.#handshakes.closeAll();
    this.#reconnect.leave();
    this.#shuffleTimer.clear();
    this.#searchTimer.clear();
  }

  /**
   * A message on a link that was passed to `linkUp`. Handles every message from peers that are not neighbors.
   *
   * @returns false if a neighbor sent an unexpected message
   */
  receive(now: number, link: LinkId, message: Message): boolean {
    const neighbor = this.neighborOn(link);
    if (neighbor !== undefined) return this.#fromNeighbor(now, neighbor, message);
    const handshake = this.#handshakes.on(link);
    if (handshake !== undefined) this.#fromStranger(now, handshake, message);
    return true;
  }

  #fromNeighbor(now: number, neighbor: Neighbor, message: Message): boolean {
    switch (message.type) {
      case "shuffle":
        this.#io.send(neighbor.link, { type: "shuffle-reply", contacts: this.#views.tell() });
        this.meet(now, message.contacts);
        return true;
      case "shuffle-reply":
        this.#successor = message.contacts.length === 1 ? message.contacts[0] : undefined;
        this.meet(now, message.contacts);
        return true;
      case "disconnect":
        this.#io.close(neighbor.link);
        this.#removeNeighbor(now, neighbor, "parted");
        this.#views.remember(neighbor.contact);
        if (this.neighbors.length === 0) this.#evictor = neighbor.contact;
        this.#searchAnew(now, neighbor.contact.id);
        return true;
      default:
        return false;
    }
  }

  #fromStranger(now: number, handshake: Handshake, message: Message): void {
    const { state } = handshake;
    handshake.rttMs = now - handshake.saidAt;
    if (state === "parting") {
      // Both sides have said goodbye at the same time, so neither has to wait. Other messages were sent before the
      // goodbye arrived.
      if (message.type === "disconnect") this.#handshakes.close(handshake);
    } else if (state === "greeting" && message.type === "hello") this.#hello(now, handshake, message);
    else if (state === "asked" && this.#takesAnswer(now, handshake, message)) return;
    else if (state !== "greeted" || !this.#takesRequest(now, handshake, message)) {
      this.#handshakes.fail(now, handshake, "garbage");
      const text = `unexpected message: ${message.type}`;
      this.#io.emit(now, { type: "turned-away", remote: handshake.address, reason: "misbehaved", message: text });
    }
  }

  #hello(now: number, handshake: Handshake, hello: Hello): void {
    if (this.#duplicates.isProvenBy(hello)) {
      const event = this.#duplicates.report(hello);
      if (event !== undefined) this.#io.emit(now, event);
      this.#handshakes.refuseDuplicate(now, handshake);
    } else if (handshake.purpose === "identify") this.#handshakes.close(handshake);
    else this.#greeted(now, handshake, hello);
  }

  #greeted(now: number, handshake: Handshake, hello: Hello): void {
    const { purpose, contact: expected } = handshake;
    const failure = this.#handshakes.hello(now, handshake, hello);
    if (purpose !== "accepted" && this.#views.addresses.includes(handshake.address)) {
      this.#reconnect.sighted(handshake.address, hello.self.id);
    }
    // Another peer uses that address now.
    if (expected !== undefined && expected.id !== hello.self.id) this.#views.forget(expected.id);
    if (failure !== undefined) {
      // Emitted before the failure, so that a peer that cannot join knows the reason.
      if (failure === "mismatched") {
        this.#io.emit(now, { type: "mismatched", address: hello.self.address, theirs: hello.network });
      }
      this.#handshakes.fail(now, handshake, failure);
    } else if (expected !== undefined && this.#isStranger(handshake, expected)) this.#hangUp(now, handshake);
    else if (purpose === "shuffle") this.#handshakes.say(now, handshake, "asked", this.#makeShuffle());
    else if (purpose !== "accepted") this.#request(now, handshake, hello.self);
  }

  /**
   * Whether an unknown peer has answered in place of a known one. It may belong to another deployment that was given
   * the same IP. At an address from the user, any peer is welcome.
   */
  #isStranger({ contact, address }: Handshake, expected: Contact): boolean {
    const { id } = contact!;
    if (id === expected.id || this.#views.addresses.includes(address)) return false;
    return !this.#reconnect.isKnown((one) => one.id === id);
  }

  #hangUp(now: number, handshake: Handshake): void {
    this.#handshakes.close(handshake);
    this.#reconnect.found({ address: handshake.address });
    // The user may have given a name that leads there.
    this.#reconnect.expect(now, this.#views.addresses);
    this.search(now);
  }

  /** A request of a peer that has said hello, but is not a neighbor. @returns false if the message is unexpected */
  #takesRequest(now: number, handshake: Handshake, message: Message): boolean {
    if (message.type === "neighbor-request") this.#requested(now, handshake, message.priority);
    else if (message.type === "shuffle") {
      this.#handshakes.say(now, handshake, "parting", { type: "shuffle-reply", contacts: this.#views.tell() });
      this.meet(now, [...message.contacts, handshake.contact!]);
    } else if (message.type === "direct" || message.type === "receipt") {
      this.#handshakes.remove(handshake);
      const contact = { ...handshake.contact!, epoch: handshake.epoch };
      this.#io.emit(now, { type: "corresponds", link: handshake.link, contact, message });
    } else {
      const answer = this.#ask.answerTo(now, message);
      if (answer === undefined) return false;
      this.#handshakes.say(now, handshake, "greeted", answer);
    }
    return true;
  }

  /** The answer to this peer's request. @returns false if the message is unexpected */
  #takesAnswer(now: number, handshake: Handshake, message: Message): boolean {
    const contact = handshake.contact!;
    if (handshake.purpose === "shuffle") {
      if (message.type !== "shuffle-reply") return false;
      this.#handshakes.close(handshake);
      // The other side is alive, but may no longer be in the passive view.
      this.meet(now, [...message.contacts, contact]);
      // The contact was a random one, and its distance is known now. If it is much nearer than a neighbor, it replaces
      // that one.
      if (this.#replacedBy(now, handshake) !== undefined) this.#dial(now, "near", contact);
      return true;
    }
    if (message.type === "shuffle-reply") {
      // A refusal follows.
      for (const other of message.contacts) this.#views.remember(other);
      return true;
    }
    if (message.type !== "neighbor-reply") return false;
    if (!message.accepted) {
      this.#handshakes.close(handshake);
      this.#refusals++;
      this.#views.markTried(contact.id);
      this.search(now);
    } else if (this.#views.isFull && handshake.purpose === "search") {
      // Other peers have answered first.
      this.#handshakes.say(now, handshake, "parting", disconnect);
      this.#views.remember(contact);
    } else {
      this.#makeRoom(now, handshake);
      this.#admit(now, handshake);
    }
    return true;
  }

  // Becoming neighbors

  /** Asks the other side to become a neighbor, if one is still needed. */
  #request(now: number, handshake: Handshake, contact: Contact): void {
    const { purpose } = handshake;
    // `answered` checks whether the peer was unknown, so it must run before `remember`.
    const isUrgent = purpose === "call" || (purpose === "recall" && this.#reconnect.answered(handshake));
    this.#views.remember(contact);
    const isAsked = this.#handshakes.searches(contact.id).some(({ state }) => state === "asked");
    const isWanted = !this.#views.isFull || isUrgent || purpose === "near";
    if (!isWanted || isAsked || this.#views.neighbor(contact.id) !== undefined) {
      this.#handshakes.close(handshake);
      this.#views.markTried(contact.id);
      this.search(now);
    } else {
      // A few peers that all lack neighbors may be cut off from the network together.
      const isInNeed = this.neighbors.length === 0 || (this.#views.isShort && this.#refusals > 0);
      const priority = isUrgent || isInNeed ? "high" : "low";
      this.#handshakes.say(now, handshake, "asked", { type: "neighbor-request", priority });
    }
  }

  /**
   * A peer asks to become a neighbor.
   *
   * When two peers dial each other at the same time, the link dialed by the lower id wins. If both have sent their
   * requests, the higher id accepts the other's request and drops its own. A peer that has not sent its request yet
   * does not send it.
   */
  #requested(now: number, handshake: Handshake, priority: "high" | "low"): void {
    const contact = handshake.contact!;
    const crossing = this.#handshakes.searches(contact.id).find(({ state }) => state === "asked");
    const known = this.#views.neighbor(contact.id);
    const isOurs = crossing !== undefined && this.#self.id < contact.id;
    if (crossing !== undefined && !isOurs) this.#handshakes.close(crossing);
    // This peer's own request wins, or has already been accepted.
    if (isOurs || (known !== undefined && handshake.since <= known.since)) {
      this.#handshakes.close(handshake);
      return;
    }
    if (known !== undefined) {
      // A neighbor that asks again has lost the old link.
      this.#io.close(known.link);
      this.#removeNeighbor(now, known, "parted");
    }
    // The places of peers that were asked, but have not answered, stay reserved.
    const asked = this.#handshakes.searches().filter(({ state }) => state === "asked").length;
    const isFull = this.neighbors.length + asked >= this.#views.neighborsMax;
    if (priority === "low" && isFull && this.#replacedBy(now, handshake) === undefined) {
      this.#handshakes.say(now, handshake, "parting", { type: "neighbor-reply", accepted: false });
      this.search(now);
      return;
    }
    const mayRefer = this.#views.isFull && (handshake.capabilities & topicsCapability) !== 0;
    if (mayRefer && !this.#evictions.take(now, 1)) {
      this.#io.send(handshake.link, { type: "shuffle-reply", contacts: this.#views.tell() });
      this.#handshakes.say(now, handshake, "parting", { type: "neighbor-reply", accepted: false });
      return;
    }
    for (const dial of this.#handshakes.searches(contact.id)) this.#handshakes.close(dial);
    this.#makeRoom(now, handshake);
    this.#io.send(handshake.link, { type: "neighbor-reply", accepted: true });
    this.#admit(now, handshake);
  }

  #admit(now: number, handshake: Handshake): void {
    const contact = handshake.contact!;
    this.#handshakes.remove(handshake);
    const { link, epoch, rttMs, capabilities } = handshake;
    const ip = ipOf(handshake);
    const neighbor = this.#views.addNeighbor({ contact, link, epoch, since: now, ip, rttMs, capabilities });
    this.isAlone = false;
    this.#evictor = undefined;
    this.#io.emit(now, { type: "neighbor-up", neighbor });
    this.#joined(now);
    this.#reconnect.found(contact);
    this.#fruitless = 0;
    if (this.#views.isFull) this.#searchTimer.clear();
    else this.search(now);
  }

  /** Drops a neighbor if necessary: one much farther away than the new one, or one that the fewest trees use. */
  #makeRoom(now: number, newcomer: Handshake): void {
    if (!this.#views.isFull) return;
    const expendable = this.#views.expendable(ipOf(newcomer));
    const candidates = sample(this.#io.random, expendable, expendable.length);
    const uses = candidates.map((candidate) => this.#ask.usesOf(now, candidate));
    const dropped = this.#replacedBy(now, newcomer) ?? candidates[uses.indexOf(Math.min(...uses))]!;
    // A newcomer has room. If the dropped neighbor links to it, nobody has to search, and nobody is refused.
    const { id, address } = newcomer.contact!;
    if (newcomer.purpose === "accepted")
      this.#io.send(dropped.link, { type: "shuffle-reply", contacts: [{ id, address }] });
    this.#part(now, dropped);
  }

  #replacedBy(now: number, newcomer: Handshake): Neighbor | undefined {
    return this.#views.replacedBy(now, ipOf(newcomer), newcomer.rttMs);
  }

  #part(now: number, neighbor: Neighbor): void {
    this.#io.send(neighbor.link, disconnect);
    this.#removeNeighbor(now, neighbor, "parted");
    this.#handshakes.partFrom(now, neighbor.link, neighbor.contact);
    this.#views.remember(neighbor.contact);
  }

  /** Says goodbye and closes the link. Without a goodbye the other side would take it for broken, and dial again. */
  #dismiss(now: number, neighbor: Neighbor, reason: UnlinkReason): void {
    this.#io.send(neighbor.link, disconnect);
    this.#io.close(neighbor.link);
    this.#removeNeighbor(now, neighbor, "parted", reason);
  }

  #removeNeighbor(now: number, neighbor: Neighbor, how: Loss, reason: UnlinkReason = "gone"): void {
    this.#views.removeNeighbor(neighbor);
    this.#io.emit(now, { type: "neighbor-down", neighbor, how, reason });
  }

  /** A neighbor is gone without a goodbye. */
  #lose(now: number, neighbor: Neighbor, how: "closed" | "lost", reason?: DropReason): void {
    this.#removeNeighbor(now, neighbor, how, reason);
    this.markActive(now);
    this.#reconnect.lost(now, neighbor);
    if (this.neighbors.length === Math.floor(this.#views.neighborsMax / 2)) {
      // Many peers may have failed. A peer whose contacts are all dead can only be found by others, so this one
      // shuffles with every contact that it knows.
      this.#toShuffle = this.#views.withOusted();
      this.#shuffleTimer.setBy(now + jittered(this.#io.random, hurryMs));
    }
    this.#searchAnew(now);
  }

  // Shuffles

  #shuffleNext(now: number): void {
    const { random } = this.#io;
    const next = this.#toShuffle.pop();
    const pauseMs = nearly(random, shuffleMs * this.#stillness.factor(now));
    this.#shuffleTimer.setWithSlack(now, now + (next === undefined ? pauseMs : jittered(random, hurryMs)));
    const contact = next ?? (this.#handshakes.isSearchSlow(now) ? undefined : this.#views.anyContact());
    const isExchange = this.#views.isFull && now >= this.#exchangeAt && this.#io.admission.permits("optional");
    if (contact === undefined || !isExchange) this.#shuffle(now, contact);
    else {
      this.#exchangeAt = Number.POSITIVE_INFINITY;
      this.#dial(now, "call", contact);
    }
  }

  /**
   * Shuffles with a contact, or else with a neighbor. A full directory has all contacts, so a shuffle is then worth a
   * handshake only to find a nearer neighbor.
   */
  #shuffle(now: number, contact: Contact | undefined): void {
    const [neighbor] = sample(this.#io.random, this.neighbors, 1);
    const isWorthDial = this.#views.hasFarNeighbors(now) && this.#io.admission.permits("optional");
    if (contact !== undefined && (isWorthDial || !this.#ask.isLarge?.())) this.#dial(now, "shuffle", contact);
    else if (neighbor !== undefined) this.#io.send(neighbor.link, this.#makeShuffle());
  }

  #makeShuffle(): Message {
    return { type: "shuffle", contacts: this.#views.tell() };
  }

  /** Dials a peer, unless it is a neighbor or may soon be one. */
  #dial(now: number, purpose: "shuffle" | "call" | "near", contact: Contact): void {
    if (this.#views.neighbor(contact.id) !== undefined || this.#handshakes.searches(contact.id).length > 0) return;
    this.#handshakes.dial(now, purpose, contact);
  }

  // Searching for neighbors

  /** Restarts the search for neighbors. All contacts may be tried again, except `butNot`. */
  #searchAnew(now: number, butNot?: PeerId): void {
    this.#searchTimer.clear();
    this.#refusals = 0;
    this.#views.newSearch();
    if (butNot !== undefined) this.#views.markTried(butNot);
    this.search(now);
  }

  /**
   * Asks the next contacts, unless there are enough neighbors or the search pauses. After `seed-found`, call it once
   * that seed is asked. Before that, this peer would take itself for alone.
   */
  search(now: number): void {
    const { neighborsMax, isFull } = this.#views;
    const count = this.neighbors.length;
    if (!this.#isStarted || isFull || this.#searchTimer.isOn) return;
    let searches = this.#handshakes.searches().filter(({ purpose }) => purpose === "search").length;
    while (searches < searchesMax && count + searches < neighborsMax) {
      if (this.#refusals >= refusalsMax && count > 0) break;
      const successor = this.#successor;
      this.#successor = undefined;
      const next = this.#views.tryNext(successor);
      if (next === undefined) break;
      const isSpare = count > 0 && count + searches === neighborsMax - 1 && next !== successor && this.#ask.isLarge?.();
      if (next !== successor && this.#makesDoWith(count + searches)) break;
      if (isSpare && (!this.#io.admission.permits("optional") || !this.#spareDials.take(now, 1))) break;
      // The start addresses are the bottleneck of a slow start. The first neighbor will bring other contacts.
      if (typeof next === "string" && count > 0 && this.#handshakes.isSearchSlow(now)) break;
      const address = typeof next === "string" ? next : next.address;
      const id = typeof next !== "string" && this.#ask.isUndialable?.(next.id) ? next.id : undefined;
      if (this.#handshakes.searches(id).some((one) => one.address === address)) continue;
      if (typeof next !== "string" && !this.#failedDials.take(now, 0)) continue;
      if (!this.#handshakes.dial(now, "search", next)) {
        // There were too many dials lately. But contacts are left, so this peer is not lonely.
        if (searches === 0) this.#searchLater(now);
        return;
      }
      searches++;
    }
    if (searches > 0) return;
    this.#searchLater(now);
    // Other peers may know more contacts. Without a budget to dial them, each reply would only start the next shuffle.
    const needsContacts = count > 0 && !this.#makesDoWith(count);
    if (needsContacts && this.#failedDials.take(now, 0)) this.#shuffle(now, this.#views.anyContact());
    if (count > 0 && this.passive.length > 0) return;
    this.checkAlone(now);
    this.#io.emit(now, { type: "lonely" });
  }

  /** Under overload half of the neighbors suffice. The free places take newcomers without a refusal or an eviction. */
  #makesDoWith(neighbors: number): boolean {
    return !this.#io.admission.permits("redundant") && 2 * neighbors > this.#views.neighborsMax;
  }

  #searchLater(now: number): void {
    const maxMs = this.neighbors.length === 0 ? retryAloneMaxMs : retryMaxMs;
    const pauseMs = backoffMs(this.#fruitless++, retryMinMs, maxMs);
    this.#searchTimer.set(now + jittered(this.#io.random, pauseMs));
  }

  /** A handshake has failed, and its link is closed. */
  #failed(now: number, handshake: Handshake, reason: DownReason | HelloFailure): void {
    const { purpose, contact, state, address } = handshake;
    if (state === "parting" || purpose === "accepted" || purpose === "identify") return;
    if (reason === "mismatched" || reason === "self" || reason === "seed") {
      this.#reconnect.found({ address });
      this.#views.forgetAddress(address);
      // Only if nothing but the address was known: a seed may also have taken the port of a peer that is gone.
      if (reason === "seed" && contact === undefined) {
        this.#io.emit(now, { type: "seed-found", address });
        return;
      }
    } else if (contact === undefined) this.#io.emit(now, { type: "address-failed", address, reason });
    else if (state !== "asked") {
      if (purpose === "search") this.#failedDials.spend(now, 1);
      // A lost peer that is still missing is not a change.
      if (purpose !== "recall") this.markActive(now);
      this.#io.emit(now, { type: "dial-failed", contact, reason });
    }
    if (contact !== undefined) {
      // A peer that has said hello is alive: it may have closed the link because two requests crossed. A local failure
      // says nothing about the peer.
      if (reason === "local" || reason === "untrusted" || state === "asked") this.#views.markTried(contact.id);
      else this.#views.forget(contact.id);
    }
    // All other contacts may be behind NAT. A peer without neighbors hears no accusation while it times out on each.
    if (reason === "timeout" && this.#evictor !== undefined && this.passive.some(({ id }) => id === this.#evictor!.id))
      this.call(now, this.#evictor);
    this.search(now);
  }
}

const ipOf = ({ address }: Handshake) => splitAddress(address).ip;

const disconnect: Message = { type: "disconnect" };
