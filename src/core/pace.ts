/** Adapts waits to the round trips to neighbors, and limits rates. */

/** A shortened wait lasts this many round trips. */
const roundTrips = 6;
/** The shortest wait. Programs pause now and then, at least for garbage collection. */
const waitMinMs = 25;
/** A wait is lengthened at most this many times. Networks that need more can configure longer waits. */
const longerMost = 4;
/** Weight of the old value when a shorter round trip is measured. */
const memory = 7 / 8;

/** The pace of one peer: how long its waits must be, given the round trips to its neighbors. */
export class Pace {
  #rttMs = Number.POSITIVE_INFINITY;

  /** Notes a measured round trip. Longer ones count at once, shorter ones gradually. */
  measured(rttMs: number): void {
    const isFirst = this.#rttMs === Number.POSITIVE_INFINITY;
    this.#rttMs = isFirst ? rttMs : Math.max(rttMs, this.#rttMs * memory + rttMs * (1 - memory));
  }

  /** Shortens a wait that suits any network to one that suits this peer's neighbors. In whole milliseconds. */
  atMost(waitMs: number): number {
    return Math.min(waitMs, Math.max(waitMinMs, Math.ceil(this.#rttMs * roundTrips)));
  }

  /** Lengthens a wait that suits near peers to this many round trips, but at most four times. In whole milliseconds. */
  atLeast(waitMs: number, trips: number): number {
    if (this.#rttMs === Number.POSITIVE_INFINITY) return waitMs;
    return Math.min(longerMost * waitMs, Math.max(waitMs, Math.ceil(this.#rttMs * trips)));
  }
}

/**
 * In a network of up to this many peers, links stay once they are made, and a dial needs no budget. All 78 of them take
 * a quarter of a second of processor time.
 */
export const smallNetworkMax = 13;

/** A peer counts as still if nothing has changed for this long. */
const stillAfterMs = 30_000;
/** Pauses are this many times longer while a peer is still. */
export const stillFactor = 4;

/** Whether anything has changed lately. If not, directories, histories and views need fewer comparisons. */
export class Stillness {
  #stirredAt = Number.NEGATIVE_INFINITY;

  /** Something has changed here, or is different elsewhere. @returns whether the peer was still before */
  stir(now: number): boolean {
    const wasStill = this.factor(now) > 1;
    this.#stirredAt = now;
    return wasStill;
  }

  /** Factor for the pauses between comparisons. */
  factor(now: number): number {
    return now - this.#stirredAt >= stillAfterMs ? stillFactor : 1;
  }
}

/** A token bucket: limits the average rate per second, and the size of a burst. */
export class Budget {
  readonly #perSecond: number;
  readonly #burst: number;
  #left: number;
  #filledAt = Number.NEGATIVE_INFINITY;

  constructor(perSecond: number, burst: number) {
    this.#perSecond = perSecond;
    this.#burst = burst;
    this.#left = burst;
  }

  /** Takes `cost` if anything is left. It may exceed the rest: the debt must be earned back before the next one. */
  take(now: number, cost: number): boolean {
    this.#fill(now);
    if (this.#left <= 0) return false;
    this.#left -= cost;
    return true;
  }

  /** Whether at least half of the burst is left. */
  isHalfFull(now: number): boolean {
    this.#fill(now);
    return 2 * this.#left >= this.#burst;
  }

  /** Counts work that could not be refused. The debt is limited to ten bursts. */
  spend(now: number, cost: number): void {
    this.#fill(now);
    this.#left = Math.max(-10 * this.#burst, this.#left - cost);
  }

  #fill(now: number): void {
    const earned = (Math.max(0, now - this.#filledAt) * this.#perSecond) / 1_000;
    this.#left = Math.min(this.#burst, this.#left + earned);
    this.#filledAt = now;
  }
}

/** Lets a burst pass at once, and then one step after each pause: a leaky bucket whose pause may change. */
export class Throttle {
  readonly #burst: number;
  /** When all steps so far are paid for. */
  #emptyAt = Number.NEGATIVE_INFINITY;
  #pauseMs = 0;

  constructor(burst: number) {
    this.#burst = burst;
  }

  /** When the next step may pass. A step that is less urgent names a smaller burst. */
  nextAt(now: number, burst = this.#burst): number {
    return Math.max(now, this.#emptyAt - (burst - 1) * this.#pauseMs);
  }

  passed(now: number, pauseMs: number): void {
    // Steps that passed out of turn delay the next one by one pause at most.
    this.#emptyAt = Math.min(Math.max(now, this.#emptyAt) + pauseMs, now + this.#burst * pauseMs);
    this.#pauseMs = pauseMs;
  }
}
