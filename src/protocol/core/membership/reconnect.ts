/**
 * Heals partitions, which HyParView alone does not do. Each side replaces its lost neighbors until no peer has a free
 * slot, and after that no peer has a reason to dial the other side.
 *
 * So a peer remembers addresses where a peer should be: those of lost neighbors, and its configured *start addresses*
 * if it knows no peer there. It redials them for a day, with backoff. One link between two sides joins them.
 *
 * The peer at a start address may have no addresses configured itself, so after a restart it is alone until it is
 * dialed. The backoff for these addresses therefore stays short. A refused connection costs no handshake.
 */

import type { ComponentContext } from "../component.ts";
import type { Handshake, Handshakes } from "../links/handshake.ts";
import type { Address } from "../model/address.ts";
import type { Contact, Neighbor, PeerId } from "../model/identity.ts";
import { jittered } from "../random.ts";
import type { Timer } from "../timing/timers.ts";

/** The most addresses remembered. */
const targetsMax = 32;
/** The pause between two dials of an address is this share of the time since the loss. */
const pauseShare = 1 / 5;
/** The shortest pause between two dials of an address. */
const pauseMinMs = 1_000;
/** The longest pause between two dials of an address. Many peers redial, so a partition heals much sooner. */
const pauseMaxMs = 480_000;
/**
 * Redial interval, per known peer, for a start address whose peer has ended. Most peers have the same start addresses,
 * so together they dial about twice a second.
 */
const startPausePerPeerMs = 500;
/** An address is forgotten after this time. */
const forgetMs = 86_400_000;
/** The pause before a start address is dialed for the first time. By then a peer that can join knows all others. */
const settledMs = 8_000;

/** What {@link Reconnect} reads from other components. */
export interface ReconnectSources {
  /** All peers that are alive, as far as this one knows. */
  known(): Iterable<Contact>;
  /** Whether `known` is the whole network. If not, an unknown peer may still belong to this part of the network. */
  readonly hasFullDirectory: boolean;
}

/** An address to redial, because a peer is expected there. */
interface Target {
  /** The neighbor that was lost; undefined if no peer has been seen there yet. */
  readonly lost: Neighbor | undefined;
  readonly since: number;
  dialAt: number;
  dials: number;
  /** Whether it is a configured address whose peer has died or left. */
  isVacated?: boolean;
}

/**
 * Redials up to 32 addresses. One is forgotten when its peer is a neighbor again, turns out to be on this side of the
 * partition, or has been missing for a day.
 *
 * Specification: docs/internals/protocol/membership.md, "Partition healing".
 */
export class Reconnect {
  readonly #handshakes: Handshakes;
  readonly #sources: ReconnectSources;
  readonly #io: ComponentContext<never>;
  readonly #timer: Timer;
  /** The addresses to redial, oldest first. */
  readonly #targets = new Map<Address, Target>();
  /**
   * The peer that last answered at each start address. A start address may be a host name, so it can't be looked up in
   * the member list.
   */
  readonly #sightings = new Map<Address, PeerId>();

  constructor(handshakes: Handshakes, sources: ReconnectSources, io: ComponentContext<never>) {
    this.#handshakes = handshakes;
    this.#sources = sources;
    this.#io = io;
    this.#timer = io.timers.add("redial-lost-peers", (now) => this.timeout(now));
  }

