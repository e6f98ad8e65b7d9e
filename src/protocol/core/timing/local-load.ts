/**
 * How loaded this process is: one health score, and a clock that stops while the process stalls.
 *
 * A slow process can't tell a silent peer from one whose reply is still unread, so it must not blame others (Lifeguard:
 * Dadgar, Phillips, Currey, DSN-W 2018). The peers of a slow process often share its machine, and the work that
 * timeouts cause would keep them all slow.
 */
import type { Writable } from "../writable.ts";

/** A timer that is this late shows a stall. Garbage collection and ordinary handlers stay below it. */
const stallMinMs = 150;
/** The clock advances by this much in each stall, so that deadlines also pass in a process that stalls constantly. */
const stallCostMs = 50;
const stallsMax = 64;
/** Event loop turns that a reply may need: four round trips on a new connection, with stalls on both sides. */
const replyTurns = 8;

/** The mean timer lateness that adds one point to the load score. An unloaded machine's timers are 1 to 2 ms late. */
const pointMs = 10;
const busyScore = 1;
const overloadedScore = 5;
/**
 * The range of the score during an overload. The OS favors a process that has slept, so a few punctual timers do not
 * show that the load is over. The score falls by one point per second, which ends an overload after 2 to 8 s.
 */
const penaltyScore = 7;
const scoreMax = 13;
/** Timeouts are this many times as long under overload. */
const overloadFactor = 4;

/** {@link LocalLoad.coalesce} delays work by at most a quarter of the time that the overload has lasted. */
const gridSteps = 4;
const gridMaxMs = 1_024;

interface Stall {
  readonly endedAt: number;
  readonly forMs: number;
}

/**
 * The load of one process. Only `src/protocol/core/timing/` may read its state; other code asks it for a deadline or a duration.
 *
 * The process is calm, busy (it skips optional work) or overloaded (it also extends timeouts). Late timers and late
 * peers raise the score, which decays by one point per second.
 *
 * Specification: docs/internals/protocol/timing.md, "Local load".
 */
export class LocalLoad {
  readonly #writable: Writable<LocalLoad> = this;
  /** The mean lateness of the last few timers. */
  readonly lagMs: number = 0;
  #score = 0;
  #now = Number.NEGATIVE_INFINITY;
  #firedAt = Number.NEGATIVE_INFINITY;
  #overloadedSince = 0;
  #overloadedUntil = Number.NEGATIVE_INFINITY;
  /** The first sign of overload since the process was last calm. */
  #firstSignAt: number | undefined;
  /** The recent stalls, oldest first. */
  readonly #stalls: Stall[] = [];

  /** Whether the process is competing for CPU, and should skip optional work. */
  get isBusy(): boolean {
    return this.#score >= busyScore;
  }

  /** Whether the process cannot keep up with its work, so that timeouts are extended. */
  get isOverloaded(): boolean {
    return this.#now < this.#overloadedUntil;
  }

  /** How long the current overload has lasted. */
  overloadedForMs(now: number): number {
    return this.isOverloaded ? now - this.#overloadedSince : 0;
  }

  wasOverloadedSince(since: number): boolean {
    return since < this.#overloadedUntil;
  }

