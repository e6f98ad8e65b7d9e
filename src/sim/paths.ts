/**
 * The paths between processes: which packets arrive, and how long they take.
 *
 * A path leads one way, from one listening address to another. It is closed by a partition, a cut, or a suspended
 * machine at either end. A process always reaches itself. Packets on their way when a path closes still arrive. A
 * clogged path is open, but holds its packets back until the clog ends.
 */
import type { Address } from "../protocol/core/model/address.ts";
import type { Random } from "../protocol/core/random.ts";

/** One-way latency in milliseconds. Each packet draws an integer from min to max, with equal probability. */
export type LatencyRange = readonly [min: number, max: number];

/** Returns the latency of one packet in milliseconds. It is rounded up, and at least 1. */
export type LatencyDraw = (random: Random, from: Address, to: Address) => number;

/** The state of all paths of one network. */
export class Paths {
  readonly #random: Random;
  readonly #parts = new Map<Address, number>();
  readonly #cuts = new Map<Address, Set<Address>>();
  readonly #suspended = new Set<Address>();
  /** When the clog on all paths to and from each peer ends. */
  readonly #cloggedPeers = new Map<Address, number>();
  readonly #oneWayClogs = new Map<Address, Map<Address, number>>();
  #isAnyClogged = false;
  #whole = true;
  #latencyMin = 0;
  #latencySpread = 0;
  #latencyDraw: LatencyDraw | undefined;
  #lossBelow = 0;
  /** The additional loss by receiver, as a threshold for a random 32-bit number. */
  readonly #incomingLossBelow = new Map<Address, number>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** Sets the latency of later packets. Throws a RangeError unless both are integers and 1 ≤ min ≤ max. */
  setLatency([min, max]: LatencyRange): void {
    // With less than 1 ms, two processes could exchange messages without end within one millisecond.
    if (!Number.isInteger(min) || !Number.isInteger(max) || min < 1 || max < min) {
      throw new RangeError(`latency must be integers 1 ≤ min ≤ max, not [${min}, ${max}]`);
    }
    this.#latencyDraw = undefined;
    this.#latencyMin = min;
    this.#latencySpread = max - min + 1;
  }

  /** Sets a function that draws the latency of later packets. */
  setLatencyDraw(draw: LatencyDraw): void {
    this.#latencyDraw = draw;
  }

  /** Sets the probability that a later packet is lost. Throws a RangeError unless it is within 0..1. */
  setLoss(rate: number): void {
    this.#lossBelow = lossBelowOf(rate);
  }

  /** Sets the additional loss of packets to this address. 1 cuts it off. Throws a RangeError outside of 0..1. */
  setIncomingLoss(to: Address, rate: number): void {
    const below = lossBelowOf(rate);
    if (below === 0) this.#incomingLossBelow.delete(to);
    else this.#incomingLossBelow.set(to, below);
  }

  /**
   * Splits the network into these groups. All other addresses, including those of later processes, form one more group.
   * Replaces an earlier partition, and keeps the cuts. Throws a RangeError if an address is in two groups.
   */
  partition(groups: readonly (readonly Address[])[]): void {
    const parts = new Map<Address, number>();
    for (const [part, group] of groups.entries()) {
      for (const address of group) {
        if (parts.has(address)) throw new RangeError(`${address} is named twice`);
        parts.set(address, part);
      }
    }
    this.#parts.clear();
    for (const [address, part] of parts) this.#parts.set(address, part);
    this.#updateWhole();
  }

  /** Closes the path from one address to another. The reverse path stays open. */
  cut(from: Address, to: Address): void {
    this.#cuts.getOrInsertComputed(from, () => new Set()).add(to);
    this.#whole = false;
  }

  /** Ends the partition and all cuts. */
  heal(): void {
    this.#parts.clear();
    this.#cuts.clear();
    this.#updateWhole();
  }

  /** Closes all paths to and from an address while its machine is suspended, or opens them again. */
  setSuspended(address: Address, isSuspended: boolean): void {
    if (isSuspended) this.#suspended.add(address);
    else this.#suspended.delete(address);
    this.#updateWhole();
  }

