/**
 * Chooses the queue's clock after all replicas have restarted.
 *
 * Each then has only its machine's clock, and the first to boot may be hours off. So the leader takes the median of the
 * replicas' readings. Of two that disagree it takes the earlier, which starts no job early, and asks the next replica
 * that returns.
 */

import type { Consensus } from "../consensus/consensus.js";
import type { Vote } from "../protocol/messages.js";
import { isStranger } from "../recovery/foundings.js";
import type { Term } from "./term.js";

/** Machines with correct clocks differ by less. */
const toleranceMs = 1_000;

/** With fewer voters, no majority can tell which clock is wrong. */
const votersMin = 3;

/** The readings that one leader has collected. */
export class BootClocks {
  readonly #term: Term;
  readonly #consensus: Consensus;
  /** Relative to this process's monotonic clock. By the ID of the copy, so that one that restarts counts once. */
  readonly #offsetsMs = new Map<string | undefined, number>();

  constructor(term: Term, consensus: Consensus) {
    this.#term = term;
    this.#consensus = consensus;
  }

  /** Whether a further replica may still change the clock. */
  get isOpen(): boolean {
    return !this.#term.copy.isClockFinal && this.#consensus.list.voters.length >= votersMin;
  }

  /** Takes the reading of a vote. A replica that has kept running, or has followed such a leader, knows the time. */
  take({ copyId, voters, clock, history, foundings = [] }: Vote): void {
    const { copy } = this.#term;
    if (!this.isOpen || clock === undefined || voters?.lineage !== this.#consensus.list.lineage) return;
    // The clock of another founding says nothing about the dates of this copy's jobs.
    if (isStranger(copy.store, { foundings, history, horizon: -1, isBlank: false })) return;
    const { monotonicMs, clockReading: own } = copy;
    this.#offsetsMs.set(copyId, clock.now - monotonicMs);
    const others = Array.from(this.#offsetsMs.values(), (offsetMs) => monotonicMs + offsetMs);
    const times = [...others, ...(own ? [own.now] : [])].sort((one, other) => one - other);
    const now = clock.isFinal ? clock.now : times[(times.length - 1) >> 1]!;
    const agrees = (time: number): boolean => Math.abs(time - now) < toleranceMs;
    // A job that has become due can't become delayed again by itself, so an elected leader's clock never goes back.
    const stays = agrees(copy.now) || (now < copy.now && this.#consensus.phase === "elected");
    const isFinal = clock.isFinal || times.length >= votersMin || times.filter(agrees).length > 1;
    copy.setClock(stays ? copy.now : now, isFinal);
  }

  /** Makes an elected leader's clock final, unless a voter has yet to return. @param present - the IDs in sight */
  finishUnlessAwaiting(present: readonly (string | undefined)[]): void {
    const { copy } = this.#term;
    const { phase, list } = this.#consensus;
    if (copy.isClockFinal || phase !== "elected") return;
    if (!this.isOpen || list.voters.every(({ id }) => present.includes(id))) copy.finishClock();
  }
}
