/**
 * Decides when a new peer has the past: all messages that the network kept when it joined.
 *
 * A neighbor that has caught up lists what it keeps. This peer has caught up when each of these messages was released
 * to subscribers, has expired, or was reported as a gap.
 *
 * If all peers are new, nobody sends such a list. `sync/termination.ts` finds that out.
 */

import type { ReconcileConfig } from "../config.js";
import { isCapable, type Neighbor, type PeerId } from "../identity.js";
import { type CatchingUp, epochKey, historyCapability, type InventoryList, type Ranges } from "../message.js";
import type { PartIo } from "../part.js";
import { countOf, lastOf, subtract } from "../ranges.js";
import { searchMaxMs, Termination } from "../sync/termination.js";
import type { Timer } from "../timers.js";
import type { Fetch } from "./fetch.js";
import { type Gaps, patience } from "./gaps.js";
import type { History } from "./history.js";
import type { Inventory } from "./inventory.js";
import type { Sequencer } from "./sequencer.js";

/** Time between two looks at what is missing. */
const lookMs = 50;
/** Without progress, neighbors are asked again after this time. A multiple of `lookMs`. */
const askMs = 1_000;
/** If no peer within this many hops waits for anything, there is no past. Eight hops span 10,000 peers. */
const distanceMax = 8;
/** Limit for the epochs of the past. No history holds more. */
const pastMax = 160_000;

/** This peer has the past. Emitted once. */
export interface CatchUpEvent {
  readonly type: "caught-up";
}

/** The parts that catching up uses. */
export interface CatchUpParts {
  readonly history: History;
  readonly fetch: Fetch;
  readonly gaps: Gaps;
  readonly inventory: Inventory;
  readonly sequencer: Sequencer;
  neighbors(): readonly Neighbor[];
  /** Whether a seed or a dial may still bring another neighbor. */
  isSearching(): boolean;
  /** Calls back when the batches have come that publishers hold for this peer. */
  collectHeld(now: number, end: (now: number) => void): void;
}

/** The past of one epoch: its numbers up to `last`. */
interface Past {
  readonly origin: PeerId;
  readonly epoch: number;
  readonly last: number;
}

/** One peer's way to the present. */
export class CatchUp {
  readonly #config: ReconcileConfig;
  readonly #parts: CatchUpParts;
  readonly #io: PartIo<CatchUpEvent>;
  readonly #timer: Timer;
  readonly #past = new Map<string, Past>();
  readonly #count: Termination;
  readonly #listed = new WeakSet<Neighbor>();
  #hasSearched = false;
  #linkedAt = Number.POSITIVE_INFINITY;
  #isListed = false;
  #isDone = false;
  #missingCount = 0;
  /** Time without progress. It is counted in looks, because this process may be stopped. */
  #stalledMs = 0;

