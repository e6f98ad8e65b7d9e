/**
 * Tracks which data a neighbor is known to have received, so that publishes on a tree need no ack of their own.
 *
 * A link keeps its order, so the ack of a probe confirms everything sent before that probe. The caller labels such a
 * point with an increasing number, the mark. The barrier is idle, has one mark in flight, or has a second one queued. A
 * newer mark replaces the queued one, so any number of requests cost one probe per round trip.
 *
 * Specification: docs/internals/protocol/connections.md, "Keepalive".
 */
export class LinkBarrier {
  #inFlight: number | undefined;
  #queued: number | undefined;

  /** Whether a mark waits for the ack of a probe. */
  get isPending(): boolean {
    return this.#inFlight !== undefined;
  }

  /** @returns whether a new probe must be sent now */
  request(mark: number): boolean {
    const isIdle = this.#inFlight === undefined;
    if (isIdle) this.#inFlight = mark;
    else this.#queued = mark;
    return isIdle;
  }

  /** @returns the mark that the ack confirms. If the barrier is still pending, a new probe must be sent */
  onAck(): number | undefined {
    const confirmed = this.#inFlight;
    this.#inFlight = this.#queued;
    this.#queued = undefined;
    return confirmed;
  }
}
