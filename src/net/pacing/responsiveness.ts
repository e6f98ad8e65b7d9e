/**
 * Measures how long the process has been reading its sockets promptly, without a timer of its own.
 *
 * An idle peer's timers are a second apart, so they miss most stalls. But Node.js counts the time that its event loop
 * spends waiting for input, and bytes can lie unread only during the rest. Bun and Deno don't count it, so a process
 * there never counts as responsive.
 */
import { performance } from "node:perf_hooks";
import { blockMinMs } from "../../core/effects.js";
import { stallResolutionMs } from "../../core/timing/ack-delay.js";

/** Inputs can be microseconds apart. Sampling only this often keeps the cost out of their path. */
const sampleIntervalMs = 10;

/** The time that the event loop has spent waiting since the start, in milliseconds. */
function loopIdleMs(): number {
  return performance.nodeTiming?.idleTime ?? 0;
}

/** Implements `Effects.responsiveMs` for one driver. All times are those of the core's clock. */
export class Responsiveness {
  readonly #idleMs: () => number;
  #sampledAt: number;
  #sampledIdleMs: number;
  /** An upper bound for how long the event loop had been working without a break at the last sample. */
  #workedMs = 0;
  #blockedAt: number;

  constructor(now: number, idleMs: () => number = loopIdleMs) {
    this.#idleMs = idleMs;
    this.#sampledAt = this.#blockedAt = now;
    this.#sampledIdleMs = idleMs();
  }

  /** The time from the last block to the last input. */
  get responsiveMs(): number {
    return Math.max(0, this.#sampledAt - this.#blockedAt);
  }

  /** The core gets an input. */
  onInput(now: number): void {
    if (now - this.#sampledAt < sampleIntervalMs) return;
    const idleMs = this.#idleMs();
    const waitedMs = idleMs - this.#sampledIdleMs;
    this.#workedMs = (waitedMs > 0 ? 0 : this.#workedMs) + now - this.#sampledAt - waitedMs;
    if (this.#workedMs >= blockMinMs) this.#blockedAt = now;
    this.#sampledAt = now;
    this.#sampledIdleMs = idleMs;
  }

  /** A process that waits for a CPU counts as idle, so only its late timers show that it is starved or throttled. */
  onTimer(now: number, lateMs: number): void {
    this.onInput(now);
    if (lateMs >= stallResolutionMs) this.#blockedAt = now;
  }
}