  /** Records that a timer has fired `lateMs` after its time. */
  timerFired(now: number, lateMs: number): void {
    if (lateMs >= stallMinMs) {
      // The stall began at an unknown time before the timer was due, so estimate it as twice the lateness.
      this.#stalls.push({ endedAt: now, forMs: Math.min(2 * lateMs, now - this.#firedAt) });
      if (this.#stalls.length > stallsMax) this.#stalls.shift();
    }
    this.#firedAt = now;
    this.advance(now);
    // Cap each sample, so that a single long stall does not count as overload.
    this.#writable.lagMs = Math.floor((3 * this.lagMs + Math.min(stallMinMs, lateMs)) / 4);
    if (this.lagMs >= overloadedScore * pointMs) this.penalize(now);
    else this.#score = Math.max(this.#score, this.lagMs / pointMs);
  }

  /** Lets the score decay. */
  advance(now: number): void {
    if (now <= this.#now) return;
    this.#score = Math.max(0, this.#score - (now - this.#now) / 1_000);
    this.#now = now;
    if (!this.isBusy) this.#firstSignAt = undefined;
  }

  /** Records a sign of overload. While such signs keep coming, the score rises as fast as it would otherwise fall. */
  penalize(now: number): void {
    this.advance(now);
    if (!this.isOverloaded) this.#overloadedSince = now;
    // On a saturated machine, signs of overload can be seconds apart, and timeouts must not shrink in between. So the
    // score grows with the time since the first sign.
    this.#firstSignAt ??= now;
    const risen = overloadedScore + (now - this.#firstSignAt) / 1_000;
    this.#score = Math.min(scoreMax, Math.max(penaltyScore, risen));
    this.#overloadedUntil = now + Math.round((this.#score - overloadedScore) * 1_000);
  }

  /** Lengthens a timeout or an interval if the process is overloaded, or has been since `since`. */
  scale(durationMs: number, since: number = this.#now): number {
    return since < this.#overloadedUntil ? durationMs * overloadFactor : durationMs;
  }

  /** The total stall time after `since`, less `costMs` per stall ({@link stallCostMs} for the latest). */
  stalledMs(since: number, costMs: number = stallCostMs): number {
    let totalMs = 0;
    for (let index = this.#stalls.length - 1; index >= 0; index--) {
      const stall = this.#stalls[index]!;
      if (stall.endedAt <= since) break;
      totalMs += excusedMs(stall, since, index === this.#stalls.length - 1 ? stallCostMs : costMs);
    }
    return totalMs;
  }

  /** The longest single stall after `since`, less {@link stallCostMs}. */
  longestStallMs(since: number): number {
    return this.#stalls.reduce((longestMs, stall) => Math.max(longestMs, excusedMs(stall, since, stallCostMs)), 0);
  }

  /** The deadline `durationMs` after `since`, not counting stalls. New stalls extend it, so recheck when it is due. */
  after(since: number, durationMs: number): number {
    return since + durationMs + this.stalledMs(since);
  }

  /**
   * Like {@link after}, for a reply that needs at most `turns` event loop turns. Sockets are read between stalls, so
   * only the latest stall can hide a reply. Each earlier one uses up to `durationMs / turns` of the timeout.
   */
  afterTurns(since: number, durationMs: number, turns: number = replyTurns): number {
    const shareMs = Math.max(stallCostMs, Math.ceil(durationMs / turns));
    return since + durationMs + this.stalledMs(since, shareMs);
  }

  /** When a wait that began at `since` times out. Stalls and overload move that time, so ask again then. */
  deadline(since: number, timeoutMs: number): number {
    return this.after(since, this.scale(timeoutMs, since));
  }

  /** How long to collect gossip for one write: `calmMs`, or up to `maxMs` when writes are expensive. */
  batchingMs(calmMs: number, maxMs: number): number {
    return Math.ceil(this.isOverloaded ? maxMs : this.isBusy ? (calmMs + maxMs) / 2 : calmMs);
  }

  /**
   * Under overload, rounds up a maintenance deadline, so that several tasks share one wakeup and one write per link.
   *
   * Joins, first topic pages, announcements, fetches, digests, initial sync and publish timeouts use it. Accusations,
   * refutations, probes and messages never wait for it.
   */
  coalesce(at: number): number {
    if (!this.isOverloaded) return at;
    // Rounding up to multiples of the clock would wake all neighbors at once. So count from the start of this peer's
    // overload instead.
    const since = this.#overloadedSince;
    let gridMs = gridMaxMs;
    while (gridMs > 1 && gridMs * gridSteps > this.#now - since) gridMs /= 2;
    return since + Math.ceil((at - since) / gridMs) * gridMs;
  }
}

function excusedMs({ endedAt, forMs }: Stall, since: number, costMs: number): number {
  return Math.max(0, Math.min(forMs, endedAt - since) - costMs);
}
