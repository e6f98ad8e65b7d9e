/** Runs long work on a replica's event loop, which must still take a `stop`, and answer Raft's messages. */
import type { Runtime } from "../channel.ts";

/** Work that yields after each bounded part. */
export type Steps<Result = void> = Generator<void, Result, void>;

/** Runs one step in each turn of the event loop. */
export class Stepper {
  readonly #runtime: Pick<Runtime, "nextTurn">;
  readonly #open = new Set<Steps<unknown>>();

  constructor(runtime: Pick<Runtime, "nextTurn">) {
    this.#runtime = runtime;
  }

  run<Result>(steps: Steps<Result>): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>();
    const step = (): void => {
      if (!this.#open.has(steps)) return;
      try {
        const next = steps.next();
        if (!next.done) return void this.#runtime.nextTurn(step);
        resolve(next.value);
      } catch (error) {
        reject(error);
      }
      this.#open.delete(steps);
    };
    this.#open.add(steps);
    step();
    return promise;
  }

  /** Ends all work, and lets it close its files. Its promises never settle. */
  end(): void {
    for (const steps of this.#open) steps.return(undefined);
    this.#open.clear();
  }
}
