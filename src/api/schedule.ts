/** Runs code of the API later: after the core's current input, or after a time. Nothing runs once the core has ended. */
import { HandlerSlices } from "./handler-slices.js";
import type { PeerRunner } from "./runner.js";

/** The schedule of one peer. */
export class Schedule {
  runner!: PeerRunner;
  isEnded = false;
  /** All calls of the application's handlers share these. */
  readonly slices: HandlerSlices = new HandlerSlices(this);

  /** The core's time, in milliseconds. Not for code that the core has called. */
  get now(): number {
    return this.runner.call((_core, now) => now);
  }

  /** Code that the core has called must not call the core. It continues here. */
  soon(code: () => void): void {
    void Promise.resolve().then(() => this.isEnded || code());
  }

  /** Makes a function that runs `code` soon, and once, however often it is called until then. */
  once(code: () => void): () => void {
    let isDue = false;
    const run = (): void => {
      isDue = false;
      code();
    };
    return () => {
      if (!isDue) this.soon(run);
      isDue = true;
    };
  }

  /** Not for code that the core has called. @returns a function that cancels it, and that any code may call */
  after(delayMs: number, code: () => void): () => void {
    if (delayMs === Number.POSITIVE_INFINITY) return () => {};
    let isCancelled = false;
    // A turn later, the answers have been read that came while this process was blocked.
    const ring = (): void => void this.runner.nextTurn().then(() => isCancelled || this.isEnded || code());
    return this.runner.call(({ alarms }, now) => {
      const alarm = alarms.set(now + Math.max(0, Math.ceil(delayMs)), ring);
      return () => {
        isCancelled = true;
        alarms.clear(alarm);
      };
    });
  }
}
