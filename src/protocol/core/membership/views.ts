/**
 * The two views of HyParView: the peers that one peer knows. No peer is in both.
 * - The **active view** holds the neighbors: some five, with an open link to each.
 * - The **passive view** holds some thirty contacts in reserve. They replace lost neighbors.
 *
 * Shuffles keep the passive view a random sample of the live peers: two peers send each other some of their contacts.
 * Both prefer to forget contacts that they have sent. So contacts move through the network, and do not multiply.
 */

import type { OverlayConfig } from "../config.ts";
import type { Address } from "../model/address.ts";
import type { Contact, Neighbor, PeerId } from "../model/identity.ts";
import { type Random, sample } from "../random.ts";

/** This many neighbors may share an IP before they are evicted in favor of peers with other IPs. */
const fairShare = 2;
/** A contact replaces a neighbor only if the neighbor's round trip is this many times as long. */
const nearerTimes = 2;
/** The neighbor's round trip must also be longer by this much, because a smaller gain is not worth a replacement. */
const nearerMs = 10;
/** One slow reply says little, so a neighbor is measured for this long before a nearer contact may replace it. */
const measuringMs = 30_000;
/** This many of the farthest neighbors are not replaced by nearer ones: they connect distant sites. */
const farKept = 1;
/** Contacts sent in a shuffle, as in HyParView. */
const contactsNamed = 7;
/** How many contacts are remembered after their eviction from the passive view: about as many as one shuffle brings. */
const oustedMax = 8;
/** The most addresses of peers that are remembered. */
const addressesMax = 64;

/**
 * Holds both views, and which contacts the current search has tried. Each neighbor has a slot of its own.
 *
 * Specification: docs/internals/protocol/membership.md, "Neighbors".
 */
export class Views {
  readonly #neighbors: Neighbor[] = [];
  /** The active view, ordered by slot. Copy it before any call that may change it. */
  readonly neighbors: readonly Neighbor[] = this.#neighbors;
  readonly #passive: Contact[] = [];
  /** The passive view, in no order. */
  readonly passive: readonly Contact[] = this.#passive;
  readonly neighborsMax: number;
  readonly #self: Contact;
  readonly #config: OverlayConfig;
  readonly #random: Random;
  readonly #isUndialable: (id: PeerId) => boolean;
  readonly #addresses: Address[] = [];
  /** Addresses at which peers are expected, but whose ids are unknown. */
  readonly addresses: readonly Address[] = this.#addresses;
  /** Contacts and addresses asked in the current search for neighbors. */
  readonly #tried = new Set<PeerId | Address>();
  /** The ids and addresses that {@link rememberUntried} has accepted in the current search. */
  readonly #offered = new Set<PeerId | Address>();
  /** Contacts sent in the last shuffle. */
  #lastShuffled: readonly Contact[] = [];
  /** The contacts that were last evicted from the passive view. */
  readonly #ousted: Contact[] = [];

  /** @param isUndialable - whether a peer is behind NAT, and so may have the same private address as another */
  constructor(self: Contact, config: OverlayConfig, random: Random, isUndialable = (_id: PeerId) => false) {
    this.#isUndialable = isUndialable;
    this.#self = self;
    this.#config = config;
    this.neighborsMax = config.activeViewMax;
    this.#random = random;
  }

  get isFull(): boolean {
    return this.#neighbors.length >= this.neighborsMax;
  }

  /** Whether this peer has fewer than half of the neighbors that it may have. */
  get isShort(): boolean {
    return this.#neighbors.length * 2 < this.neighborsMax;
  }

  neighbor(id: PeerId): Neighbor | undefined {
    return this.#neighbors.find(({ contact }) => contact.id === id);
  }

