/** Keyed requests that wait at their caller, because the owner of their key is busy. No other peer may run them. */

import { Heap } from "../../../protocol/core/collections/heap.ts";
import { backoffMs } from "../../../protocol/core/timing/backoff.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import { OwnerOverload, RecentPeak } from "./owner-overload.ts";

/** The pause between two rounds. It doubles after each round with a refusal, up to {@link pauseMaxMs}. */
const pauseMinMs = 25;
const pauseMaxMs = 250;
/** The most requests in one round. It bounds those that are resent in vain before the first refusal has come back. */
const roundMax = 256;

/** A request that the owner has refused. */
export interface RefusedRequest {
  readonly call: number;
  resend(): void;
  /** Rejects the request with `busy`. */
  shed(): void;
}

interface Waiting extends RefusedRequest {
  place: number;
}

/**
 * Resends the requests that one responder has refused, oldest first. If each request had its own timer, a burst would
 * multiply the load of a responder that is already overloaded. So they go out in rounds. As in TCP's slow start, each
 * round is twice as large as the one before, and a refusal shrinks it to one request. Between rounds, each request that
 * the responder finishes lets one more go out.
 *
 * While this caller outpaces the responder, the requests are shed instead: see `owner-overload.ts`.
 */
export class OwnerBacklog {
  readonly #schedule: Schedule;
  readonly #waiting = new Heap<Waiting>((one, other) => one.call < other.call);
  #roundSize = 1;
  #refusedRounds = 0;
  #wasRefused = false;
  #isRoundDue = false;
  /** The latest overload, which may be over. */
  #overload: OwnerOverload | undefined;
  readonly #peak = new RecentPeak();

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
  }

  /** A keyed request has been sent. @param inFlight - the requests that the responder has, with this one */
  onSent(clockMs: number, inFlight: number): void {
    this.#peak.note(clockMs, inFlight + this.#waiting.items.length);
  }

  /**
   * Adds a request that was just refused. Safe to call during a core input.
   *
   * @returns a function that removes the request, if it still waits
   */
  add(request: RefusedRequest): () => void {
    const waiting = { ...request, place: 0 };
    this.#waiting.add(waiting);
    this.#wasRefused = true;
    if (!this.#isRoundDue) this.#schedule.soon(() => this.#planRound());
    return () => {
      if (this.#waiting.items[waiting.place] === waiting) this.#waiting.remove(waiting);
    };
  }

  /**
   * The responder's standing queue has refused a request, which has just been added. If this caller outpaces it, all
   * waiting requests are shed, or their stale answers would keep new requests out. Must not be called during a core input.
   *
   * @param inFlight - the requests that the responder has
   * @param total - see `OpenCalls.total`
   */
  onStandingRefusal(inFlight: number, total: number): void {
    const { items } = this.#waiting;
    const atOwner = inFlight + items.length;
    const open = { atOwner, peakAtOwner: Math.max(atOwner, this.#peak.value), total };
    const clockMs = this.#schedule.clockMs();
    if (this.#overload === undefined || this.#overload.isOver(clockMs, open))
      this.#overload = new OwnerOverload(clockMs, open);
    this.#overload.onRefused(clockMs, open);
    if (!this.#overload.isOutpaced) return;
    this.#overload.onShed(items.length);
    // This overload's peak would delay the shedding in the next one.
    this.#peak.forget();
    while (items.length > 0) this.#waiting.remove(items[0]!).shed();
  }

  /** A refused request has timed out or was aborted, this long after its call. Safe to call during a core input. */
  onGivenUp(ageMs: number): void {
    this.#overload?.onGivenUp(this.#schedule.clockMs(), ageMs);
  }

  /**
   * The responder has finished a request, which makes room for one. A caller that keeps many requests open would fill
   * that room with a new one, and those that wait would starve. So call this before the finished request settles. Safe to
   * call during a core input.
   *
   * @param ageMs - the time since that request's call
   */
  onFinished(ageMs: number): void {
    this.#overload?.onAnswered(ageMs);
    if (this.#waiting.items.length > 0) this.#schedule.soon(() => this.#resend(1));
  }

  #resend(count: number): void {
    const { items } = this.#waiting;
    for (let sent = 0; sent < count && items.length > 0; sent++) this.#waiting.remove(items[0]!).resend();
  }

  #planRound(): void {
    if (this.#isRoundDue || this.#schedule.isEnded) return;
    this.#isRoundDue = true;
    this.#schedule.after(backoffMs(this.#refusedRounds, pauseMinMs, pauseMaxMs), () => this.#runRound());
  }

  #runRound(): void {
    this.#isRoundDue = false;
    this.#roundSize = this.#wasRefused ? 1 : Math.min(roundMax, 2 * this.#roundSize);
    this.#refusedRounds = this.#wasRefused ? this.#refusedRounds + 1 : 0;
    this.#wasRefused = false;
    if (this.#waiting.items.length === 0) return;
    this.#resend(this.#roundSize);
    // One more round follows the last request, so that a success resets the backoff.
    this.#planRound();
  }
}
