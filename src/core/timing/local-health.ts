/**
 * How far a peer may trust its own observations (Lifeguard: Dadgar, Phillips, Currey, *Lifeguard: local health
 * awareness for more accurate failure detection*, DSN-W 2018).
 *
 * A process that was stopped or blocked, or whose network fails, receives nothing from any peer. The fault is its own,
 * so it must not accuse others. A slow peer therefore gives others more time to answer. A peer that was stopped accuses
 * no peer of silence for a while.
 */

import type { Timers } from "./timers.js";

/** A timer that is later than this is a sign of a slow process. */
const slowTimerMs = 150;
/** The highest score. Timeouts for others are multiplied by 1 + score. */
const scoreMax = 7;
/** How long this peer accuses nobody of silence after several peers were silent at the same time. */
const aloneDoubtMs = 2_000;
/** How long this peer accuses nobody of silence after a wrong accusation. Doubles with each further one. */
const wrongDoubtMs = 2_000;
/** The longest time without accusations after a wrong one. */
const wrongDoubtMaxMs = 120_000;
/** The shortest time without accusations after this process was stopped. Normally it is twice as long as the stop. */
const doubtMinMs = 500;
/** The longest time without accusations after this process was stopped. */
const doubtMaxMs = 10_000;

/** A peer that receives nothing for this long is itself the problem: normally something arrives every second. */
const unheardMs = 5_000;

/** One peer's opinion of its own health. */
export class LocalHealth {
  #score = 0;
  #doubtUntil = Number.NEGATIVE_INFINITY;
  /** How long this peer stops accusing after its next wrong accusation. */
  #wrongDoubtMs = wrongDoubtMs;
  #wrongAt = Number.NEGATIVE_INFINITY;
  #heardAt = Number.NEGATIVE_INFINITY;
  #hearingSince = Number.POSITIVE_INFINITY;

  readonly #timers: Pick<Timers, "slowdown">;

  constructor(timers: Pick<Timers, "slowdown"> = { slowdown: 1 }) {
    this.#timers = timers;
  }

  /** Factor for the timeouts of other peers: 1 if this peer is healthy, up to 8. */
  get patience(): number {
    return Math.max(1 + this.#score, this.#timers.slowdown);
  }

  /** Whether this peer may not accuse others of silence at the moment. */
  isDoubtful(now: number): boolean {
    return now < this.#doubtUntil;
  }

  heard(now: number): void {
    if (now - this.#heardAt >= unheardMs) this.#hearingSince = now;
    this.#heardAt = now;
  }

  /** Since when this peer has been receiving messages without a long pause; Infinity if it receives none. */
  hearingSince(now: number): number {
    return now - this.#heardAt >= unheardMs ? Number.POSITIVE_INFINITY : this.#hearingSince;
  }

  /** A timer was late. @returns whether that is a sign of a slow or stopped process */
  timerLate(now: number, byMs: number): boolean {
    if (byMs < slowTimerMs) return false;
    this.#score = Math.min(scoreMax, this.#score + 1 + Math.floor(byMs / 1_000));
    this.#doubtUntil = Math.max(this.#doubtUntil, now + Math.min(doubtMaxMs, Math.max(doubtMinMs, 2 * byMs)));
    return true;
  }

  /** Several neighbors are silent at the same time, and none answers. */
  hearsNobody(now: number): void {
    this.#score = Math.min(scoreMax, this.#score + 1);
    this.#doubtUntil = Math.max(this.#doubtUntil, now + aloneDoubtMs);
  }

  /**
   * A peer that this one had accused of silence is alive. With each mistake this peer waits longer before it accuses
   * again. After a long time without mistakes the waits are short again.
   */
  wasWrong(now: number): void {
    // Several mistakes at the same time have one cause, and count once.
    if (now < this.#wrongAt + wrongDoubtMs) return;
    if (now - this.#wrongAt > 3 * wrongDoubtMaxMs) this.#wrongDoubtMs = wrongDoubtMs;
    this.#wrongAt = now;
    this.#doubtUntil = Math.max(this.#doubtUntil, now + this.#wrongDoubtMs);
    this.#wrongDoubtMs = Math.min(wrongDoubtMaxMs, 2 * this.#wrongDoubtMs);
  }

  /** A neighbor answered in time. */
  answered(): void {
    if (this.#score > 0) this.#score--;
  }
}