  /** Adds a neighbor, in the lowest free slot. */
  addNeighbor(linked: Omit<Neighbor, "slot">): Neighbor {
    let slot = 0;
    while (this.#neighbors[slot]?.slot === slot) slot++;
    const neighbor = { ...linked, slot, isCongested: false };
    this.#neighbors.splice(slot, 0, neighbor);
    this.forget(linked.contact.id);
    return neighbor;
  }

  removeNeighbor(neighbor: Neighbor): void {
    this.#neighbors.splice(this.#neighbors.indexOf(neighbor), 1);
  }

  /**
   * The neighbors that may be evicted for a newcomer with this IP when all slots are taken. If two or more neighbors
   * have the newcomer's IP, they are the candidates. Otherwise the candidates are the neighbors on any IP that three or
   * more of them share. If there is no such IP, all neighbors are candidates.
   */
  expendable(ip: string): readonly Neighbor[] {
    const on = (one: string) => this.#neighbors.filter((neighbor) => neighbor.ip === one);
    const own = on(ip);
    if (own.length >= fairShare) return own;
    const crowd = this.#neighbors.filter((neighbor) => on(neighbor.ip).length > fairShare);
    return crowd.length > 0 ? crowd : this.#neighbors;
  }

  /** The neighbor to evict for a much nearer contact; undefined if there is none, or slots are free. */
  replacedBy(now: number, ip: string, rttMs: number): Neighbor | undefined {
    if (!this.isFull) return undefined;
    const farthestFirst = [...this.#neighbors].sort((a, b) => b.rttMs - a.rttMs);
    const expendable = this.expendable(ip);
    return farthestFirst
      .slice(farKept)
      .filter((neighbor) => now - neighbor.since >= measuringMs && expendable.includes(neighbor))
      .find((neighbor) => neighbor.rttMs >= Math.max(rttMs * nearerTimes, rttMs + nearerMs));
  }

  /** Whether a much nearer contact could replace a neighbor. */
  hasFarNeighbors(now: number): boolean {
    return (
      this.#neighbors.filter(({ rttMs, since }) => rttMs > nearerMs && now - since >= measuringMs).length > farKept
    );
  }

  /**
   * Adds a contact to the passive view, unless it is a neighbor. Only one peer can be at an address, but an attacker
   * could invent many contacts there, so the new contact replaces one with the same id or address. In a full view it
   * replaces a contact sent in the last shuffle, or else a random one.
   */
  remember(contact: Contact): void {
    const passive = this.#passive;
    const { id, address } = contact;
    const max = this.#config.passiveViewMax;
    const isAt = (one: Contact) => one.address === address && !this.#isUndialable(id) && !this.#isUndialable(one.id);
    if (id === this.#self.id || isAt(this.#self) || max === 0 || this.neighbor(id) !== undefined) return;
    let index = passive.findIndex((one) => one.id === id || isAt(one));
    if (index < 0 && passive.length < max) index = passive.length;
    if (index < 0) {
      index = passive.findIndex((one) => this.#lastShuffled.some((other) => other.id === one.id));
      if (index < 0) index = this.#random.below(max);
      this.#ousted.push(passive[index]!);
      if (this.#ousted.length > oustedMax) this.#ousted.shift();
    }
    passive[index] = contact;
  }

  /**
   * Remembers the contacts that this search has not seen or tried yet. Each address counts once, because a crash loop
   * leaves many ids at one address.
   *
   * @returns whether there was such a contact
   */
  rememberUntried(contacts: readonly Contact[]): boolean {
    const before = this.#offered.size;
    for (const contact of contacts) {
      const place = this.#isUndialable(contact.id) ? contact.id : contact.address;
      const isLinked = this.#neighbors.some(({ contact: { id, address } }) => id === contact.id || address === place);
      if (isLinked || this.#offered.has(place) || this.#tried.has(contact.id)) continue;
      this.#offered.add(place);
      this.remember(contact);
    }
    return this.#offered.size > before;
  }

  /**
   * Offers the n-th of a stream of contacts. Each has the same chance to be in the passive view (reservoir sampling).
   */
  sample(contact: Contact, n: number): void {
    const max = this.#config.passiveViewMax;
    if (this.#passive.length < max || this.#random.below(n) < max) this.remember(contact);
  }

  /**
   * Contacts to send in a shuffle. Neighbors are sent only if contacts are few. Otherwise peers would link to their
   * neighbors' neighbors, and the network would split into cliques.
   */
  pickForShuffle(): readonly Contact[] {
    const contacts = sample(this.#random, this.#passive, contactsNamed);
    const neighbors = sample(this.#random, this.#neighbors, contactsNamed - contacts.length);
    this.#lastShuffled = [...contacts, ...neighbors.map(({ contact }) => contact)];
    return this.#lastShuffled;
  }

  /** Removes a contact from the passive view. */
  forget(id: PeerId): void {
    const index = this.#passive.findIndex((one) => one.id === id);
    if (index >= 0) this.#passive.splice(index, 1);
  }

  /** Remembers the address of a peer. If there are too many, it replaces the newest one. */
  rememberAddress(address: Address): void {
    if (address === this.#self.address || this.#addresses.includes(address)) return;
    if (this.#addresses.length >= addressesMax) this.#addresses.pop();
    this.#addresses.push(address);
  }

  forgetAddress(address: Address): void {
    const index = this.#addresses.indexOf(address);
    if (index >= 0) this.#addresses.splice(index, 1);
  }

  /** A random contact of the passive view; undefined if it is empty. */
  anyContact(): Contact | undefined {
    return sample(this.#random, this.#passive, 1)[0];
  }

  /**
   * The passive view, plus the contacts last evicted from it. After a mass failure those may be the only live ones,
   * because the contacts that replaced them may have died together with the peer that sent them.
   */
  withOusted(): Contact[] {
    return [...new Set([...this.#passive, ...this.#ousted])];
  }

  /** Starts a new search for neighbors, in which no contact has been tried. */
  newSearch(): void {
    this.#tried.clear();
    this.#offered.clear();
  }

  /**
   * Picks a random contact that this search has not tried, and marks it as tried. Undefined if there is none. Thousands
   * of peers may know the same three addresses, so plain addresses are used only if neighbors are few or there are no
   * contacts.
   */
  tryNext(preferred?: Contact): Contact | Address | undefined {
    const isUntried = (one: Contact | Address) => !this.#tried.has(keyOf(one));
    const isUnlinked = (one: Address) => this.#neighbors.every(({ contact }) => contact.address !== one);
    const addresses = this.isShort || this.#passive.length === 0 ? this.#addresses.filter(isUnlinked) : [];
    const untried = this.#passive.filter(isUntried);
    const choices: readonly (Contact | Address)[] = untried.length > 0 ? untried : addresses.filter(isUntried);
    const next = untried.find((one) => one === preferred) ?? sample(this.#random, choices, 1)[0];
    if (next !== undefined) this.#tried.add(keyOf(next));
    return next;
  }

  isTried(id: PeerId): boolean {
    return this.#tried.has(id);
  }

  markTried(one: PeerId | Address): void {
    this.#tried.add(one);
  }
}

function keyOf(one: Contact | Address): PeerId | Address {
  return typeof one === "string" ? one : one.id;
}
