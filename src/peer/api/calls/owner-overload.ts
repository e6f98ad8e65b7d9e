/**
 * Decides whether a caller outpaces the owner of its keys.
 *
 * An owner whose queue has not emptied for long refuses requests. If they all wait at a caller that keeps making new
 * ones, every answer soon takes its whole timeout. But a burst, or a pool with a fixed number of open requests, keeps
 * such a queue too. Waiting paces those callers, and rejections would consume all their remaining work at once. So the
 * refusals alone decide nothing, and the caller looks for *signs* that it does not slow down: its open requests grow, or
 * refused ones time out. Only then does it *shed* requests, by rejecting them with `busy` before their timeout.
 */

/** The overload is over once the owner has refused nothing for this long, or the caller has kept its pace for as long. */
const quietMs = 5_000;
/**
 * A caller that does not wait for its answers has ever more requests open. Their number also varies by chance, so it counts
 * as growing only once it exceeds its recent peak by this share of the peak, plus this many calls.
 */
const growthMin = { share: 0.1, calls: 8 } as const;
/**
 * One sign may be a further burst, a pool that was enlarged, or a batch that was canceled. So it takes two, and all that
 * happens within `apartMs` counts as one.
 */
const signsNeeded = { count: 2, apartMs: 1_000 } as const;
/**
 * A burst or a pool that starts during the shedding would lose all its work at once. It shows as a surge: within `spanMs`,
 * the unanswered requests grow by far more than the number of refusals in the span before.
 */
const surge = { spanMs: 1_000, factor: 2 } as const;
/**
 * {@link RecentPeak} covers the last 25 s or so, in spans. A queue counts as standing after that time, so a burst from
 * before the queue began does not delay the shedding.
 */
const peakSpans = { ms: 5_000, count: 5 } as const;

/** How many calls a caller has open. */
export interface OpenCalls {
  /** Those that are in flight at this owner, or wait for it. */
  readonly atOwner: number;
  /** The {@link RecentPeak} of that number. */
  readonly peakAtOwner: number;
  /** All of them. Those that were ever shed still count, or shedding at one owner would hide the growth at another. */
  readonly total: number;
}

/**
 * The most requests that were recently open at one owner.
 *
 * If each task of a pool makes several requests, their number rises and falls although the pool waits for its answers.
 * So a rise counts as growth only above this peak.
 */
export class RecentPeak {
  /** Oldest first. */
  #spans: { readonly begunAt: number; peak: number }[] = [];

  /** The peak at the time of the last {@link note}. */
  get value(): number {
    return Math.max(0, ...this.#spans.map(({ peak }) => peak));
  }

  note(clockMs: number, atOwner: number): void {
    const last = this.#spans.at(-1);
    if (last !== undefined && Math.abs(clockMs - last.begunAt) < peakSpans.ms) last.peak = Math.max(last.peak, atOwner);
    else {
      const recent = this.#spans.filter(({ begunAt }) => Math.abs(clockMs - begunAt) < peakSpans.count * peakSpans.ms);
      this.#spans = [...recent, { begunAt: clockMs, peak: atOwner }];
    }
  }

  forget(): void {
    this.#spans = [];
  }
}

/**
 * One overload of one owner, as one caller sees it. Times come from the wall clock. The *unanswered* requests are those
 * that are open at the owner, and those that this overload has shed.
 */
export class OwnerOverload {
  /** The open calls at the start of the overload, or at the last sign. */
  #baseline: OpenCalls;
  #signs = 0;
  #signAt: number;
  #refusedAt: number;
  #slowestAnswerMs = 0;
  #shed = 0;
  /** The most unanswered requests since shedding has begun, and their time. */
  #peak = { unanswered: 0, at: 0 };
  /** The current span of {@link surge}, with the unanswered requests at its start. */
  #span = { begunAt: Number.NEGATIVE_INFINITY, unanswered: 0, refusalsBefore: 0, refusals: 0 };

  constructor(clockMs: number, open: OpenCalls) {
    this.#baseline = open;
    this.#signAt = this.#refusedAt = clockMs;
  }

  /** Once true, this stays so until the overload is over. */
  get isOutpaced(): boolean {
    return this.#signs >= signsNeeded.count;
  }

  /** Whether a further refusal belongs to a new overload, because the signs so far no longer describe the caller. */
  isOver(clockMs: number, { atOwner }: OpenCalls): boolean {
    if (Math.abs(clockMs - this.#refusedAt) > quietMs) return true;
    if (!this.isOutpaced) return false;
    const unanswered = atOwner + this.#shed;
    const isSurge = unanswered - this.#span.unanswered > surge.factor * this.#span.refusalsBefore + growthMin.calls;
    return isSurge || (unanswered <= this.#peak.unanswered && clockMs - this.#peak.at > quietMs);
  }

  /** The owner's standing queue has refused a request. */
  onRefused(clockMs: number, open: OpenCalls): void {
    this.#refusedAt = clockMs;
    const unanswered = open.atOwner + this.#shed;
    if (!this.isOutpaced || unanswered > this.#peak.unanswered) this.#peak = { unanswered, at: clockMs };
    if (clockMs - this.#span.begunAt >= surge.spanMs)
      this.#span = { begunAt: clockMs, unanswered, refusalsBefore: this.#span.refusals, refusals: 0 };
    this.#span.refusals++;
    // A caller whose open requests have halved waits for its answers, so its earlier rise was chance.
    if (!this.isOutpaced && 2 * open.atOwner < this.#baseline.peakAtOwner) this.#signs = 0;
    if (this.#hasGrown(open)) this.#noteSign(clockMs);
    if (clockMs - this.#signAt < signsNeeded.apartMs) this.#baseline = open;
  }

  onShed(count: number): void {
    this.#shed += count;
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

  /** Both numbers must grow: the calls of a pool gather at its slowest owner, and the total varies with unrelated calls. */
  #hasGrown(open: OpenCalls): boolean {
    const { peakAtOwner: peak, total } = this.#baseline;
    return Math.min(open.atOwner - peak, open.total - total) > growthMin.share * peak + growthMin.calls;
  }

  #noteSign(clockMs: number): void {
    if (clockMs - this.#signAt < signsNeeded.apartMs) return;
    this.#signs++;
    this.#signAt = clockMs;
  }
}
