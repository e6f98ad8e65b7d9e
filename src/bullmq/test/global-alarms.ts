/** Runs the timeouts of the API on the global `setTimeout`, so that a test's fake timers control them. */
import type { Alarm, Alarms } from "../../core/timing/alarms.js";
import { isFake } from "../../net/platform/fake-timers.js";
import type { TestClock } from "../lease.js";
import { type GlobalClock, timerMaxMs } from "./global-clock.js";
import type { Turns } from "./turns.js";

/** The engine's first pauses before a retry are shorter than this, and all its timeouts are longer. */
const backoffMaxMs = 1_000;
const skipsMax = 5;

const noTimer = (): void => {};

/**
 * Each alarm has a timer of its own. If `Date` is not faked, nothing tells how much of a fake timer's delay has passed,
 * so a shared timer would lose that time whenever it was set again.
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

  /** Reads the clock, and makes the timers follow it. */
  time(): Pick<GlobalClock, "now" | "clockMs"> {
    if (this.#clock.read()) this.#armAll();
    return this.#clock;
  }

  /** While they are disabled, the alarms are kept, but have no timers. */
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

  /** The alarm of a job that is nearly due rings too. That is harmless: the leader checks the time, and sets it again. */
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
      // Given a timer that has fired or is from an earlier test, the fake of `node:test` removes some other timer.
      if (isSet && (setTimeout === globalThis.setTimeout || !isFake(setTimeout))) clearTimeout(timer);
      isSet = false;
    };
  }

  /** A test may skip a day in the middle of a call. That call needs no time, so it must finish before its timeout rings. */
  async #ringDue(): Promise<void> {
    await this.#turns.idle();
    for (const { ring } of this.#due.splice(0).sort((one, other) => one.at - other.at)) ring?.();
  }
}
