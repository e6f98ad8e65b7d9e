/**
 * The clock by which a queue's jobs become due.
 *
 * A peer's time includes each forward step of the machine's clock, because the machine may have slept. But a step may
 * also be a correction or a mistake, and following it would start delayed jobs early. So two rules apply:
 *
 * - A step that only catches up with the queue's clock is a correction, which the queue has made already.
 * - Any further part of a step applies at once if there is no other replica. Otherwise it applies only as far as
 *   another replica confirms it.
 */
import type { Schedule } from "../../../peer/api/scheduling/schedule.ts";

/** Smaller differences between two clocks come from reading one after the other. */
const stepMinMs = 50;

/** Follows the peer's clock at an offset, and holds back its forward steps until they are confirmed. */
export class QueueClock {
  readonly #schedule: Pick<Schedule, "now" | "clockMs" | "runner">;
  readonly #stepped: () => void;
  /** The queue's clock minus the peer's. */
  #offsetMs = 0;
  /** The peer's clock minus the monotonic one. It rises only when the machine's clock steps forward. */
  #stepsMs: number | undefined;
  #unconfirmedMs = 0;
  #isAlone = true;

  /** @param stepped - is called during the reading that notices a step */
  constructor(schedule: Pick<Schedule, "now" | "clockMs" | "runner">, stepped: () => void) {
    this.#schedule = schedule;
    this.#stepped = stepped;
  }

  get now(): number {
    return Math.floor(this.#peerNow() + this.#offsetMs);
  }

  /**
   * What the queue's time would be if an unconfirmed step were real, as after a sleep. Undefined without such a step.
   */
  get claimed(): number | undefined {
    const { now } = this;
    return this.#unconfirmedMs > 0 ? now + Math.floor(this.#unconfirmedMs) : undefined;
  }

  set(now: number): void {
    const offsetMs = now - this.#peerNow();
    this.#unconfirmedMs = Math.max(0, this.#unconfirmedMs - Math.max(0, offsetMs - this.#offsetMs));
    this.#offsetMs = offsetMs;
  }

  /**
   * Records whether this is the only replica. A step that has happened before this call is judged by the previous
   * value.
   */
  setAlone(isAlone: boolean): void {
    this.#peerNow();
    this.#isAlone = isAlone;
  }

  /** Takes the time of another replica as evidence for a step. @returns whether the clock has advanced */
  confirm(otherNow: number): boolean {
    const { claimed } = this;
    if (claimed === undefined || otherNow - this.now < stepMinMs) return false;
    this.set(Math.min(claimed, otherNow));
    return true;
  }

  #peerNow(): number {
    const { now, runner, clockMs } = this.#schedule;
    const stepsMs = now - (runner.monotonicMs?.() ?? now);
    this.#stepsMs ??= stepsMs;
    const stepMs = Math.round(stepsMs - this.#stepsMs);
    if (stepMs < stepMinMs) return now;
    this.#stepsMs = stepsMs;
    const leadMs = now + this.#offsetMs + this.#unconfirmedMs - clockMs();
    const sleptMs = stepMs - Math.min(stepMs, Math.max(0, leadMs));
    this.#offsetMs -= stepMs;
    if (this.#isAlone) this.#offsetMs += sleptMs;
    else this.#unconfirmedMs += sleptMs;
    this.#stepped();
    return now;
  }
}
