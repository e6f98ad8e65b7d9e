import type { ComponentContext } from "../component.ts";
import type { OverlayConfig } from "../config.ts";
import type { DownReason, LinkId } from "../effects.ts";
import { type Handshake, Handshakes, type HelloFailure } from "../links/handshake.ts";
import type { HelloSelf } from "../links/hello.ts";
import { type Address, withIp } from "../model/address.ts";
import { capabilitiesOf } from "../model/capabilities.ts";
import type { Contact, Neighbor, PeerId } from "../model/identity.ts";
import type { Message } from "../model/message.ts";
import type { PeerRecord } from "../model/record.ts";
import { sample } from "../random.ts";
import { TokenBucket } from "../timing/rate-limits.ts";
import { DiscoveredAddresses } from "./discovered-addresses.ts";
import { InboundDispatcher } from "./inbound-dispatcher.ts";
import { NeighborSearch } from "./neighbor-search.ts";
import {
  type DropReason,
  dialUnlessLinked,
  ipOf,
  type Loss,
  type OverlayContext,
  type OverlayEvent,
  type OverlaySources,
  type UnlinkReason,
} from "./overlay-context.ts";
import { Reconnect } from "./reconnect.ts";
import { Rescue } from "./rescue.ts";
import { Shuffler } from "./shuffler.ts";
import { UntriedAddresses } from "./untried-addresses.ts";
import { Views } from "./views.ts";

/**
 * Rate limit for evicting a neighbor in favor of another peer. Each new neighbor gets a copy of the member list, so a
 * peer through which a whole fleet joins would do little else. Above the limit, this peer refers newcomers to other
 * peers instead.
 */
const evictionsPerSecond = 2;
const evictionsBurst = 3;

/**
 * Chooses a peer's neighbors, so that the network stays connected when peers fail.
 *
 * This is HyParView (Leitão, Pereira, Rodrigues, DSN 2007). With five random links per peer, a network survives the
 * failure of half its peers. {@link NeighborSearch} finds candidates, {@link Shuffler} refreshes the backup contacts,
 * and {@link InboundDispatcher} handles their frames. This class admits and evicts neighbors:
 * - A peer without a free slot (a *full* peer) refuses a request, unless the requester has hardly any neighbors. In
 *   that case it evicts a neighbor, or refers the requester to other peers. So a new peer needs only one address.
 * - A peer whose neighbors are all silent takes one that answers, which {@link Rescue} finds.
 * - A full peer replaces a neighbor by a much nearer one, but keeps the farthest. X-BOT (Leitão, Marques, Pereira,
 *   Rodrigues, SRDS 2009) does the same with more messages.
 *
 * Only this class changes the active view. Each change emits one `neighbor-up` or `neighbor-down`, and the view never
 * exceeds `activeViewMax`. The overlay runs from {@link start} to {@link leave}, and otherwise closes incoming links.
 *
 * Specification: docs/internals/protocol/membership.md, "Neighbors".
 */
export class Overlay {
  readonly #self: Contact;
  readonly #sources: OverlaySources;
  readonly #io: ComponentContext<OverlayEvent>;
  readonly #views: Views;
  readonly #handshakes: Handshakes;
  readonly #reconnect: Reconnect;
  readonly #context: OverlayContext;
  readonly #discovered: DiscoveredAddresses;
  readonly #shuffler: Shuffler;
  readonly #search: NeighborSearch;
  readonly #rescue: Rescue;
  readonly #inbound: InboundDispatcher;
  readonly #evictions = new TokenBucket(evictionsPerSecond, evictionsBurst);
  /** The last neighbor, if it has evicted this peer and so left it alone. Cleared when a new neighbor is found. */
  #evictor: Contact | undefined;
  /** The active view. Copy it before any call that may change it. */
  readonly neighbors: readonly Neighbor[];
  /** The passive view. */
  readonly passive: readonly Contact[];
  #isAlone = false;
  #isRunning = false;
  #isJoined = false;
  #awaitsDiscovery = false;
  /** The number of joins that the member list has reported so far. */
  #joins = 0;

