/**
 * Makes a close end. It waits for the calls in progress, and those of a running job have no timeout, because a result must
 * not be dropped while a replica may return. But a supervisor soon kills a process that does not exit, and then nothing
 * reports the result.
 */
import type { Clock } from "./clock.js";

/** Enough for a replica to restart, and less than the 30 s that Kubernetes waits by default. */
export const closeWaitMs = 20_000;

/** The calls of one connection. They are given up if it is closing, and none of them makes progress. */
export class CloseDeadline {
  readonly #clock: () => Clock;
  readonly #errorOf: () => Error;
  readonly #rejects = new Set<(error: unknown) => void>();
  /** Undefined until the close begins. */
  #waitMs: number | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(clock: () => Clock, errorOf: () => Error) {
    this.#clock = clock;
    this.#errorOf = errorOf;
  }

  /** The application has begun to close the object. */
  begin(): void {
    if (this.#waitMs === undefined) this.#restart(closeWaitMs);
  }

  /** A replica has answered. */
  progressed(): void {
    if (this.#waitMs !== undefined) this.#restart(closeWaitMs);
  }

  /** Settles like the call, unless that is given up first. */
  watch<Value>(call: Promise<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      const end = (hasSucceeded: boolean): void => {
        this.#rejects.delete(reject);
        if (hasSucceeded) this.progressed();
        else if (this.#rejects.size === 0) this.#cancelTimer?.();
      };
      this.#rejects.add(reject);
      if (this.#waitMs !== undefined && this.#rejects.size === 1) this.#restart(this.#waitMs);
      call.then(
        (value) => {
          end(true);
          resolve(value);
        },
        (error) => {
          end(false);
          reject(error);
        },
      );
    });
  }

  #restart(waitMs: number): void {
    this.#waitMs = waitMs;
    this.#cancelTimer?.();
    this.#cancelTimer = this.#rejects.size === 0 ? undefined : this.#clock().after(waitMs, () => this.#giveUp());
  }

  #giveUp(): void {
    const error = this.#errorOf();
    // A job may make any number of further calls. The given-up ones are still sent, and restore the wait if they succeed.
    this.#waitMs = 0;
    for (const reject of this.#rejects) reject(error);
    this.#rejects.clear();
  }
}
