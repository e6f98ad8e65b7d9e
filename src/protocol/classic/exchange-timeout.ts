/**
 * The timeout of one exchange of the classic protocol.
 *
 * A process that is stalled or behind with its sockets can't tell a silent peer from an unread answer (local health:
 * Lifeguard, Dadgar et al. 2018). So a timeout ends only when its time has passed, and the process has also polled its
 * sockets {@link timeoutSteps} times. Each of those polls ends a *step*. The steps divide the time evenly, and those
 * that a stall has delayed follow each other as fast as the event loop turns.
 *
 * The first stall uses the time of only one step, because a pause of the machine stops the other side too. Further
 * stalls count in full. Otherwise a process that computes in slices would take many times as long to notice a death.
 */

/** A request and its answer need up to six event-loop turns, and the process may stall in each. */
const timeoutSteps = 10;
/** After its first stall, a timeout lasts at least this long. */
const graceMs = 500;

/** A deadline that also waits for this process to read its sockets. */
export class ExchangeTimeout {
  readonly #stepMs: number;
  #endsAt: number;
  #stepsLeft = timeoutSteps;
  #stepEndsAt = 0;
  /** The event-loop turn in which the last step ended. */
  #turn: number | undefined;
  #hasStalled = false;
  #isBacklogged = false;

  constructor(now: number, limitMs: number) {
    this.#stepMs = Math.floor(limitMs / timeoutSteps);
    this.#endsAt = now + limitMs;
    this.#planStep(now);
  }

  /** When to call {@link endStep}. */
  get stepEndsAt(): number {
    return this.#stepEndsAt;
  }

  /** Whether a backlog of this process has held up the latest step. */
  get isBacklogged(): boolean {
    return this.#isBacklogged;
  }

  /** The request has been sent. If a stall has delayed that, the other side still gets the time of the later steps. */
  onSent(now: number): void {
    this.#endsAt = Math.max(this.#endsAt, now + (this.#stepsLeft - 1) * this.#stepMs);
  }

  /** From now on, the timeout waits only for its time and one more poll. */
  skipSteps(now: number): void {
    if (this.#stepsLeft === 1) return;
    this.#stepsLeft = 1;
    this.#planStep(now);
  }

  /**
   * @param turn - see `Effects.eventLoopTurn`. A step in which the sockets were not polled does not count
   * @param isBacklogged - see `Effects.isBacklogged`. Neither such a step nor its time counts
   * @returns whether the timeout has ended
   */
  endStep(now: number, turn: number | undefined, isBacklogged: boolean): boolean {
    this.#isBacklogged = isBacklogged;
    if (isBacklogged) this.#endsAt = Math.max(this.#endsAt, now + this.#stepsLeft * this.#stepMs);
    else if (turn === undefined || turn !== this.#turn) this.#stepsLeft--;
    this.#turn = turn;
    if (!this.#hasStalled && now - this.#stepEndsAt > this.#stepMs) {
      this.#hasStalled = true;
      this.#endsAt = now + Math.max(graceMs, this.#stepsLeft * this.#stepMs);
    }
    if (this.#stepsLeft === 0 && now >= this.#endsAt) return true;
    this.#stepsLeft ||= 1;
    this.#planStep(now);
    return false;
  }

  #planStep(now: number): void {
    this.#stepEndsAt = Math.max(now + 1, this.#endsAt - (this.#stepsLeft - 1) * this.#stepMs);
  }
}
