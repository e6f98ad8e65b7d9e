/** How long a process may run an elected task or its shards, without hearing from others. */
import type { Schedule } from "../scheduling/schedule.ts";

/**
 * - `held`: no other process can have replaced this one.
 * - `lapsed`: only a declared pause extends the lease. This process keeps what it has, but if it is also cut off, the
 *   others may have replaced it.
 * - `none`: this process must not act.
 */
export type LeaseState = "held" | "lapsed" | "none";

/** A lease that renews itself, and tells its owner of each change. */
export interface Permit {
  /** The present state. This reads the clock, because timers are late in a process that was frozen. */
  check(): LeaseState;
  stop(): void;
}

/**
 * The time for which a process may act because enough others have answered it.
 *
 * A declared pause must not end a lease, because nobody takes the process for dead meanwhile. But a process that is
 * cut off is declared dead without that allowance. So only the real stalls of this process extend its lease, by at most
 * its `maxPauseMs`.
 */
export class Lease {
  readonly #schedule: Schedule;
  readonly #durationMs: number;
  #askedAt = Number.MIN_SAFE_INTEGER;

  /** @param durationMs - how long an answer counts. Other processes wait that long, so it is part of their protocol */
  constructor(schedule: Schedule, durationMs: number) {
    this.#schedule = schedule;
    this.#durationMs = durationMs;
  }

  /** When other processes stop waiting for this one, unless they list it as alive. */
  get lapsesAt(): number {
    return this.#askedAt + this.#durationMs;
  }

  /** When the lease ends. A new stall moves that time, so read it again when it is due. */
  get endsAt(): number {
    return this.lapsesAt + this.#schedule.runner.call((core) => core.inspection.pausedMs(this.#askedAt));
  }

  get state(): LeaseState {
    const { now } = this.#schedule;
    return now < this.lapsesAt ? "held" : now < this.endsAt ? "lapsed" : "none";
  }

  /** Enough processes have answered questions that were sent at this time or later. */
  renew(askedAt: number): void {
    this.#askedAt = Math.max(this.#askedAt, askedAt);
  }
}