  constructor(self: HelloSelf, config: OverlayConfig, sources: OverlaySources, io: ComponentContext<OverlayEvent>) {
    this.#self = self.contact;
    this.#sources = sources;
    this.#io = io;
    this.#views = new Views(self.contact, config, io.random, sources.isUndialable);
    this.neighbors = this.#views.neighbors;
    this.passive = this.#views.passive;
    this.#handshakes = new Handshakes(self, io, (now, handshake, reason) =>
      this.#onHandshakeFailed(now, handshake, reason),
    );
    this.#reconnect = new Reconnect(this.#handshakes, sources, io);
    const untried = new UntriedAddresses(io);
    this.#context = {
      views: this.#views,
      handshakes: this.#handshakes,
      reconnect: this.#reconnect,
      untried,
      sources,
      io,
    };
    this.#discovered = new DiscoveredAddresses(self.contact.id, this.#context);
    this.#shuffler = new Shuffler(this.#context);
    this.#search = new NeighborSearch(this.#context, this.#shuffler, {
      isRunning: () => this.#isRunning,
      onExhausted: (now) => this.checkAlone(now),
    });
    this.#rescue = new Rescue(this.#context);
    this.#inbound = new InboundDispatcher(self, this.#context, this.#search, this.#shuffler, {
      onCandidate: (now, handshake, contact) => this.#request(now, handshake, contact),
      onRequest: (now, handshake, priority) => this.#onRequest(now, handshake, priority),
      onReply: (now, handshake, isAccepted) => this.#onReply(now, handshake, isAccepted),
    });
  }

  /** Whether this peer knows no other peer, and the seeds named none. */
  get isAlone(): boolean {
    return this.#isAlone;
  }

  /** Whether the application's `peers` function has yet to answer or fail for the first time. */
  get awaitsDiscovery(): boolean {
    return this.#awaitsDiscovery;
  }

  /** When the oldest open dial for a neighbor began; `Infinity` if there is none. */
  get searchingSince(): number {
    return this.#handshakes.searches().find(({ purpose }) => purpose === "search")?.since ?? Number.POSITIVE_INFINITY;
  }

  neighborOn(link: LinkId): Neighbor | undefined {
    // This runs for every frame, so it uses a plain loop to avoid the callback of `find`.
    const { neighbors } = this;
    for (let i = 0; i < neighbors.length; i++) if (neighbors[i]!.link === link) return neighbors[i];
    return undefined;
  }

  /** Joins through any of these addresses. Without addresses this peer is the first one, or gets contacts by `meet`. */
  start(now: number, addresses: readonly Address[], awaitsDiscovery = false, joinTimeoutMs = 0): void {
    this.#isRunning = true;
    this.#awaitsDiscovery = awaitsDiscovery;
    this.#shuffler.start(now);
    this.#context.untried.start(now, joinTimeoutMs);
    for (const address of addresses) this.meetAddress(address);
    this.#onListed(now, addresses);
    this.#expect(now, addresses);
  }

  /** A name resolved to these addresses. Ignored if the name is a seed's. */
  onResolved(now: number, name: Address, addresses: readonly Address[]): void {
    if (!this.#isRunning || !this.#views.addresses.includes(name)) return;
    this.#discovered.onResolved(name, addresses);
    this.#expect(now, addresses);
  }

  /** The application's `peers` function has returned these addresses. Undefined if it has failed. */
  onDiscovered(now: number, addresses: readonly Address[] | undefined): void {
    if (!this.#isRunning) return;
    const isFirst = this.#awaitsDiscovery;
    this.#awaitsDiscovery = false;
    const hasNews = addresses !== undefined && this.#discovered.replace(now, addresses);
    if (addresses !== undefined) this.#onListed(now, addresses);
    if ((isFirst || hasNews) && this.#views.isShort) this.#search.restart(now);
  }

  /** Makes the join dial all addresses that the application has listed. Call it after the views have taken their share. */
  #onListed(now: number, addresses: readonly Address[]): void {
    if (this.#isJoined) return;
    const others = addresses.filter((address) => address !== this.#self.address);
    const fitsViews = others.every((address) => this.#views.addresses.includes(address));
    this.#context.untried.replace(now, others, fitsViews);
  }

  /** Remembers addresses at which peers are expected. An unknown peer at such an address may be across a partition. */
  #expect(now: number, addresses: readonly Address[]): void {
    this.#reconnect.expect(now, addresses);
    for (const address of addresses) this.meetAddress(address);
    this.#search.resume(now);
  }

  /** See {@link NeighborSearch.meet}. */
  meet(now: number, contacts: readonly Contact[]): void {
    this.#search.meet(now, contacts);
  }

  /** See {@link NeighborSearch.onSeedContacts}. */
  onSeedContacts(now: number, contacts: readonly Contact[], roundTripMs: number): void {
    this.#search.onSeedContacts(now, contacts, roundTripMs);
  }

  /** See {@link NeighborSearch.fallBackOn}. */
  fallBackOn(now: number, contacts: readonly Contact[]): void {
    this.#search.fallBackOn(now, contacts);
  }

  /** Resumes the search after `seed-found`. Register with that seed first, or this peer concludes that it is alone. */
  search(now: number): void {
    this.#search.resume(now);
  }

  /** Remembers an address without an id, for the next search. */
  meetAddress(address: Address): void {
    this.#views.rememberAddress(address);
  }

  /**
   * The member that runs at an address, which may be this peer. A member may advertise another address than the one that
   * the application has named, and only its hello shows that. So an unknown address is dialed, for a later call.
   */
  memberAt(now: number, address: Address): PeerId | undefined {
    // A name is never dialed at this peer's own address, so no hello would come.
    if (address === withIp(this.#self.address, "localhost")) return this.#self.id;
    const members = [this.#self, ...this.#sources.known()];
    const sighted = this.#reconnect.sightingAt(address);
    const member = members.find(({ id }) => id === sighted) ?? members.find((one) => one.address === address);
    if (member === undefined && this.#isRunning) this.identify(now, address);
    return member?.id;
  }

  /** Dials an address only for the hello, as when another process has used this peer's id there, and may still run. */
  identify(now: number, address: Address): void {
    const isDialing = this.#handshakes.all.some((one) => one.purpose === "identify" && one.address === address);
    if (!isDialing) this.#handshakes.dial(now, "identify", address);
  }

  /**
   * Reports that this peer is alone, once all contacts and seeds were asked. A paused peer fails every dial, so a
   * search without success says nothing while a peer is still listed. Failure detection must declare that peer dead
   * first.
   */
  checkAlone(now: number): void {
    const { untried, handshakes } = this.#context;
    // The dials of a long list may never all end at once. So after the join timeout, only an answered one counts.
    const isSearching = untried.isOverdue(now)
      ? handshakes.awaitedSearches().length > handshakes.unansweredSearches().length
      : untried.isPending(now) || Number.isFinite(this.searchingSince);
    const hasProspects = this.neighbors.length > 0 || this.passive.length > 0 || isSearching;
    if (this.#awaitsDiscovery) return;
    if (!hasProspects && !this.#sources.isWaitingForSeeds() && !this.#sources.listsOthers?.()) this.becomeAlone(now);
  }

  /** Concludes that there is no other peer. The neighbor search continues, but the join no longer waits for it. */
  becomeAlone(now: number): void {
    if (this.#isAlone || !this.#isRunning) return;
    this.#isAlone = true;
    this.#io.emit(now, { type: "alone" });
    this.#joined(now);
  }

  #joined(now: number): void {
    if (this.#isJoined) return;
    this.#isJoined = true;
    this.#context.untried.end();
    this.#io.emit(now, { type: "joined", alone: this.#isAlone });
  }

  /** Makes a contact a neighbor, even if both sides must evict one, for example to heal a partition. */
  forceNeighbor(now: number, { id, address }: Contact): void {
    if (this.#isRunning) dialUnlessLinked(now, this.#context, "call", { id, address });
  }

  /** A neighbor has missed a probe or is gone, so none that answers may be left. */
  checkNeighbors(now: number): void {
    if (this.#isRunning) this.#rescue.dialIfNeeded(now);
  }

  /** Links to a peer that has just answered again. An earlier dial to it would wait seconds for TCP's next attempt. */
  onPathRestored(now: number, contact: Contact): void {
    for (const dial of this.#handshakes.searches(contact.id))
      if (dial.state === "dialing") this.#handshakes.close(dial);
    this.forceNeighbor(now, contact);
  }

  /**
   * The member list has changed. It provides more contacts than shuffles do, and learns sooner which peers have ended.
   */
  onMemberChanged(now: number, change: string, { id, address }: Contact): void {
    this.#shuffler.markActive(now);
    if (!this.#sources.hasFullDirectory || !this.#isRunning) return;
    if (change === "join") this.#views.sample({ id, address }, ++this.#joins);
    else if (change === "leave") this.#views.forget(id);
    if (change === "leave" || change === "dead")
      this.#reconnect.onPeerEnded(now, { id, address }, this.#views.addresses);
  }

  linkUp(now: number, link: LinkId, remote: Address): void {
    if (this.#isRunning) this.#handshakes.linkUp(now, link, remote);
    else this.#io.close(link);
    this.#search.onDialAnswered();
  }

  linkDown(now: number, link: LinkId, reason: DownReason): void {
    const neighbor = this.neighborOn(link);
    if (neighbor === undefined) this.#handshakes.linkDown(now, link, reason);
    else if (reason !== "local") this.#lose(now, neighbor, reason === "closed" ? "closed" : "lost");
    else {
      // The fault is local, such as a changed IP, so the neighbor needs no health check. Reconnect at once: it must
      // learn the new address before it accuses this peer.
      this.#removeNeighbor(now, neighbor, "parted");
      this.#reconnect.onNeighborLost(now, neighbor);
      this.forceNeighbor(now, neighbor.contact);
    }
  }

  /** Drops a neighbor that has failed or misbehaved. */
  drop(now: number, neighbor: Neighbor, reason: DropReason): void {
    if (!this.neighbors.includes(neighbor)) return;
    if (reason === "silent" || reason === "unresponsive") {
      this.#io.close(neighbor.link);
      this.#lose(now, neighbor, "lost", reason);
    } else {
      this.#dismiss(now, neighbor, reason);
      this.#search.restart(now, neighbor.contact.id);
    }
  }

  /** Says goodbye to a neighbor, and links to it or to another peer again. See `renew` of `Core`. */
  renew(now: number, link: LinkId): boolean {
    const neighbor = this.neighborOn(link);
    if (neighbor === undefined) return false;
    // Renew one link at a time. While the previous neighbor is being replaced, the driver will ask again.
    if (Number.isFinite(this.searchingSince)) return true;
    this.#disconnect(now, neighbor);
    this.#search.restart(now);
    return true;
  }

  /**
   * Says goodbye to all neighbors, and stops.
   *
   * @param last - this peer's last record, which its neighbors were sent. A peer that was asked to become a neighbor may
   * already count as one, and gets it too. It would otherwise take the closed link for a crash
   */
  leave(now: number, last?: PeerRecord): void {
    this.#isRunning = false;
    for (const { link, state } of this.#handshakes.searches()) {
      if (state !== "asked" || last === undefined) continue;
      this.#io.send(link, { type: "news", records: [last], ended: [], accusations: [] });
      this.#io.send(link, disconnect);
    }
    for (const neighbor of [...this.neighbors]) this.#dismiss(now, neighbor, "left");
    this.#handshakes.closeAll();
    this.#reconnect.leave();
    this.#shuffler.stop();
    this.#search.stop();
  }

  /**
   * Handles the overlay's messages from neighbors, and all messages from other peers on links passed to `linkUp`.
   *
   * @returns false if a neighbor sent an unexpected message
   */
  receive(now: number, link: LinkId, message: Message): boolean {
    const neighbor = this.neighborOn(link);
    if (neighbor !== undefined) return this.#fromNeighbor(now, neighbor, message);
    const handshake = this.#handshakes.on(link);
    if (handshake !== undefined) this.#inbound.receive(now, handshake, message);
    return true;
  }

  #fromNeighbor(now: number, neighbor: Neighbor, message: Message): boolean {
    switch (message.type) {
      case "shuffle":
        this.#io.send(neighbor.link, { type: "shuffle-reply", contacts: this.#views.pickForShuffle() });
        this.#search.meet(now, message.contacts);
        return true;
      case "shuffle-reply":
        this.#search.onNeighborShuffleReply(now, message.contacts);
        return true;
      case "disconnect":
        this.#io.close(neighbor.link);
        this.#removeNeighbor(now, neighbor, "parted");
        this.#views.remember(neighbor.contact);
        if (this.neighbors.length === 0) this.#evictor = neighbor.contact;
        this.#search.restart(now, neighbor.contact.id);
        return true;
      default:
        return false;
    }
  }

  // Becoming neighbors

  /** Asks the other side to become a neighbor, if one is still needed. */
  #request(now: number, handshake: Handshake, contact: Contact): void {
    const { purpose } = handshake;
    // `onAnswered` checks whether the peer was unknown, so it must run before `remember`.
    const isHealing = purpose === "recall" && this.#reconnect.onAnswered(handshake);
    const isUrgent = isHealing || purpose === "call" || (purpose === "rescue" && this.#rescue.wantsNeighbor);
    this.#views.remember(contact);
    const isAsked = this.#handshakes.searches(contact.id).some(({ state }) => state === "asked");
    const isWanted = isUrgent || purpose === "near" || (!this.#views.isFull && purpose !== "rescue");
    if (!isWanted || isAsked || this.#views.neighbor(contact.id) !== undefined) {
      this.#handshakes.close(handshake);
      this.#views.markTried(contact.id);
      this.#search.resume(now);
    } else {
      // If full peers kept refusing, a few peers could end up linked only to each other. So a peer that is short of
      // neighbors asks with high priority after a refusal.
      const isInNeed = this.neighbors.length === 0 || (this.#views.isShort && this.#search.wasRefused);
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
  #onRequest(now: number, handshake: Handshake, priority: "high" | "low"): void {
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
    // The slots of peers that were asked, but have not answered, stay reserved.
    const asked = this.#handshakes.searches().filter(({ state }) => state === "asked").length;
    const isFull = this.neighbors.length + asked >= this.#views.neighborsMax;
    if (priority === "low" && isFull && this.#replacedBy(now, handshake) === undefined) {
      this.#handshakes.say(now, handshake, "parting", { type: "neighbor-reply", accepted: false });
      this.#search.resume(now);
      return;
    }
    const mayRefer = this.#views.isFull && capabilitiesOf(handshake).topicTable;
    if (mayRefer && !this.#evictions.take(now, 1)) {
      this.#io.send(handshake.link, { type: "shuffle-reply", contacts: this.#views.pickForShuffle() });
      this.#handshakes.say(now, handshake, "parting", { type: "neighbor-reply", accepted: false });
      return;
    }
    for (const dial of this.#handshakes.searches(contact.id)) this.#handshakes.close(dial);
    this.#makeRoom(now, handshake);
    this.#io.send(handshake.link, { type: "neighbor-reply", accepted: true });
    this.#admit(now, handshake);
  }

  #onReply(now: number, handshake: Handshake, isAccepted: boolean): void {
    const contact = handshake.contact!;
    if (!isAccepted) {
      this.#handshakes.close(handshake);
      this.#search.onRefused(now, contact.id);
    } else if (this.#views.isFull && handshake.purpose === "search") {
      // Other peers have filled the active view since this request was sent.
      this.#handshakes.say(now, handshake, "parting", disconnect);
      this.#views.remember(contact);
    } else {
      this.#makeRoom(now, handshake);
      this.#admit(now, handshake);
    }
  }

  #admit(now: number, handshake: Handshake): void {
    const contact = handshake.contact!;
    this.#handshakes.remove(handshake);
    const { link, epoch, rttMs, capabilities } = handshake;
    const ip = ipOf(handshake);
    const neighbor = this.#views.addNeighbor({ contact, link, epoch, since: now, ip, rttMs, capabilities });
    this.#isAlone = false;
    this.#evictor = undefined;
    this.#io.emit(now, { type: "neighbor-up", neighbor });
    this.#joined(now);
    this.#reconnect.forget(contact);
    this.#search.onNeighborUp(now);
  }

  /** Drops a neighbor if necessary: a silent one, one much farther than the new one, or one that the fewest trees use. */
  #makeRoom(now: number, newcomer: Handshake): void {
    if (!this.#views.isFull) return;
    const silent = this.neighbors.find((neighbor) => this.#sources.isSilent?.(neighbor));
    if (silent !== undefined) {
      // The neighbor may be dead or beyond a partition, so it counts as lost. If it is only slow, it gets the goodbye.
      this.#dismiss(now, silent, "silent", "lost");
      this.#reconnect.onNeighborLost(now, silent);
      return;
    }
    const expendable = this.#views.expendable(ipOf(newcomer));
    const candidates = sample(this.#io.random, expendable, expendable.length);
    const uses = candidates.map((candidate) => this.#sources.usesOf(now, candidate));
    const dropped = this.#replacedBy(now, newcomer) ?? candidates[uses.indexOf(Math.min(...uses))]!;
    // The evicted neighbor would have to search for a free slot. The newcomer has some, so refer it there.
    const { id, address } = newcomer.contact!;
    if (newcomer.purpose === "accepted")
      this.#io.send(dropped.link, { type: "shuffle-reply", contacts: [{ id, address }] });
    this.#disconnect(now, dropped);
  }

  #replacedBy(now: number, newcomer: Handshake): Neighbor | undefined {
    return this.#views.replacedBy(now, ipOf(newcomer), newcomer.rttMs);
  }

  #disconnect(now: number, neighbor: Neighbor): void {
    this.#io.send(neighbor.link, disconnect);
    this.#removeNeighbor(now, neighbor, "parted");
    this.#handshakes.partFrom(now, neighbor.link, neighbor.contact);
    this.#views.remember(neighbor.contact);
  }

  /**
   * Says goodbye and closes the link. Without a goodbye the other side would consider the link broken, and dial again.
   */
  #dismiss(now: number, neighbor: Neighbor, reason: UnlinkReason, how: Loss = "parted"): void {
    this.#io.send(neighbor.link, disconnect);
    this.#io.close(neighbor.link);
    this.#removeNeighbor(now, neighbor, how, reason);
  }

  #removeNeighbor(now: number, neighbor: Neighbor, how: Loss, reason: UnlinkReason = "gone"): void {
    this.#views.removeNeighbor(neighbor);
    this.#io.emit(now, { type: "neighbor-down", neighbor, how, reason });
  }

  /** A neighbor is gone without a goodbye. */
  #lose(now: number, neighbor: Neighbor, how: "closed" | "lost", reason?: DropReason): void {
    this.#removeNeighbor(now, neighbor, how, reason);
    this.#shuffler.markActive(now);
    this.#reconnect.onNeighborLost(now, neighbor);
    if (this.neighbors.length === Math.floor(this.#views.neighborsMax / 2)) {
      this.#shuffler.shuffleWithAll(now);
    }
    this.#search.restart(now);
  }

  /** A handshake has failed, and its link is closed. */
  #onHandshakeFailed(now: number, handshake: Handshake, reason: DownReason | HelloFailure): void {
    const { purpose, contact, state, address } = handshake;
    if (state === "parting" || purpose === "accepted" || purpose === "identify") return;
    // The fault is probably local, so the failure says nothing about the contact.
    if (purpose === "rescue") return;
    if (reason === "mismatched" || reason === "seed") {
      this.#reconnect.forget({ address });
      this.#views.forgetAddress(address);
      // A seed may have taken the port of a peer that is gone, so use it only if no specific peer was expected here.
      if (reason === "seed" && contact === undefined) {
        this.#io.emit(now, { type: "seed-found", address });
        return;
      }
    } else if (contact === undefined) this.#io.emit(now, { type: "address-failed", address, reason });
    else if (state !== "asked") {
      if (purpose === "search") this.#search.onDialFailed(now, handshake);
      // Redials of lost peers fail for a day, and must not keep shuffles from slowing down.
      if (purpose !== "recall") this.#shuffler.markActive(now);
      this.#io.emit(now, { type: "dial-failed", contact, reason });
    }
    if (contact !== undefined) {
      // A peer that has said hello is alive: it may have closed the link because two requests crossed. A local failure
      // says nothing about the peer.
      if (reason === "local" || reason === "untrusted" || state === "asked") this.#views.markTried(contact.id);
      else this.#views.forget(contact.id);
    }
    // The other contacts may all be behind NAT, and each dial would time out. Without a neighbor, this peer cannot hear
    // and refute accusations meanwhile. So return to the peer that evicted it.
    if (reason === "timeout" && this.#evictor !== undefined && this.passive.some(({ id }) => id === this.#evictor!.id))
      this.forceNeighbor(now, this.#evictor);
    this.#search.resume(now);
  }
}

const disconnect: Message = { type: "disconnect" };
