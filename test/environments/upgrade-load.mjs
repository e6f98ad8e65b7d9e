// The background load of upgrade-program.mjs.
import { setTimeout as sleep } from "node:timers/promises";

/** How long a phase of the test takes on a quiet machine. */
const phaseMs = 2_000;

/**
 * Repeats a step with pauses, but only as often per phase as a quiet machine would. A load that followed the clock would
 * grow on a slow machine, and slow it further: each new peer fetches and verifies all earlier messages.
 */
export class Load {
  #phase = 0;
  #isRunning = true;

  /** Lets the steps go on. */
  nextPhase() {
    this.#phase++;
  }

  stop() {
    this.#isRunning = false;
  }

  /** Gives each step its number. Resolves with the last one, after `stop`. */
  async repeat(pauseMs, step) {
    let count = 0;
    let phase;
    let left;
    while (this.#isRunning) {
      if (phase !== this.#phase) [phase, left] = [this.#phase, phaseMs / pauseMs];
      if (left-- > 0) await step(++count);
      await sleep(pauseMs);
    }
    return count;
  }
}
