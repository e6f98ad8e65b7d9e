/**
 * Detects changes of the machine's clock relative to the queue's clock. There is no notification when a clock is set
 * back, so an idle leader would miss the cron times on the new clock. While it has cron schedules, the leader therefore
 * compares the two clocks periodically, which needs no network traffic.
 */
import type { RunWriter } from "./run-writer.ts";

/** The resolution of a cron expression. */
const checkIntervalMs = 1_000;

/** Checks every second whether the skew between the two clocks has changed, and then wakes the leader. */
export class ClockWatch {
  readonly #writer: RunWriter;
  /** The skew that the runs are planned for. Undefined while there is nothing to watch. */
  #skewMs: number | undefined;
  #hasTimer = false;

  constructor(writer: RunWriter) {
    this.#writer = writer;
  }

  /** Whether the clocks have moved apart since {@link start}. */
  get hasMoved(): boolean {
    return this.#skewMs !== undefined && this.#skewMs !== this.#writer.skewMs;
  }

  /** Records the current skew, for which all runs have just been planned, and starts watching it. */
  start(): void {
    this.#skewMs = this.#writer.skewMs;
    this.#setTimer();
  }

  /** Like {@link start}, unless the watch is running already. */
  ensure(): void {
    if (this.#skewMs === undefined) this.start();
  }

  stop(): void {
    this.#skewMs = undefined;
  }

  #setTimer(): void {
    const { term } = this.#writer;
    const { schedule } = term.group;
    // A test network needs no timer, because it has a single clock. The timer would keep it from skipping months at
    // once.
    if (this.#hasTimer || schedule.runner.monotonicMs === undefined) return;
    this.#hasTimer = true;
    schedule.after(checkIntervalMs, () => {
      this.#hasTimer = false;
      if (term.changes.isEnded || this.#skewMs === undefined) return;
      if (this.hasMoved) term.changed();
      this.#setTimer();
    });
  }
}