  /** Remembers addresses where peers should be. */
  expect(now: number, addresses: readonly Address[]): void {
    for (const address of addresses) {
      if (this.#targets.size < targetsMax && !this.#targets.has(address)) this.#add(now, address, settledMs);
    }
  }

  /** Like {@link expect}, for an address at which a peer is said to run right now. It replaces the oldest one. */
  expectSoon(now: number, address: Address): void {
    const target = this.#targets.get(address);
    if (target === undefined) {
      const [oldest] = this.#targets.keys();
      if (this.#targets.size >= targetsMax) this.#targets.delete(oldest!);
      this.#add(now, address, pauseMinMs);
      return;
    }
    // Any peer is welcome there, also the successor of a lost neighbor.
    if (target.lost !== undefined) target.isVacated = true;
    target.dialAt = Math.min(target.dialAt, now + jittered(this.#io.random, pauseMinMs));
    this.#setTimer();
  }

  /** Stops redialing a former start address, unless a neighbor was lost there. */
  forgetExpected(address: Address): void {
    const target = this.#targets.get(address);
    if (target?.lost === undefined) this.#targets.delete(address);
    else target.isVacated = false;
  }

  /** The peer that last answered at a start address. */
  sightingAt(address: Address): PeerId | undefined {
    return this.#sightings.get(address);
  }

  forgetSighting(address: Address): void {
    this.#sightings.delete(address);
  }

  /** A peer has answered at a start address. */
  onStartAddressAnswered(address: Address, id: PeerId): void {
    this.#sightings.set(address, id);
  }

  /** A peer has left or died. If it was at a start address, that address is redialed to find its replacement. */
  onPeerEnded(now: number, { id, address }: Contact, startAddresses: readonly Address[]): void {
    for (const start of startAddresses) {
      if (start !== address && this.#sightings.get(start) !== id) continue;
      if (!this.#targets.has(start) && this.#targets.size >= targetsMax) continue;
      // All peers hear of this at once, so spread their dials over the whole interval.
      const dialAt = now + this.#io.random.below(this.#startPauseMs);
      const lost = this.#targets.get(start)?.lost;
      this.#targets.set(start, { lost, since: now, dialAt, dials: 0, isVacated: true });
      this.#setTimer();
    }
  }

  /** Remembers a neighbor whose link broke. */
  onNeighborLost(now: number, neighbor: Neighbor): void {
    this.forget(neighbor.contact);
    const [oldest] = this.#targets.keys();
    if (this.#targets.size >= targetsMax) this.#targets.delete(oldest!);
    this.#add(now, neighbor.contact.address, pauseMinMs, neighbor);
  }

  /** Forgets a peer that is a neighbor now, or an address without a peer of this network. */
  forget({ id, address }: Partial<Contact>): void {
    for (const [target, { lost }] of this.#targets) {
      if (target === address || (lost !== undefined && lost.contact.id === id)) this.#targets.delete(target);
    }
  }

  /**
   * Handles the hello of a redialed peer, and forgets its address unless the peer is across a partition.
   *
   * @returns whether the peer is across a partition
   */
  onAnswered({ address, epoch, contact }: Handshake): boolean {
    const target = this.#targets.get(address);
    if (target === undefined) return false;
    const { lost, dials, isVacated } = target;
    const isCutOff =
      lost === undefined || (isVacated && (lost.contact.id !== contact!.id || lost.epoch !== epoch))
        ? // Without a full member list most peers are unknown, so assume a partition only if an earlier dial failed.
          (dials > 1 || this.#sources.hasFullDirectory) && !this.isKnown(({ id }) => id === contact!.id)
        : // Only the same process indicates a partition. A restarted one rejoins by itself.
          lost.contact.id === contact!.id && lost.epoch === epoch;
    if (!isCutOff) this.#targets.delete(address);
    return isCutOff;
  }

  leave(): void {
    this.#timer.clear();
  }

  /** Dials all addresses that are due. */
  timeout(now: number): void {
    // A joining peer may be idle while its contacts are overloaded, so a slow search counts as overload too.
    const isJoinSlow = !this.#io.admission.permits("redundant") || this.#handshakes.isSearchSlow(now);
    for (const [address, target] of this.#targets) {
      if (target.dialAt > now) continue;
      const { lost, since, isVacated } = target;
      const pauseMs = Math.min(pauseMaxMs, Math.max(pauseMinMs, Math.ceil((now - since) * pauseShare)));
      target.dialAt = now + jittered(this.#io.random, isVacated ? this.#startPauseMs : pauseMs);
      const isSuccessor = (one: Contact): boolean => one.address === address && one.id !== lost?.contact.id;
      if (now - since > forgetMs || ((lost === undefined || isVacated) && this.isKnown(isSuccessor))) {
        this.#targets.delete(address);
      } else if (lost === undefined && !isVacated && isJoinSlow) {
        // Under load, the peer at this address is probably unknown only because its record is late. Postpone the dial.
        target.dialAt = now + jittered(this.#io.random, settledMs);
      } else if (this.#handshakes.all.every((one) => one.address !== address)) {
        if (this.#handshakes.dial(now, "recall", lost?.contact ?? address)) target.dials++;
      }
    }
    this.#setTimer();
  }

  #add(now: number, address: Address, pauseMs: number, lost?: Neighbor): void {
    this.#targets.set(address, { lost, since: now, dialAt: now + jittered(this.#io.random, pauseMs), dials: 0 });
    this.#setTimer();
  }

  get #startPauseMs(): number {
    return Math.min(pauseMaxMs, Math.max(pauseMinMs, startPausePerPeerMs * [...this.#sources.known()].length));
  }

  /** Whether a live peer matches the predicate. */
  isKnown(isIt: (one: Contact) => boolean): boolean {
    for (const one of this.#sources.known()) if (isIt(one)) return true;
    return false;
  }

  #setTimer(): void {
    this.#timer.set(Math.min(...[...this.#targets.values()].map(({ dialAt }) => dialAt)));
  }
}
