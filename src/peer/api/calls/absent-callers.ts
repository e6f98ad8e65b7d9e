/**
 * Aborts handlers whose caller has disappeared. The `dead` event covers most cases, but is not emitted for a caller
 * that was already considered dead when its call arrived, or that was never in the member list.
 */
import type { Schedule } from "../scheduling/schedule.ts";
import type { InboundCall } from "./inbound-call.ts";

/** How long jobs keep running after their dispatcher was declared dead for being silent. It may only be paused. */
export const pausedDispatcherMs = 60_000;
/**
 * A caller can return and die again. This interval is short enough to notice the return, which restarts the caller's
 * grace period.
 */
const checkIntervalMs = 5_000;

/** The part of `Runs` that lists and aborts unfinished inbound calls. */
export interface CheckedRuns {
  requests(): InboundCall[];
  abort(process: string): void;
}

/**
 * Checks the callers of running handlers periodically. Its timer stops when no handler is running.
 *
 * Specification: docs/internals/protocol/calls.md, "Cancellation".
 */
export class AbsentCallers {
  readonly #schedule: Schedule;
  readonly #runs: CheckedRuns;
  /** When each caller's process was first found absent. */
  #absentSince = new Map<string, number>();
  #isWatching = false;

  constructor(schedule: Schedule, runs: CheckedRuns) {
    this.#schedule = schedule;
    this.#runs = runs;
  }

  /** Checks periodically until no handler is running. Must not be called during a core input. */
  watch(): void {
    if (this.#isWatching || this.#schedule.isEnded) return;
    this.#isWatching = true;
    this.#schedule.after(checkIntervalMs, () => this.#check());
  }

  #check(): void {
    const { runner, now } = this.#schedule;
    const callers = new Map(this.#runs.requests().map((request) => [request.process, request]));
    const absentSince = new Map<string, number>();
    for (const [process, { origin, epoch }] of callers) {
      const state = runner.call((core) => core.peer(origin));
      const isPresent = state?.epoch === epoch && (state.status === "alive" || state.status === "suspect");
      if (!isPresent) absentSince.set(process, this.#absentSince.get(process) ?? now);
    }
    this.#absentSince = absentSince;
    this.#isWatching = false;
    if (callers.size > 0) this.watch();
    for (const [process, since] of absentSince) {
      if (now - since >= pausedDispatcherMs) runner.isolated(() => this.#runs.abort(process));
    }
  }
}