  /** Holds packets to and from an address until this time, unless an earlier clog lasts longer. */
  clog(address: Address, until: number): void {
    this.#cloggedPeers.set(address, Math.max(until, this.#cloggedPeers.get(address) ?? 0));
    this.#isAnyClogged = true;
  }

  /** Holds packets from one address to another until this time. */
  clogOneWay(from: Address, to: Address, until: number): void {
    const ways = this.#oneWayClogs.getOrInsertComputed(from, () => new Map<Address, number>());
    ways.set(to, Math.max(until, ways.get(to) ?? 0));
    this.#isAnyClogged = true;
  }

  /** When the clog on a path ends. The result is in the past if the path is not clogged. */
  #cloggedUntil(from: Address, to: Address): number {
    if (!this.#isAnyClogged || from === to) return 0;
    return Math.max(
      this.#cloggedPeers.get(from) ?? 0,
      this.#cloggedPeers.get(to) ?? 0,
      this.#oneWayClogs.get(from)?.get(to) ?? 0,
    );
  }

  /** Whether a path is open. Ignores random loss. */
  isOpen(from: Address, to: Address): boolean {
    if (this.#whole && this.#incomingLossBelow.size === 0) return true;
    if (from === to) return true;
    // A loss rate of 1 closes the path: no retransmission can succeed.
    if (this.#incomingLossBelow.size > 0 && this.#incomingLossBelow.get(to) === certain) return false;
    if (this.#whole) return true;
    if (this.#suspended.size > 0 && (this.#suspended.has(from) || this.#suspended.has(to))) return false;
    return this.#parts.get(from) === this.#parts.get(to) && this.#cuts.get(from)?.has(to) !== true;
  }

  /** Whether all paths are alike, without loss, clogs or special latencies. Then addresses need no look-up. */
  get arePlain(): boolean {
    return (
      this.#whole &&
      this.#lossBelow === 0 &&
      this.#incomingLossBelow.size === 0 &&
      !this.#isAnyClogged &&
      this.#latencyDraw === undefined
    );
  }

  /** Whether any packets are lost at random. */
  get hasLoss(): boolean {
    const incoming = this.#incomingLossBelow;
    return this.#lossBelow > 0 || (incoming.size > 0 && incoming.values().some((below) => below < certain));
  }

  /** Arrival time of a packet that leaves now, if {@link arePlain}. */
  plainArrival(now: number): number {
    return now + this.#drawPlainLatency();
  }

  /** Arrival time of a packet that leaves now. It may be before that of an earlier packet. */
  arrival(now: number, from: Address, to: Address): number {
    return Math.max(now + this.#drawLatency(from, to), this.#cloggedUntil(from, to));
  }

  /** Draws whether a packet to this address is lost. */
  drawLoss(to: Address): boolean {
    if (this.#draw(this.#lossBelow)) return true;
    return this.#incomingLossBelow.size > 0 && this.#draw(this.#incomingLossBelow.get(to) ?? 0);
  }

  /** Draws the latency of a packet, in milliseconds. */
  #drawLatency(from: Address, to: Address): number {
    if (this.#latencyDraw !== undefined) return Math.max(1, Math.ceil(this.#latencyDraw(this.#random, from, to)));
    return this.#drawPlainLatency();
  }

  #drawPlainLatency(): number {
    return this.#latencySpread === 1 ? this.#latencyMin : this.#latencyMin + this.#random.below(this.#latencySpread);
  }

  #updateWhole(): void {
    this.#whole = this.#parts.size === 0 && this.#cuts.size === 0 && this.#suspended.size === 0;
  }

  #draw(below: number): boolean {
    return below > 0 && this.#random.below(certain) < below;
  }
}

const certain = 0x1_0000_0000;

function lossBelowOf(rate: number): number {
  if (!(rate >= 0 && rate <= 1)) throw new RangeError(`a loss rate is within 0..1, not ${rate}`);
  return rate * certain;
}
