/**
 * Measures how long the process has been reading its sockets promptly.
 *
 * An idle peer's timers are a second apart, so they miss most stalls. But Node.js counts the time that its event loop
 * spends waiting for input, and bytes can lie unread only during the rest. Bun and Deno don't count it, so a process
 * there never counts as responsive.
 *
 * That count can't tell one block from many short tasks. So once the work between two inputs adds up to a block, a timer
 * takes samples in between, until the process is nearly idle again.
 */
import { performance } from "node:perf_hooks";
import { blockMinMs } from "../../../protocol/core/effects.ts";
import { stallResolutionMs } from "../../../protocol/core/timing/ack-delay.ts";
import { Ticker } from "./ticker.ts";

/** Inputs can be microseconds apart. Sampling only this often keeps the cost out of their path. */
const sampleIntervalMs = 10;
/** With samples this far apart, only a single task of this length or more can make their work add up to a block. */
const tickMs = blockMinMs / 2;
/** The ticks end after a period of this length with less than {@link tickMs} of work. */
const periodMs = 1_000;

const sharedTicker = new Ticker(tickMs);

/** The time that the event loop has spent waiting since the start, in milliseconds. */
function loopIdleMs(): number {
  return performance.nodeTiming?.idleTime ?? 0;
}

/** Implements `Effects.responsiveMs` for one driver. All times are those of the core's clock. */
export class Responsiveness {
  readonly #idleMs: () => number;
  readonly #ticker: Pick<Ticker, "add" | "delete">;
  #sampledAt: number;
  #sampledIdleMs: number;
  /** An upper bound for how long the event loop had been working without a break at the last sample. */
  #workedMs = 0;
  #blockedAt: number;
  /** The start of the current period of ticks, and the idle time until then. Undefined without ticks. */
  #period: { readonly since: number; readonly idleMs: number } | undefined;
  #isStopped = false;

  constructor(now: number, idleMs: () => number = loopIdleMs, ticker: Pick<Ticker, "add" | "delete"> = sharedTicker) {
    this.#idleMs = idleMs;
    this.#ticker = ticker;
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
    this.#sampledAt = now;
    this.#sampledIdleMs = idleMs;
    if (this.#workedMs < blockMinMs) return;
    this.#blockedAt = now;
    // Work without any wait was one block for certain, or the runtime counts no idle time.
    if (waitedMs <= 0 || this.#period !== undefined || this.#isStopped) return;
    this.#period = { since: now, idleMs };
    this.#ticker.add(this.#onTick);
  }

  /** A process that waits for a CPU counts as idle, so only its late timers show that it is starved or throttled. */
  onTimer(now: number, lateMs: number): void {
    this.onInput(now);
    if (lateMs >= stallResolutionMs) this.#blockedAt = now;
  }

  /** Ends the ticks for good. */
  stop(): void {
    this.#isStopped = true;
    this.#ticker.delete(this.#onTick);
  }

  readonly #onTick = (now: number, lateMs: number): void => {
    this.onInput(now);
    // A task that is too short for a block also delays a tick. Only the rest of the delay is a wait for a CPU.
    if (lateMs - this.#workedMs >= stallResolutionMs) this.#blockedAt = now;
    const { since, idleMs } = this.#period!;
    if (this.#sampledAt - since < periodMs) return;
    const workedMs = this.#sampledAt - since - (this.#sampledIdleMs - idleMs);
    this.#period = workedMs < tickMs ? undefined : { since: this.#sampledAt, idleMs: this.#sampledIdleMs };
    if (this.#period === undefined) this.#ticker.delete(this.#onTick);
  };
}
