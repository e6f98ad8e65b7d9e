/**
 * Decides how long a holder may be silent before another process of its directory takes the files. Safety never depends
 * on that, because the successor fences the holder. But a takeover starts a thread and an election, and may copy the
 * database. So it must not happen again and again where the successor would stall just as well.
 *
 * Specification: docs/internals/protocol/formats.md, "The directory's lock".
 */
import type { Schedule } from "../../peer/api/scheduling/schedule.ts";
import { backoffMs } from "../../protocol/core/timing/backoff.ts";

/**
 * The shortest silence that costs a holder the files. A call has waited for up to 500 ms when the silence begins to
 * count, and a better process gets 250 ms to take the lock. That leaves half a second of the promised two for the takeover.
 */
export const silenceMinMs = 750;
/** The files may move this often within {@link movesWindowMs}. Each further move doubles the silence that is needed. */
export const freeMoves = 3;
/** See {@link freeMoves}. */
export const movesWindowMs = 60_000;
/** A stall of this process counts against a takeover if it has ended at most this long before the holder's silence began. */
export const ownStallWindowMs = 2_000;
/** After a stall of its own, a process asks for the files only when it has run without another for this long. */
export const returnMs = 10_000;

/** What one process knows of the stalls in its directory. */
export class Patience {
  readonly #schedule: Schedule;
  readonly #stays: (process: string) => boolean;
  /** When this process has seen the lock leave a holder, oldest first. */
  #moves: { readonly at: number; readonly from: string }[] = [];

  /** @param stays - whether a process still runs, and is not leaving. Restarts are no reason to be more patient */
  constructor(schedule: Schedule, stays: (process: string) => boolean) {
    this.#schedule = schedule;
    this.#stays = stays;
  }

  /** Whether this process has stalled so recently that it would be no better than the holder. */
  get isUnsteady(): boolean {
    return this.#hasStalled(this.#schedule.now - returnMs - silenceMinMs, silenceMinMs);
  }

  noteMove(from: string): void {
    this.#moves = [...this.#recentMoves, { at: this.#schedule.now, from }];
  }

  /**
   * Whether a holder has been silent for long enough. That includes twice the length of this process's own stalls. On an
   * overloaded machine, or among workers whose jobs all block, the holder is no slower than its successor would be.
   *
   * @param since - when the holder was asked
   * @param silentMs - how long this process has waited since, without its own stalls
   */
  isOver(since: number, silentMs: number): boolean {
    const moves = this.#recentMoves.filter(({ from }) => this.#stays(from)).length;
    if (silentMs < backoffMs(Math.max(0, moves - freeMoves), silenceMinMs, movesWindowMs)) return false;
    return !this.#hasStalled(since - ownStallWindowMs - silentMs / 2, silentMs / 2);
  }

  get #recentMoves(): { readonly at: number; readonly from: string }[] {
    const since = this.#schedule.now - movesWindowMs;
    return this.#moves.filter(({ at }) => at > since);
  }

  #hasStalled(since: number, forMs: number): boolean {
    return this.#schedule.runner.call(({ inspection }) => inspection.wasFrozen(since, forMs));
  }
}
