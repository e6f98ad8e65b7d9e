/**
 * The peers that are registered with a seed, each for the length of a lease.
 *
 * Handling a registration must not get slower as the number of peers grows. So the same records are kept in several
 * orders: by arrival, by IP, by the end of their leases, and in two lists for random samples.
 */
import { peerDefaults } from "../core/config.ts";
import { type Address, splitAddress } from "../core/model/address.ts";
import type { Contact, PeerId } from "../core/model/identity.ts";
import { recentContactsMax } from "../core/model/message.ts";
import type { Random } from "../core/random.ts";

/** A link in the chain of registrations, ordered by the end of their leases. */
interface Place {
  before: Place;
  after: Place;
}

/** One registration. */
export interface RegisteredView {
  /** Undefined for a peer that is only known by classic messages. */
  readonly id: PeerId | undefined;
  /** The address under which the peer is listed. */
  readonly address: Address;
  /** When the peer's process started, in milliseconds since 1970. 0 for a classic peer. */
  readonly epoch: number;
  /** When the peer first registered. */
  readonly since: number;
  /** When the peer last registered, or answered this seed. */
  readonly renewedAt: number;
}

interface Registered extends RegisteredView, Place {
  id: PeerId | undefined;
  epoch: number;
  renewedAt: number;
  /** When the lease of the last native registration ends. Classic registrations and tests do not extend it. */
  nativeUntil: number;
  /** Position in the list of native peers, or in that of classic peers. */
  index: number;
  isDialable: boolean;
  /** Whether the peer refuses the classic dialect. Classic peers and the seed's tests would take it for dead. */
  isNativeOnly: boolean;
}

/**
 * The result of a registration. `moved`: the peer was registered at another address, which is removed. `stale`: nothing
 * has changed, because a later process of that peer is registered elsewhere.
 */
export type Outcome =
  { readonly type: "new" | "renewed" | "stale" } | { readonly type: "moved"; readonly from: Address };

/** The registrations of one seed. */
export class Registry {
  readonly #leaseMs: number;
  /** All registrations, in order of arrival. */
  readonly #all = new Map<Address, Registered>();
  readonly #byId = new Map<PeerId, Registered>();
  readonly #byIp = new Map<string, Set<Registered>>();
  readonly #natives: Registered[] = [];
  readonly #classics: Registered[] = [];
  /** The two ends of the chain: `after` is the lease that ends first, `before` the one that ends last. */
  readonly #ends = {} as Place;
  /** Length of the addresses on the classic list, each with one comma. */
  #listBytes = 0;

  /** @param leaseMs - how long a registration lasts without renewal */
  constructor(leaseMs: number) {
    this.#leaseMs = leaseMs;
    this.#ends.before = this.#ends.after = this.#ends;
  }

  get size(): number {
    return this.#all.size;
  }

  has(address: Address): boolean {
    return this.#all.has(address);
  }

  /** Whether a peer that answers the classic dialect is registered at this address. */
  speaksClassic(address: Address): boolean {
    return this.#all.get(address)?.isNativeOnly === false;
  }

  /** Whether the peer at this address is only known by classic messages. */
  isClassic(address: Address): boolean {
    return this.#all.has(address) && this.#all.get(address)?.id === undefined;
  }

  /** The native peer at this address, if there is one. */
  idAt(address: Address): PeerId | undefined {
    return this.#all.get(address)?.id;
  }

  /** Whether this peer is registered, by its id or at this address. If so, registering again needs no capacity. */
  knows({ id, address }: Contact): boolean {
    return this.#byId.has(id) || this.#all.has(address);
  }

