/**
 * How busy one responder is, judged only by this peer's own requests. Every {@link onSent} is followed by exactly one
 * {@link onEnded}. Times come from the wall clock.
 */
export class ResponderLoad {
  #inFlight = 0;
  #isRejecting = false;
  #lastLatencyMs = Number.POSITIVE_INFINITY;
  /** When the responder last replied, or was sent a request while it had none in flight. */
  #progressAt = 0;

  /** Number of requests that the responder has not answered yet. */
  get inFlight(): number {
    return this.#inFlight;
  }

  /** Whether the responder has rejected a request as `busy`, and answered none since. */
  get isRejecting(): boolean {
    return this.#isRejecting;
  }

  /**
   * Estimates a new request's queueing delay, assuming that requests run one at a time. The responder may have frozen
   * since its last reply, so the time without a reply is a lower bound for the time per request.
   */
  expectedWaitMs(clockMs: number, rttMs: number): number {
    if (this.#inFlight === 0) return 0;
    return this.#inFlight * Math.max(1, this.#lastLatencyMs - rttMs, clockMs - this.#progressAt - rttMs);
  }

  onSent(clockMs: number): void {
    if (this.#inFlight++ === 0) this.#progressAt = clockMs;
  }

  onAnswered(clockMs: number, sentAt: number): void {
    this.#isRejecting = false;
    this.#progressAt = clockMs;
    this.#lastLatencyMs = clockMs - sentAt;
  }

  onBusy(): void {
    this.#isRejecting = true;
  }

  /** A request was answered, has failed, or has moved to another responder. */
  onEnded(): void {
    this.#inFlight--;
  }
}
