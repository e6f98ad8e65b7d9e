/**
 * An event loop made of promises. Fake timers may replace `setImmediate`, `nextTick` and `queueMicrotask`, but not
 * `await`.
 */
import { isFake } from "../../../peer/api/scheduling/is-fake.ts";

/** The peer is idle after this many rounds of the microtask queue in which it was not called. */
const quietRounds = 64;
/** Ends the wait for an idle peer, which would last forever if a test makes calls in an endless loop. */
const roundsMax = 100_000;
/** With real timers, the peer yields to the real event loop once in this many turns. */
const turnsPerYield = 100;

/** Lets one peer yield to other code, and detects when it is idle, without using a timer. */
export class Turns {
  #activity = 0;
  #turns = 0;
  #idling: Promise<void> | undefined;

  /** Notes that the peer has work. */
  readonly markActive = (): void => {
    this.#activity++;
  };

  /**
   * Yields for one turn. Some turns are real turns of the event loop, because a test that polls a job would otherwise
   * starve the timers and I/O of the job's processor. Under fake timers none is real: those may advance in each real
   * turn, and work that should take no time would then take some.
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

/**
 * Waits for a turn of the event loop. It uses a message channel, which even an unrecognized fake timer leaves alone.
 */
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
