/** An event loop made of promises. Fake timers may replace `setImmediate`, `nextTick` and `queueMicrotask`, but not these. */
import { isFake } from "../../net/platform/fake-timers.js";

/** Rounds of the microtask queue without a call to the peer. After them, all calls count as finished or waiting. */
const quietRounds = 64;
/** Code that makes calls in an endless loop is never quiet. */
const roundsMax = 100_000;
/** With real timers, one turn in this many is a real one. */
const turnsPerYield = 100;

/** The turns of one peer. */
export class Turns {
  #activity = 0;
  #turns = 0;
  #idling: Promise<void> | undefined;

  /** Notes that the peer has work. */
  readonly markActive = (): void => {
    this.#activity++;
  };

  /**
   * A loop that polls a job would keep the processor's own timers and I/O from ever running, so some turns are real. Not
   * under fake timers: they advance in each real turn, and work that should take no time would then take some.
   */
  async next(): Promise<void> {
    this.markActive();
    if (++this.#turns % turnsPerYield === 0 && !isFake(globalThis.setTimeout)) await realTurn();
  }

  /** Resolves when the peer has done all that it can do without a timer. */
  idle(): Promise<void> {
    this.markActive();
    this.#idling ??= this.#awaitQuiet();
    return this.#idling;
  }

  async #awaitQuiet(): Promise<void> {
    for (let rounds = 0, quiet = 0; quiet < quietRounds && rounds < roundsMax; rounds++) {
      const activity = this.#activity;
      await undefined;
      quiet = activity === this.#activity ? quiet + 1 : 0;
    }
    this.#idling = undefined;
  }
}

/** Not every fake timer can be recognized, and none of them replaces a message channel. */
function realTurn(): Promise<void> {
  const { port1, port2 } = new (process.getBuiltinModule("node:worker_threads").MessageChannel)();
  return new Promise((resolve) => {
    port1.once("message", () => {
      port1.close();
      resolve();
    });
    port2.postMessage(undefined);
  });
}
