/** How often a resource is polled. */
export interface PollRate {
  /** The delay between a call of `soon` and the request. */
  readonly soonMs: number;
  /** The interval between polls if `soon` is not called. */
  readonly restMs: number;
}

/** The pause after each response, as a multiple of the response time. It is capped at `pauseMaxMs`. */
const pauseShare = 3;
const pauseMaxMs = 3_000;

/** Polls a resource, with at most one request in flight. */
export class Poller {
  readonly #read: () => Promise<void>;
  readonly #pace: PollRate;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #dueAt = Number.POSITIVE_INFINITY;
  #earliestAt = 0;
  #isRunning = false;
  #isWanted = false;
  #isStopped = true;

  constructor(read: () => Promise<void>, pace: PollRate) {
    this.#read = read;
    this.#pace = pace;
  }

  /** Reads at once. Rejects if that fails. */
  async now(): Promise<void> {
    const startedAt = performance.now();
    await this.#read();
    const tookMs = performance.now() - startedAt;
    this.#earliestAt = performance.now() + Math.min(pauseMaxMs, pauseShare * tookMs);
  }

  start(): void {
    this.#isStopped = false;
    this.#plan(this.#earliestAt === 0 ? 0 : this.#pace.restMs);
  }

  /** Reads soon. Call it when the resource has changed. */
  soon(): void {
    if (this.#isRunning) this.#isWanted = true;
    else if (!this.#isStopped) this.#plan(this.#pace.soonMs);
  }

  /** Stops reading until `start` is called again. */
  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    this.#dueAt = Number.POSITIVE_INFINITY;
  }

  #plan(afterMs: number): void {
    const at = Math.max(performance.now() + afterMs, this.#earliestAt);
    if (at >= this.#dueAt) return;
    clearTimeout(this.#timer);
    this.#dueAt = at;
    this.#timer = setTimeout(() => void this.#run(), at - performance.now());
  }

  async #run(): Promise<void> {
    this.#dueAt = Number.POSITIVE_INFINITY;
    this.#isRunning = true;
    this.#isWanted = false;
    try {
      await this.now();
    } catch {
      // A single failure does not matter: the stream of events shows whether the endpoint is gone.
    }
    this.#isRunning = false;
    if (!this.#isStopped) this.#plan(this.#isWanted ? this.#pace.soonMs : this.#pace.restMs);
  }
}