  /** The registered addresses, in order of arrival. */
  addresses(): Address[] {
    return [...this.#all.keys()];
  }

  /** The peers at an IP, in order of arrival. Those that would fail any test, as behind NAT, are left out. */
  *testableAt(ip: string): Iterable<Address> {
    for (const one of this.#byIp.get(ip) ?? []) if (one.isDialable && !one.isNativeOnly) yield one.address;
  }

  /** Snapshots of the registrations, in order of arrival. */
  *views(): Iterable<RegisteredView> {
    for (const { id, address, epoch, since, renewedAt } of this.#all.values()) {
      yield { id, address, epoch, since, renewedAt };
    }
  }

  /** Registers a peer by its address alone, or renews its lease. */
  register(now: number, address: Address): Outcome {
    const known = this.#all.get(address);
    if (known === undefined) {
      this.#add(now, address);
      return added;
    }
    this.renew(now, address);
    // A native peer may register in both dialects. But after a whole lease with only classic registrations, another
    // peer must have this address.
    if (known.nativeUntil < now) this.#setId(known, undefined);
    // A peer that refuses the classic dialect never registers in it, so a classic peer has taken over its port.
    this.#setNativeOnly(known, false);
    return renewed;
  }

  /** Registers a native peer, or renews its lease. An id has one address, and an address one id: the latest. */
  registerNative(
    now: number,
    { id, address }: Contact,
    epoch: number,
    isDialable = true,
    isNativeOnly = false,
  ): Outcome {
    const before = this.#byId.get(id);
    // Only one process can listen at an address, so epochs are compared only if the address differs.
    const hasMoved = before !== undefined && before.address !== address;
    if (hasMoved && epoch < before.epoch) return stale;
    if (hasMoved) this.remove(before.address);
    const known = this.#all.get(address);
    const registered = known ?? this.#add(now, address);
    this.renew(now, address);
    this.#setId(registered, id);
    registered.epoch = epoch;
    registered.isDialable = isDialable;
    this.#setNativeOnly(registered, isNativeOnly);
    registered.nativeUntil = now + this.#leaseMs;
    if (hasMoved) return { type: "moved", from: before.address };
    return known === undefined ? added : renewed;
  }

  /** Whether this process of a native peer is registered, with less than half of its lease left. */
  isRenewalDue(now: number, id: PeerId, epoch: number): boolean {
    const known = this.#byId.get(id);
    return known?.epoch === epoch && known.nativeUntil > now && known.nativeUntil - now < this.#leaseMs / 2;
  }

  /** Starts a new lease for a peer that is alive. All leases are equally long, so the new one ends last. */
  renew(now: number, address: Address): void {
    const registered = this.#all.get(address);
    if (registered === undefined) return;
    registered.renewedAt = now;
    unchain(registered);
    this.#chain(registered);
  }

  /** @returns false if the address was not registered */
  remove(address: Address): boolean {
    const registered = this.#all.get(address);
    if (registered === undefined) return false;
    this.#all.delete(address);
    const { ip } = splitAddress(address);
    const sameIp = this.#byIp.get(ip)!;
    sameIp.delete(registered);
    if (sameIp.size === 0) this.#byIp.delete(ip);
    unchain(registered);
    this.#unlist(registered);
    if (!registered.isNativeOnly) this.#listBytes -= address.length + 1;
    return true;
  }

  /**
   * Removes a peer that leaves.
   *
   * @returns its address; undefined if the peer is not registered, or if the registration belongs to a later process
   */
  removeNative(id: PeerId, epoch: number): Address | undefined {
    const registered = this.#byId.get(id);
    if (registered === undefined || epoch < registered.epoch) return undefined;
    this.remove(registered.address);
    return registered.address;
  }

  /** The registration whose lease ends first, or has already ended. */
  nextToEnd(): { readonly address: Address; readonly leaseEndsAt: number } | undefined {
    if (this.#ends.after === this.#ends) return undefined;
    const { address, renewedAt } = this.#ends.after as Registered;
    return { address, leaseEndsAt: renewedAt + this.#leaseMs };
  }

  /**
   * The answer to `asker`: all peers that speak the classic dialect, in order of arrival, the asker last. If that is
   * longer than `maxListBytes`, a new random sample that fits.
   */
  listFor(asker: Address, maxListBytes: number, random: Random): Address[] {
    const ownBytes = this.speaksClassic(asker) ? 0 : asker.length + 1;
    if (this.#listBytes + ownBytes - 1 <= maxListBytes) {
      return [...this.addresses().filter((address) => address !== asker && this.speaksClassic(address)), asker];
    }
    const list: Address[] = [];
    let room = maxListBytes - asker.length;
    let [natives, classics] = [0, 0];
    while (natives + classics < this.size) {
      const isNative = random.below(this.size - natives - classics) < this.#natives.length - natives;
      const { address } = isNative ? draw(this.#natives, natives++, random) : draw(this.#classics, classics++, random);
      if (address === asker || !this.speaksClassic(address)) continue;
      room -= address.length + 1;
      if (room < 0) break;
      list.push(address);
    }
    return [...list, asker];
  }

  /**
   * A random sample of the native peers, without the asker, in random order. Peers that can't be dialed are listed only
   * if there are no others, because a newcomer would wait for them in vain.
   *
   * @param isDoubted - whether a peer was reported dead: such peers are named only if there are too few others
   */
  sampleNatives(asker: PeerId, most: number, random: Random, isDoubted: (address: Address) => boolean): Contact[] {
    const contacts: Contact[] = [];
    const doubted: Contact[] = [];
    const undialable: Contact[] = [];
    for (let i = 0; i < this.#natives.length && contacts.length < most; i++) {
      const { id, address, isDialable } = draw(this.#natives, i, random);
      if (id !== asker) (!isDialable ? undialable : isDoubted(address) ? doubted : contacts).push({ id: id!, address });
    }
    return (contacts.length + doubted.length > 0 ? [...contacts, ...doubted] : undialable).slice(0, most);
  }

  /**
   * Puts the native peers that were heard from last in front of a sample, unless a newcomer can try all peers anyway.
   * Peers whose machines are lost stay registered for more than a lease. After a whole fleet was replaced, a random
   * sample may therefore have no living peer, while this order leads each newcomer to the one before it.
   */
  withRecentFirst(sample: Contact[], asker: PeerId, isDoubted: (address: Address) => boolean): Contact[] {
    if (sample.length <= peerDefaults.overlay.passiveViewMax) return sample;
    const recent: Contact[] = [];
    let place = this.#ends.before;
    for (let i = 0; i < sample.length && recent.length < recentContactsMax; i++, place = place.before) {
      const { id, address, isDialable } = place as Registered;
      if (id !== undefined && id !== asker && isDialable && !isDoubted(address)) recent.push({ id, address });
    }
    const others = sample.filter(({ id }) => !recent.some((one) => one.id === id));
    return [...recent, ...others].slice(0, sample.length);
  }

  /** A random sample of the classic peers, in random order. */
  sampleClassics(most: number, random: Random): Address[] {
    const count = Math.min(most, this.#classics.length);
    return Array.from({ length: count }, (_, i) => draw(this.#classics, i, random).address);
  }

  #add(now: number, address: Address): Registered {
    const registered: Registered = {
      id: undefined,
      address,
      epoch: 0,
      since: now,
      renewedAt: now,
      nativeUntil: 0,
      isDialable: true,
      isNativeOnly: false,
      index: this.#classics.length,
      before: this.#ends,
      after: this.#ends,
    };
    this.#all.set(address, registered);
    const { ip } = splitAddress(address);
    this.#byIp.getOrInsertComputed(ip, () => new Set()).add(registered);
    this.#classics.push(registered);
    this.#chain(registered);
    this.#listBytes += address.length + 1;
    return registered;
  }

  #setNativeOnly(registered: Registered, isNativeOnly: boolean): void {
    if (registered.isNativeOnly === isNativeOnly) return;
    registered.isNativeOnly = isNativeOnly;
    this.#listBytes += (isNativeOnly ? -1 : 1) * (registered.address.length + 1);
  }

  #setId(registered: Registered, id: PeerId | undefined): void {
    if (registered.id === id) return;
    this.#unlist(registered);
    registered.id = id;
    registered.epoch = 0;
    registered.index = this.#listOf(registered).push(registered) - 1;
    if (id !== undefined) this.#byId.set(id, registered);
  }

  /** Removes a registration from the list of its dialect. The last one there takes its position. */
  #unlist(registered: Registered): void {
    const list = this.#listOf(registered);
    const last = list.pop()!;
    if (last !== registered) list[registered.index] = last;
    last.index = registered.index;
    if (registered.id !== undefined) this.#byId.delete(registered.id);
  }

  #listOf({ id }: Registered): Registered[] {
    return id === undefined ? this.#classics : this.#natives;
  }

  #chain(place: Place): void {
    place.before = this.#ends.before;
    place.after = this.#ends;
    place.before.after = this.#ends.before = place;
  }
}

function unchain({ before, after }: Place): void {
  before.after = after;
  after.before = before;
}

const added: Outcome = { type: "new" };
const renewed: Outcome = { type: "renewed" };
const stale: Outcome = { type: "stale" };

/**
 * Draws a random element from position `from` on, and moves it there: one step of the Fisher–Yates shuffle. The order
 * of the list has no meaning, so it needs no copy.
 */
function draw(list: Registered[], from: number, random: Random): Registered {
  const drawn = list[from + random.below(list.length - from)]!;
  const other = list[from]!;
  [list[from], list[drawn.index]] = [drawn, other];
  [drawn.index, other.index] = [from, drawn.index];
  return drawn;
}
