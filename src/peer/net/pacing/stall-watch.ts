/**
 * Measures how long bytes may have waited in the kernel while the event loop was blocked.
 *
 * Sockets don't say when their bytes arrived, and the core's timers are too far apart to show each stall. So a timer
 * ticks while bulk data moves. A socket is read between any two ticks, so its bytes are at most two ticks old.
 *
 * Each tick costs an idle process CPU time, so the timer normally stops when the data does. But a send window that
 * adapts to the timing of acks needs the timer during the pauses of a transfer too. On a slow link, fragments arrive
 * seconds apart. If each fragment restarted the timer, its ack would report an assumed stall instead of a measured one,
 * and the sender would never notice the queue on the link.
 */
import { stallResolutionMs as tickMs } from "../../../protocol/core/timing/ack-delay.ts";
import { isolatedTimeout } from "../platform/async-context.ts";

/** Timers can be this late without a stall. */
const slackMs = 10;
/** The longest pause in bulk data through which the timer runs. */
const pauseMaxMs = 10_000;
/**
 * The stall that a timed ack reports before the first tick, when nothing has been measured yet. A longer stall would
 * have got this peer declared dead. For other data no stall is assumed: each message may restart the timer, so the
 * sender would mistake a slow link for a busy process.
 */
const unwatchedMs = 3_000;

/**
 * Measures event loop stalls for one driver. It ticks while bulk data moves. In a pause, it goes on only while acks are
 * timed or the event loop keeps stalling.
 *
 * Specification: docs/internals/protocol/connections.md, "Ack delay".
 */
export class StallWatch {
  #timer: NodeJS.Timeout | undefined;
  /** The time of the last tick, by `performance.now()`. */
  #tickedAt = 0;
  /** The last tick before the last bulk data. */
  #watchedAt = 0;
  /** The last call of {@link timingAcks}. */
  #timedAt = Number.NEGATIVE_INFINITY;
  /** The stall between the last two ticks. Undefined before the first one. */
  #lastStallMs: number | undefined;

  /** Bulk data is read or written. */
  watch(): void {
    if (this.#timer === undefined) {
      this.#tickedAt = performance.now();
      this.#lastStallMs = undefined;
      this.#timer = isolatedTimeout(this.#tick, tickMs);
    }
    this.#watchedAt = this.#tickedAt;
  }

  /** See `Effects.timingAcks`. */
  timingAcks(): void {
    this.#timedAt = performance.now();
  }

  /** See `Effects.stalledMs`. */
  get stalledMs(): number {
    if (this.#timer === undefined) return 0;
    const at = performance.now();
    return (this.#lastStallMs ?? (this.#isTiming(at) ? unwatchedMs : 0)) + stallOf(at - this.#tickedAt);
  }

  /** The length of the stall that has just ended, or 0 if none was measured. */
  get lastStallMs(): number {
    return this.#lastStallMs ?? 0;
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #isTiming(at: number): boolean {
    return at - this.#timedAt < pauseMaxMs;
  }

  readonly #tick = (): void => {
    const at = performance.now();
    this.#lastStallMs = stallOf(at - this.#tickedAt);
    const isMoving = this.#watchedAt === this.#tickedAt;
    const mayResume = at - this.#watchedAt < pauseMaxMs && (this.#lastStallMs > 0 || this.#isTiming(at));
    this.#tickedAt = at;
    this.#timer = isMoving || mayResume ? isolatedTimeout(this.#tick, tickMs) : undefined;
  };
}

/** A stall began at an unknown time after the last tick, so all the time since then counts. */
function stallOf(sinceTickMs: number): number {
  return sinceTickMs > tickMs + slackMs ? Math.ceil(sinceTickMs) : 0;
}
