/** Turns the global `Date` and `setTimeout`, which a test may fake, set or restore at any time, into a steady clock. */
import { isFake } from "../../../peer/api/scheduling/is-fake.ts";

/** The longest delay that `setTimeout` takes. */
export const timerMaxMs: number = 2 ** 31 - 1;

/** A real timer may fire this much before `Date` shows its time, because they round differently. */
const roundingMs = 2;

/** A clock that follows the global one. Its time changes only in {@link read} and {@link reach}. */
export class GlobalClock {
  #setTimeout = globalThis.setTimeout;
  #readDate = Date.now;
  #isDateFake = isReplaced(Date.now);
  #dateMs = Math.floor(Date.now());
  #now = this.#dateMs;
  /** How far fake timers have advanced beyond a real `Date`. */
  #skippedMs = 0;

  /** Milliseconds since 1970. It never goes back, so it is ahead of `Date` after that was set back. */
  get now(): number {
    return this.#now;
  }

  /** What `Date.now()` shows, or would show if it were faked together with the timers. */
  get clockMs(): number {
    return this.#dateMs + this.#skippedMs;
  }

  /** Catches up with the global clock. @returns whether existing timers may now fire at the wrong time, or never */
  read(): boolean {
    const isSwapped = globalThis.setTimeout !== this.#setTimeout || Date.now !== this.#readDate;
    if (isSwapped) {
      this.#setTimeout = globalThis.setTimeout;
      this.#readDate = Date.now;
      this.#isDateFake = isReplaced(Date.now);
      this.#skippedMs = 0;
    }
    const dateMs = Math.floor(Date.now());
    const stepMs = dateMs - this.#dateMs;
    this.#dateMs = dateMs;
    // Fake timers that begin in 1970 move `Date` forward by decades whenever they are removed. Adding up those jumps
    // would overflow the IDs of events. So after a swap or a huge step, this clock only catches up with `Date`.
    if (isSwapped || stepMs > timerMaxMs) this.#now = Math.max(this.#now, dateMs);
    else this.#now += Math.max(0, stepMs);
    // `setSystemTime` moves a fake `Date` without its timers, and looks the same as a tick from here.
    return isSwapped || (this.#isDateFake && stepMs !== 0);
  }

  /**
   * Advances to the time of a timer that has fired. A test may fake only the timers or only `Date`, so `Date` may not
   * show that time.
   */
  reach(at: number): void {
    const missingMs = at - this.#now;
    const isRounding = missingMs <= roundingMs && !this.#isDateFake && !isFake(this.#setTimeout);
    if (missingMs <= 0 || isRounding) return;
    this.#now = at;
    if (!this.#isDateFake) this.#skippedMs += missingMs;
  }
}

function isReplaced(builtIn: () => number): boolean {
  return !Function.prototype.toString.call(builtIn).includes("[native code]");
}
