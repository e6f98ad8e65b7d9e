/** How many requests a responder is assumed to take at once, before its answers have shown more. */
const capacityAtFirst = 4;
/** An answer is late if it takes twice as long as usual, plus this margin for jitter. */
const lateMarginMs = 20;
/** How long a responder's longest request is remembered. */
const longestValidMs = 60_000;
/**
 * How long after an overdue request a timely answer ends the doubt about a responder. An answer on another topic says
 * less, because only one handler may be stuck.
 */
const doubtMs = { sameTopic: 10_000, otherTopic: 300_000 } as const;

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
  /** When the responder was last sent a request while it had none in flight, until that request is answered. */
  #idleSentAt: number | undefined;
  /** The average latency of such requests, which includes no queueing behind this peer's other requests. */
  #usualMs: number | undefined;
  /** When the newest request was sent whose answer took no longer than usual. */
  #promptSentAt = Number.NEGATIVE_INFINITY;
  /**
   * The longest recent request that such an answer has overtaken. Its handler was slow, but no queue had formed, so that
   * much time is no sign of one. Otherwise each slow request would send the next ones to other zones.
   */
  #longest = { ms: 0, until: Number.NEGATIVE_INFINITY };
  /** How many requests the responder has been seen to take at once, without answering late. */
  #capacity = capacityAtFirst;
  /** The last request that was overdue, until the responder has recovered. */
  #overdue: { readonly topic: string; readonly at: number } | undefined;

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

  /**
   * Whether a new request would probably be queued or rejected. A handler that waits for a database has many requests in
   * flight without being busy, so their number is compared with a capacity. Like TCP's congestion window, that grows
   * with prompt answers, and is halved by a late one.
   */
  isSaturated(clockMs: number): boolean {
    if (this.#inFlight === 0) return false;
    return this.#isRejecting || this.#inFlight >= this.#capacity || this.#isLate(clockMs, this.#progressAt);
  }

  /**
   * Whether the responder has lately failed to answer in time. A caller with one request at a time never sees it
   * saturated, and would otherwise send every request to a responder of its zone that is stuck, or busy with others.
   */
  get isInDoubt(): boolean {
    return this.#overdue !== undefined;
  }

  #isLate(clockMs: number, since: number): boolean {
    const longestMs = clockMs < this.#longest.until ? this.#longest.ms : 0;
    return this.#isUnusual(clockMs - since) && clockMs - since > longestMs + lateMarginMs;
  }

  #isUnusual(latencyMs: number): boolean {
    return this.#usualMs !== undefined && latencyMs > 2 * this.#usualMs + lateMarginMs;
  }

  onSent(clockMs: number): void {
    if (this.#inFlight++ === 0) this.#progressAt = this.#idleSentAt = clockMs;
  }

  onAnswered(clockMs: number, sentAt: number, topic: string, timeoutMs: number): void {
    this.#isRejecting = false;
    this.#progressAt = clockMs;
    const latencyMs = clockMs - sentAt;
    this.#lastLatencyMs = latencyMs;
    if (!this.#isUnusual(latencyMs)) this.#promptSentAt = Math.max(this.#promptSentAt, sentAt);
    else if (sentAt < this.#promptSentAt && (latencyMs >= this.#longest.ms || clockMs >= this.#longest.until))
      this.#longest = { ms: latencyMs, until: clockMs + longestValidMs };
    if (sentAt === this.#idleSentAt) {
      this.#idleSentAt = undefined;
      this.#usualMs = (3 * (this.#usualMs ?? latencyMs) + latencyMs) / 4;
    }
    if (this.#isLate(clockMs, sentAt)) this.#capacity = Math.ceil(this.#capacity / 2);
    else if (2 * this.#inFlight >= this.#capacity) this.#capacity++;
    const overdue = this.#overdue;
    // A queue that keeps growing must be noticed before requests time out in it.
    if (latencyMs > timeoutMs / 2) this.#overdue = { topic, at: clockMs };
    else if (overdue && clockMs - overdue.at >= (topic === overdue.topic ? doubtMs.sameTopic : doubtMs.otherTopic))
      this.#overdue = undefined;
  }

  /** A request has timed out or was aborted. That counts against the responder only if the answer was due by then. */
  onAbandoned(clockMs: number, sentAt: number, topic: string): void {
    if (clockMs - sentAt > (this.#usualMs ?? 0) + lateMarginMs) this.#overdue = { topic, at: clockMs };
  }

  onBusy(): void {
    this.#isRejecting = true;
  }

  /** A request was answered, has failed, or has moved to another responder. */
  onEnded(): void {
    this.#inFlight--;
  }
}
