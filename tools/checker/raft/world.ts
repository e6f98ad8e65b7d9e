/** Virtual time, and the conditions of the network and the disks. */
import { Heap } from "../../../src/protocol/core/collections/heap.ts";
import { Dice } from "../common/dice.ts";
import { check } from "./history.ts";

/** Far more than a sound group causes in one call of `run`. */
const maxEventsPerRun = 500_000;

/** How well the network and the disks work. */
export interface Conditions {
  readonly lossPercent: number;
  /** The share of messages that are duplicated, and of messages and syncs that take many times longer than usual. */
  readonly latePercent: number;
  readonly maxDelayMs: number;
  readonly maxSyncMs: number;
}

/** Nothing is lost or late. */
export const calm: Conditions = { lossPercent: 0, latePercent: 0, maxDelayMs: 2, maxSyncMs: 4 };

interface Event {
  readonly atMs: number;
  readonly order: number;
  readonly action: () => void;
  place: number;
}

/** One run's clock, randomness and network. */
export class World {
  readonly dice: Dice;
  nowMs = 0;
  conditions = calm;
  sentCount = 0;
  /** The directions in which no message passes, as "from to". */
  readonly #cuts = new Set<string>();
  readonly #events = new Heap<Event>((one, other) => (one.atMs - other.atMs || one.order - other.order) < 0);
  #eventCount = 0;

  constructor(randomSeed: number) {
    this.dice = new Dice(randomSeed);
  }

  chance(percent: number): boolean {
    return this.dice.between(0, 99) < percent;
  }

  /** A random fraction of this time. */
  upTo(maxMs: number): number {
    return (maxMs * this.dice.between(0, 9_999)) / 10_000;
  }

  after(delayMs: number, action: () => void): void {
    this.#events.add({ atMs: this.nowMs + delayMs, order: this.#eventCount++, action, place: 0 });
  }

  run(durationMs: number): void {
    const endMs = this.nowMs + durationMs;
    const { items } = this.#events;
    for (let count = 0; items[0] !== undefined && items[0].atMs <= endMs; count++) {
      check(count < maxEventsPerRun, "liveness", "there is a storm of messages");
      const { atMs, action } = this.#events.remove(items[0]);
      this.nowMs = atMs;
      action();
    }
    this.nowMs = endMs;
  }

  drawSyncMs(): number {
    const { maxSyncMs, latePercent } = this.conditions;
    return this.upTo(maxSyncMs * (this.chance(latePercent) ? 15 : 1));
  }

  /** Calls `arrive` later: once, twice or never. */
  transmit(from: string, to: string, arrive: () => void): void {
    const { lossPercent, latePercent, maxDelayMs } = this.conditions;
    this.sentCount++;
    if (this.#cuts.has(`${from} ${to}`)) return;
    for (let copies = this.chance(latePercent) ? 2 : 1; copies > 0; copies--)
      if (!this.chance(lossPercent)) this.after(this.upTo(maxDelayMs * (this.chance(latePercent) ? 100 : 1)), arrive);
  }

  cut(from: string, to: string): void {
    this.#cuts.add(`${from} ${to}`);
  }

  heal(): void {
    this.#cuts.clear();
  }
}
