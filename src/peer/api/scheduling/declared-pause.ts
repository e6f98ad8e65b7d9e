/**
 * The pause that a peer declares by itself. A process that is declared dead loses its jobs and its clients, and one that
 * computes for seconds looks frozen. A long pause for every peer would delay the detection of each real freeze, so only
 * a peer that takes on such work declares one.
 */
import type { Schedule } from "./schedule.ts";

/** The pause of a worker without the option `maxPauseMs`. BullMQ on Redis locks a job for as long. */
export const workPauseMs = 30_000;

/** What {@link DeclaredPause} needs from its peer. */
export interface PauseSources {
  readonly schedule: Schedule;
  warn(message: string): void;
}

/** Whether one peer may stall. No method may be called during a core input. */
export class DeclaredPause {
  readonly #sources: PauseSources;
  /** The option `maxPauseMs`, which always wins. A data directory sets it too. */
  #givenMs: number | undefined;
  #isDeclared = false;
  #hasWarned = false;

  constructor(sources: PauseSources) {
    this.#sources = sources;
  }

  /** Takes the option `maxPauseMs`, which is in the peer's first record. */
  start(givenMs: number | undefined): void {
    this.#givenMs = givenMs;
  }

  /** Declares {@link workPauseMs} for the rest of the peer's life, unless it has the option. Call it before any other input. */
  declare(): void {
    const { schedule } = this.#sources;
    if (this.#givenMs !== undefined || this.#isDeclared || schedule.isEnded) return;
    this.#isDeclared = true;
    // A job of this process can start at once, and block it before the declaration has left. So write now, and let
    // handlers wait for a turn of the event loop, which an encrypted connection needs between two writes.
    const { runner } = schedule;
    (runner.callAndWrite ?? runner.call).call(runner, (core, now) => core.declarePause(now, workPauseMs));
    this.checkRoom();
    schedule.slices.cutShort();
  }

  /** Warns once if the application's tags leave no room for the declaration. Call it when they change. */
  checkRoom(): void {
    if (!this.#isDeclared || this.#hasWarned) return;
    this.#hasWarned = this.#sources.schedule.runner.call(({ inspection }) => inspection.maxPauseMs === 0);
    if (!this.#hasWarned) return;
    this.#sources.warn(
      "this peer's tags leave no room to declare a pause, so a computation of seconds gets it declared dead, and its jobs run again. Remove a tag, or shorten them",
    );
  }
}
