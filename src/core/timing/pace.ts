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
