/**
 * Finds runs whose caller stays away. The event `dead` ends most of them, but none comes for a caller that already
 * counted as dead when its call arrived, or that this peer has never listed.
 */
import type { Schedule } from "../scheduling/schedule.js";
import type { LiveQuestion } from "./inbound-call.js";

/** The jobs of a dispatcher that was declared dead for its silence go on this long. It may only be paused. */
export const pausedDispatcherMs = 60_000;
/** About the shortest time between two deaths of one process, so that a return between them is seen. */
const checkIntervalMs = 5_000;

/** What the check needs of the runs. */
export interface CheckedRuns {
  questions(): LiveQuestion[];
  abort(process: string): void;
}

/** The periodic check of one peer. */
export class AbsentCallers {
  readonly #schedule: Schedule;
  readonly #runs: CheckedRuns;
  /** By process. */
  #absentSince = new Map<string, number>();
  #isWatching = false;

  constructor(schedule: Schedule, runs: CheckedRuns) {
    this.#schedule = schedule;
    this.#runs = runs;
  }

  /** Checks until no run is left. Not for code that the core has called. */
  watch(): void {
    if (this.#isWatching || this.#schedule.isEnded) return;
    this.#isWatching = true;
    this.#schedule.after(checkIntervalMs, () => this.#check());
  }

  #check(): void {
    const { runner, now } = this.#schedule;
    const callers = new Map(this.#runs.questions().map((question) => [question.process, question]));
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
