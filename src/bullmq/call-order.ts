/**
 * Redis runs the calls of one connection in order, even if they are not awaited. Here adds and removals travel apart, and
 * an add that overtook the removal of its ID would be dropped as a duplicate. So each kind waits for the earlier calls of
 * the other.
 */
import { HearsayError } from "../api/errors.js";
import { deferred } from "../api/scheduling/waiting.js";
import { waitMsOf } from "../queue/options.js";
import type { Connection } from "./connection.js";

/** A call of the kind `alone` shares its turn with no other. */
type Kind = "add" | "remove" | "alone";

/** Consecutive calls of one kind. */
interface Run {
  readonly kind: Kind;
  /** The end of the run before it. */
  readonly start: Promise<void> | undefined;
  readonly end: ReturnType<typeof deferred<void>>;
  open: number;
}

/** The order of one connection's calls. */
export class CallOrder {
  readonly #connection: Connection;
  #last: Run | undefined;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  get isIdle(): boolean {
    return this.#last === undefined;
  }

  /** Makes a method wait for its turn. */
  of<Args extends unknown[], Value>(
    kind: Kind,
    method: (...args: Args) => Promise<Value>,
  ): (...args: Args) => Promise<Value> {
    return async (...args) => {
      if (this.#last?.kind !== kind || kind === "alone")
        this.#last = { kind, start: this.#last?.end.promise, end: deferred(), open: 0 };
      const run = this.#last;
      const { start } = run;
      run.open++;
      try {
        return await (start === undefined
          ? method(...args)
          : this.#connection.use(() => this.#await(start).then(() => method(...args))));
      } finally {
        if (--run.open === 0) run.end.resolve();
        if (run.open === 0 && this.#last === run) this.#last = undefined;
      }
    };
  }

  /** Without a leader, the timeouts of all runs would add up. */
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
