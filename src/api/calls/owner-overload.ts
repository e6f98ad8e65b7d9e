/**
 * Decides whether a caller outpaces the owner of its keys.
 *
 * An owner whose queue has not emptied for long refuses requests. If they all wait at a caller that keeps making new
 * ones, every answer soon takes its whole timeout. But a burst, or a pool with a fixed number of open requests, keeps
 * such a queue too. Waiting paces those callers, and rejections would consume all their remaining work at once. So the
 * refusals alone decide nothing, and the caller looks for signs that it does not slow down.
 */

/** The overload is over once the owner's standing queue has refused nothing for this long. */
const quietMs = 5_000;
/** The growth of the open requests that counts as a sign. Less than that is the usual variation. */
const growthMin = { share: 0.1, calls: 8 } as const;
/**
 * One sign may be a further burst, a pool that was enlarged, or a batch that was canceled. So it takes two, and all that
 * happens within `apartMs` counts as one.
 */
const signsNeeded = { count: 2, apartMs: 1_000 } as const;

/** How many calls a caller has open. */
export interface OpenCalls {
  /** Those that are in flight at this owner, or wait for it. */
  readonly atOwner: number;
  /** All of them. Those that were ever shed still count, or shedding at one owner would hide the growth at another. */
  readonly total: number;
}

/** One overload of one owner, as one caller sees it. Times come from the wall clock. */
export class OwnerOverload {
  /** The open calls at the start of the overload, or at the last sign. */
  #baseline: OpenCalls;
  #signs = 0;
  #signAt: number;
  #refusedAt: number;
  #slowestAnswerMs = 0;

  constructor(clockMs: number, open: OpenCalls) {
    this.#baseline = open;
    this.#signAt = this.#refusedAt = clockMs;
  }

  /** Once true, this stays so until the overload is over. */
  get isOutpaced(): boolean {
    return this.#signs >= signsNeeded.count;
  }

  isOver(clockMs: number): boolean {
    return Math.abs(clockMs - this.#refusedAt) > quietMs;
  }

  /**
   * The owner's standing queue has refused a request. The open calls must have grown both at this owner and in total:
   * the calls of a pool gather at its slowest owner, and the total also varies with unrelated calls.
   */
  onRefused(clockMs: number, open: OpenCalls): void {
    this.#refusedAt = clockMs;
    const { atOwner, total } = this.#baseline;
    if (Math.min(open.atOwner - atOwner, open.total - total) > growthMin.share * atOwner + growthMin.calls)
      this.#noteSign(clockMs);
    if (clockMs - this.#signAt < signsNeeded.apartMs) this.#baseline = open;
  }

  onAnswered(ageMs: number): void {
    this.#slowestAnswerMs = Math.max(this.#slowestAnswerMs, ageMs);
  }

  /**
   * A refused request has timed out or was aborted. The open calls stop growing once the oldest ones end in that way, so
   * this is a sign too. It is none if other requests wait longer and get their answers.
   */
  onGivenUp(clockMs: number, ageMs: number): void {
    if (ageMs >= this.#slowestAnswerMs) this.#noteSign(clockMs);
  }

  #noteSign(clockMs: number): void {
    if (clockMs - this.#signAt < signsNeeded.apartMs) return;
    this.#signs++;
    this.#signAt = clockMs;
  }
}
