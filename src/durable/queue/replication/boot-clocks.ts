/**
 * Chooses the queue's clock after all replicas have restarted.
 *
 * Each then has only its machine's clock, and the first to boot may be hours off. So the leader takes the median of the
 * replicas' readings. If there are only two readings and they disagree, it uses the earlier one, so that no job starts
 * early, and also asks the next replica that returns.
 */

import type { Consensus } from "../consensus/consensus.ts";
import type { Vote } from "../protocol/messages.ts";
import { isStranger } from "../recovery/foundings.ts";
import type { Term } from "./term.ts";

/** Correct clocks of different machines differ by less than this. */
const toleranceMs = 1_000;

/** With fewer voters, no majority can tell which clock is wrong. */
const votersMin = 3;

/** The readings that one leader has collected. */
export class BootClocks {
  readonly #term: Term;
  readonly #consensus: Consensus;
  /**
   * Each replica's clock, as an offset from this process's monotonic clock. The key is the copy's ID, so a replica that
   * restarts counts once.
   */
  readonly #offsetsMs = new Map<string | undefined, number>();

  constructor(term: Term, consensus: Consensus) {
    this.#term = term;
    this.#consensus = consensus;
  }

  /** Whether a further replica may still change the clock. */
  get isOpen(): boolean {
    return !this.#term.copy.isClockFinal && this.#consensus.list.voters.length >= votersMin;
  }

  /**
   * Records the clock reading in a vote. A reading is final if its replica has kept running, or has followed a leader
   * that has, and is then preferred to the median.
   */
  take({ copyId, voters, clock, history, foundings }: Vote): void {
    const { copy } = this.#term;
    if (!this.isOpen || clock === undefined || voters.lineage !== this.#consensus.list.lineage) return;
    // The clock of another founding says nothing about the dates of this copy's jobs.
    if (isStranger(copy.store, { foundings, history, horizon: -1, isBlank: false })) return;
    const { monotonicMs, clockReading: own } = copy;
    this.#offsetsMs.set(copyId, clock.now - monotonicMs);
    const others = Array.from(this.#offsetsMs.values(), (offsetMs) => monotonicMs + offsetMs);
    const times = [...others, ...(own ? [own.now] : [])].sort((one, other) => one - other);
    const now = clock.isFinal ? clock.now : times[(times.length - 1) >> 1]!;
    const agrees = (time: number): boolean => Math.abs(time - now) < toleranceMs;
    // An elected leader never sets its clock back, because jobs that have become due would not become delayed again.
    const stays = agrees(copy.now) || (now < copy.now && this.#consensus.phase === "elected");
    const isFinal = clock.isFinal || times.length >= votersMin || times.filter(agrees).length > 1;
    copy.setClock(stays ? copy.now : now, isFinal);
  }

  /**
   * Makes an elected leader's clock final, unless a voter has yet to return.
   *
   * @param present - the copy IDs of the reachable replicas
   */
  finishUnlessAwaiting(present: readonly (string | undefined)[]): void {
    const { copy } = this.#term;
    const { phase, list } = this.#consensus;
    if (copy.isClockFinal || phase !== "elected") return;
    if (!this.isOpen || list.voters.every(({ id }) => present.includes(id))) copy.finishClock();
  }
}