  constructor(config: ReconcileConfig, parts: CatchUpParts, io: PartIo<CatchUpEvent>) {
    this.#config = config;
    this.#parts = parts;
    this.#io = io;
    this.#timer = io.timers.add("check-catch-up", (now) => this.timeout(now));
    this.#count = new Termination(0, distanceMax, io.timers, "tell-catching-up", (one) => this.#askForList(one));
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  neighborUp(now: number, neighbor: Neighbor): void {
    if (this.#isDone) return;
    this.#linkedAt = Math.min(this.#linkedAt, now);
    this.#count.neighbors.set(neighbor, undefined);
    this.#askForList(neighbor);
    this.#timer.setBy(now + lookMs);
  }

  neighborDown(neighbor: Neighbor): void {
    this.#count.neighbors.delete(neighbor);
  }

  /** There is no other peer, so nothing more will come. */
  alone(now: number): void {
    if (this.#isDone) return;
    this.#reportMissing(now);
    this.#finish(now);
  }

  /** A neighbor has not caught up yet. */
  receive(now: number, neighbor: Neighbor, { distance }: CatchingUp): void {
    if (this.#isDone) this.#list(now, neighbor);
    else {
      this.#count.neighbors.set(neighbor, distance);
      this.#decide(now);
    }
  }

  /** The inventory has read a neighbor's list. */
  told(now: number, { isAll, epochs }: InventoryList): void {
    if (this.#isDone || this.#isListed) return;
    for (const { origin, epoch, kept } of epochs) {
      const past = { origin, epoch, last: lastOf(kept) };
      const key = epochKey(past);
      const isHigher = past.last > (this.#past.get(key)?.last ?? 0);
      if (isHigher && this.#past.size < pastMax && !this.#isHere(past)) this.#past.set(key, past);
    }
    this.#isListed = isAll;
    this.#decide(now);
  }

  timeout(now: number): void {
    const { fetch, gaps } = this.#parts;
    const neighbors = this.#parts.neighbors();
    const pauseMs = lookMs * this.#io.timers.slowdown;
    this.#timer.set(neighbors.length === 0 ? Number.POSITIVE_INFINITY : now + pauseMs);
    let count = 0;
    for (const [key, past] of this.#past) {
      if (this.#isHere(past)) this.#past.delete(key);
      else count += countOf(this.#missingOf(past));
    }
    this.#stalledMs = count === this.#missingCount ? this.#stalledMs + lookMs : 0;
    this.#missingCount = count;
    if (this.#stalledMs > 0 && this.#stalledMs % askMs === 0) {
      const past = [...this.#past.values()];
      const isOffered = past.some(({ origin, epoch }) => fetch.known(origin, epoch).length > 0);
      if (this.#stalledMs >= this.#config.holeAfterMs * (isOffered ? patience : 1)) this.#reportMissing(now);
      else gaps.askAbout(past);
      for (const neighbor of neighbors) if (!isCapable(neighbor, historyCapability)) this.#askForList(neighbor);
    }
    this.#decide(now);
  }

  /** Sends a new neighbor the whole list, once. */
  #list(now: number, neighbor: Neighbor): void {
    if (this.#listed.has(neighbor)) return;
    this.#listed.add(neighbor);
    this.#parts.collectHeld(now, (then) => this.#parts.inventory.tellPast(then, neighbor));
  }

  #decide(now: number): void {
    // Only the first search counts: a peer with few neighbors searches again and again.
    this.#hasSearched ||= !this.#parts.isSearching() || now - this.#linkedAt >= searchMaxMs;
    const distance = this.#past.size > 0 || !this.#hasSearched ? this.#count.distance : this.#count.next;
    if (this.#isListed ? this.#past.size === 0 : distance === distanceMax) this.#finish(now);
    else this.#count.set(this.#isListed ? 0 : distance);
  }

  /** A peer of release 0.2 lists everything for a neighbor that seems to have nothing. */
  #askForList(neighbor: Neighbor): void {
    const { link } = neighbor;
    const { distance } = this.#count;
    if (isCapable(neighbor, historyCapability)) this.#io.send(link, { type: "catching-up", distance });
    else if (!this.#isListed) this.#io.send(link, { type: "summary", set: "messages", lower: 0, upper: 0, count: 0 });
  }

  #missingOf(past: Past): Ranges {
    const { history, gaps } = this.#parts;
    return subtract(subtract([1, past.last], history.seen(past.origin, past.epoch)), gaps.settled(past));
  }

  #isHere(past: Past): boolean {
    return this.#missingOf(past).length === 0 && !this.#parts.sequencer.holdsUpTo(past, past.last);
  }

  #reportMissing(now: number): void {
    for (const past of this.#past.values()) this.#parts.gaps.report(now, past, this.#missingOf(past));
  }

  #finish(now: number): void {
    this.#isDone = true;
    this.#past.clear();
    this.#timer.clear();
    this.#parts.inventory.known(now);
    for (const [neighbor, distance] of this.#count.end()) if (distance !== undefined) this.#list(now, neighbor);
    this.#io.emit(now, { type: "caught-up" });
  }
}
