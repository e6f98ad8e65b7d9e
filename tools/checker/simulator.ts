/** Simulates plans in a worker thread, so that an endless loop or an uncaught error is a violation like any other. */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { Scenario } from "../../src/sim/scenario/scenario.ts";
import type { Plan } from "./common/plan.ts";
import type { Comparable } from "./compare/thread.ts";
import type { Outcome } from "./report.ts";

/** The library of another commit, to run instead of the one in the thread's bundle. */
export interface OtherLibrary {
  readonly url: string;
  readonly release?: string | undefined;
}

/** One thread. It is replaced after a run that has hung or crashed it. */
export class Simulator {
  readonly #script: string;
  readonly #hangMs: number;
  readonly #heartbeats = new Int32Array(new SharedArrayBuffer(4));
  #worker: Worker | undefined;

  /**
   * @param script - the bundle of `thread.ts` for plans, of `swarm-thread.ts` for scenarios, or of
   *   `compare/thread.ts` for comparisons
   * @param hangMs - real time without a turn of the thread's event loop that counts as an endless loop
   */
  constructor(script: string, hangMs = 20_000) {
    this.#script = script;
    this.#hangMs = hangMs;
  }

  /** @param trace - a file for the history */
  async run(plan: Plan | Scenario | Comparable, trace?: string, library?: OtherLibrary): Promise<Outcome> {
    this.#worker ??= new Worker(this.#script, { workerData: this.#heartbeats, execArgv: [] });
    const hang = new AbortController();
    const watchdog = setInterval(() => Atomics.exchange(this.#heartbeats, 0, 0) === 0 && hang.abort(), this.#hangMs);
    try {
      this.#worker.postMessage({ plan, trace, library });
      return (await once(this.#worker, "message", { signal: hang.signal }))[0];
    } catch (error) {
      await this.close();
      const message = hang.signal.aborted
        ? "an endless loop blocks the event loop"
        : `uncaught ${(error as Error).stack}`;
      return { violations: [{ promise: "host keeps running", message, lines: [] }], calls: 0, exhausted: [] };
    } finally {
      clearInterval(watchdog);
    }
  }

  async close(): Promise<void> {
    await this.#worker?.terminate();
    this.#worker = undefined;
  }
}
