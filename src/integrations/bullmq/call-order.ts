/**
 * Redis runs the calls of one connection in order, even if they are not awaited. Here adds and removals travel
 * separately, and an add that overtook the removal of the same job ID would be dropped as a duplicate. So an add waits
 * for earlier removals, and a removal for earlier adds.
 */

import { waitMsOf } from "../../durable/queue/internal.ts";
import { HearsayError } from "../../peer/api/errors.ts";
import type { Connection } from "./connection.ts";

/**
 * Consecutive adds may overlap, and so may consecutive removals, and adds that must first `open` other queues. A call of
 * the kind `alone` overlaps with no other.
 */
type Kind = "add" | "open" | "remove" | "alone";

/** Consecutive calls of one kind. */
interface Run {
  readonly kind: Kind;
  /** Resolves when the previous run has ended. Undefined if there was none to wait for. */
  readonly start: Promise<void> | undefined;
  readonly end: PromiseWithResolvers<void>;
  open: number;
}

/** Makes each run of calls wait until the previous run has settled. */
export class CallOrder {
  readonly #connection: Connection;
  #last: Run | undefined;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  get isIdle(): boolean {
    return this.#last === undefined;
  }

  /** Wraps a method, so that each call of it waits for its turn. */
  of<Args extends unknown[], Value>(
    kind: Kind,
    method: (...args: Args) => Promise<Value>,
  ): (...args: Args) => Promise<Value> {
    return async (...args) => {
      if (this.#last?.kind !== kind || kind === "alone")
        this.#last = { kind, start: this.#last?.end.promise, end: Promise.withResolvers<void>(), open: 0 };
      const run = this.#last;
      const { start } = run;
      run.open++;
      try {
        return await (start === undefined
          ? method(...args)
          : this.#connection.hold(() => this.#await(start).then(() => method(...args))));
      } finally {
        if (--run.open === 0) run.end.resolve();
        if (run.open === 0 && this.#last === run) this.#last = undefined;
      }
    };
  }

  /**
   * Waits for the previous run. Without a leader, each run would wait for a full timeout of its own, one after the
   * other. So a call fails without being sent if it has already waited that long.
   */
  async #await(start: Promise<void>): Promise<void> {
    const { clock } = this.#connection;
    const calledAt = clock.monotonicMs();
    await start;
    if (clock.monotonicMs() - calledAt >= waitMsOf({}))
      throw new HearsayError(
        "timeout",
        `a call on the queue ${JSON.stringify(this.#connection.name)} timed out behind earlier ones`,
      );
  }
}
