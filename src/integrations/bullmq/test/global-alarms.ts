/** Runs the timeouts of the API on the global `setTimeout`, so that a test's fake timers control them. */

import { isFake } from "../../../peer/api/scheduling/is-fake.ts";
import type { Alarm, Alarms } from "../../../protocol/core/timing/alarms.ts";
import type { TestClock } from "../lease.ts";
import { type GlobalClock, timerMaxMs } from "./global-clock.ts";
import type { Turns } from "./turns.ts";

/**
 * An alarm that is due within this time counts as a backoff. The queue's first backoffs are shorter, its timeouts
 * longer.
 */
const backoffMaxMs = 1_000;
const skipsMax = 5;

const noTimer = (): void => {};

/**
 * Gives each alarm its own timer. A shared timer would have to be set again whenever the earliest alarm changes, and
 * would lose the time that has passed: unless `Date` is faked too, nothing shows how far a fake timer has advanced.
 */
export class GlobalAlarms implements Pick<Alarms, "set" | "clear">, TestClock {
  readonly #clock: GlobalClock;
  readonly #turns: Turns;
  /** The alarms that are not due yet, each with the function that cancels its timer. */
  readonly #pending = new Map<Alarm, () => void>();
  readonly #due: Alarm[] = [];
  readonly #brief = new WeakSet<Alarm>();
  #isEnabled = false;

  constructor(clock: GlobalClock, turns: Turns) {
    this.#clock = clock;
    this.#turns = turns;
  }

  /** Reads the clock, and sets all timers again if a test has swapped or moved it. */
  time(): Pick<GlobalClock, "now" | "clockMs"> {
    if (this.#clock.read()) this.#armAll();
    return this.#clock;
  }

  /** Disabled alarms are kept, but have no timers, so that they can't keep a finished test alive. */
  setEnabled(isEnabled: boolean): void {
    this.#isEnabled = isEnabled;
    this.#clock.read();
    this.#armAll();
  }

  set(at: number, ring: () => void): Alarm {
    const alarm = { at, ring, place: 0 };
    if (at - this.#clock.now <= backoffMaxMs) this.#brief.add(alarm);
    this.#arm(alarm);
    return alarm;
  }

  clear(alarm: Alarm): void {
    alarm.ring = undefined;
    this.#pending.get(alarm)?.();
    this.#pending.delete(alarm);
  }

  /**
   * Rings all brief alarms early until the call has settled. That includes the alarm of a job that is nearly due, which
   * is harmless: the leader checks the time, and sets the alarm again.
   */
  async skipBackoffs(call: Promise<unknown>): Promise<void> {
    let isSettled = false;
    void Promise.allSettled([call]).then(() => {
      isSettled = true;
    });
    for (let skips = 0; skips < skipsMax; skips++) {
      await this.#turns.idle();
      if (isSettled) return;
      for (const alarm of this.#pending.keys()) if (this.#brief.has(alarm)) this.#makeDue(alarm);
    }
  }

  #armAll(): void {
    for (const alarm of this.#pending.keys()) this.#arm(alarm);
  }

  #arm(alarm: Alarm): void {
    if (alarm.at <= this.#clock.now) {
      this.#makeDue(alarm);
      return;
    }
    this.#pending.get(alarm)?.();
    this.#pending.set(alarm, this.#isEnabled ? this.#startTimer(alarm) : noTimer);
  }

  #makeDue(alarm: Alarm): void {
    this.#pending.get(alarm)?.();
    this.#pending.delete(alarm);
    if (this.#due.push(alarm) === 1) void this.#ringDue();
  }

  /** @returns a function that cancels the timer */
  #startTimer(alarm: Alarm): () => void {
    const { setTimeout, clearTimeout } = globalThis;
    const delayMs = Math.min(alarm.at - this.#clock.now, timerMaxMs);
    const firesAt = this.#clock.now + delayMs;
    let isSet = true;
    const timer = setTimeout(() => {
      if (!isSet) return;
      isSet = false;
      const isSameClock = setTimeout === globalThis.setTimeout;
      const areTimersWrong = this.#clock.read();
      if (isSameClock) this.#clock.reach(firesAt);
      if (areTimersWrong) this.#armAll();
      else this.#arm(alarm);
    }, delayMs);
    return () => {
      // The fake `clearTimeout` of `node:test` removes some other timer, if it is given one that has fired or belongs
      // to an earlier test.
      if (isSet && (setTimeout === globalThis.setTimeout || !isFake(setTimeout))) clearTimeout(timer);
      isSet = false;
    };
  }

  /**
   * Rings the due alarms once the peer is idle. A test may skip a day in the middle of a call, which needs no timer to
   * finish, and so must not time out.
   */
  async #ringDue(): Promise<void> {
    await this.#turns.idle();
    for (const { ring } of this.#due.splice(0).sort((one, other) => one.at - other.at)) ring?.();
  }
}
