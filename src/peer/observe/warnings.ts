/** Limits warnings, so that a flood of invalid messages does not become a flood of log lines. */
import { now } from "../net/platform/clock.ts";

const perPeriodMax = 10;

/** Passes on up to ten warnings in each period, and reports how many more were suppressed. */
export class Warnings {
  readonly #say: (line: string) => void;
  readonly #periodMs: number;
  #period = 0;
  #admitted = 0;
  #unsaid = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(say: (line: string) => void, periodMs = 1_000) {
    this.#say = say;
    this.#periodMs = periodMs;
  }

  /** Passes the warning on, or counts it. */
  warn(line: string): void {
    if (this.admit()) this.#say(line);
  }

  /** Whether the caller may print a warning now. If not, the warning is counted. */
  admit(): boolean {
    const period = Math.floor(now() / this.#periodMs);
    if (period !== this.#period) {
      this.#period = period;
      this.#admitted = 0;
      this.flush();
    }
    if (this.#admitted >= perPeriodMax) {
      // Report the count on a timer, because the flood may end and no later warning would trigger it.
      if (this.#unsaid++ === 0) this.#timer = setTimeout(() => this.flush(), this.#periodMs).unref();
      return false;
    }
    this.#admitted++;
    return true;
  }

  /** Reports how many warnings were suppressed. */
  flush(): void {
    if (this.#unsaid === 0) return;
    clearTimeout(this.#timer);
    this.#say(`… and ${this.#unsaid} more warnings like these`);
    this.#unsaid = 0;
  }
}
