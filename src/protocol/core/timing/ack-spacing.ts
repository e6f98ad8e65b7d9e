/**
 * Guesses the stalls of a receiver behind a relay, which carries no timed acks.
 *
 * A slow link delivers its acks one by one. A busy process is silent for a turn, and then acknowledges all that it has
 * read. So after several acks have come at once, the next silence counts as a stall.
 */

/** Acks within this time count as one arrival. */
const bunchMs = 50;

/** The arrivals of one receiver's acks. */
export class AckSpacing {
  /** The current arrival: its time, its number of acks, and the stall before it. */
  #arrivedAt = Number.NEGATIVE_INFINITY;
  #count = 0;
  #stalledMs = 0;

  /** Records an ack for data that was written at `sentAt`. @returns how long the receiver may have held it up */
  measure(now: number, sentAt: number): number {
    if (now - this.#arrivedAt > bunchMs) {
      this.#stalledMs = this.#count > 1 ? now - Math.max(this.#arrivedAt, sentAt) : 0;
      this.#arrivedAt = now;
      this.#count = 0;
    }
    this.#count++;
    return this.#stalledMs;
  }
}
