/**
 * Measures how long bytes may have waited in the kernel while the event loop was blocked.
 *
 * Sockets don't say when their bytes arrived, and the core's timers are too far apart to show each stall. So a timer
 * ticks while bulk data moves. A socket is read between any two ticks, so its bytes are at most two ticks old.
 */
import { stallResolutionMs as tickMs } from "../../core/timing/ack-delay.js";
import { isolatedTimeout } from "../platform/async-context.js";

/** Timers can be this late without a stall. */
const slackMs = 10;
/** The timer stops after this long without bulk data, because an idle process pays for each wakeup. */
const idleMs = 10_000;
/**
 * The stall assumed before the first tick, when nothing is measured yet. A longer one would get the peer declared dead.
 */
const unwatchedMs = 3_000;

/**
 * Measures event loop stalls for one driver. It ticks from the first bulk transfer until it has been idle for a while.
 *
 * Specification: docs/internals/protocol/connections.md, "Ack delay".
 */
export class StallWatch {
  #timer: NodeJS.Timeout | undefined;
  /** By `performance.now()`. */
  #tickedAt = 0;
  #watchedAt = 0;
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

  /** See `Effects.stalledMs`. */
  get stalledMs(): number {
    if (this.#timer === undefined) return 0;
    return (this.#lastStallMs ?? unwatchedMs) + stallOf(performance.now() - this.#tickedAt);
  }

  /** The length of the stall that has just ended, or 0 if none was measured. */
  get lastStallMs(): number {
    return this.#lastStallMs ?? 0;
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  readonly #tick = (): void => {
    const at = performance.now();
    this.#lastStallMs = stallOf(at - this.#tickedAt);
    this.#tickedAt = at;
    this.#timer = at - this.#watchedAt < idleMs ? isolatedTimeout(this.#tick, tickMs) : undefined;
  };
}

/** A stall began at an unknown time after the last tick, so all the time since then counts. */
function stallOf(sinceTickMs: number): number {
  return sinceTickMs > tickMs + slackMs ? Math.ceil(sinceTickMs) : 0;
}
