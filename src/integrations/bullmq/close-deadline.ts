/**
 * Limits how long closing a BullMQ object can take. A close waits for the calls in progress, and the calls of a running
 * job have no timeout, because a result must not be dropped while a replica may still return. Without a limit, a
 * supervisor would kill the waiting process, and the lost result would never be reported.
 */
import { BusySet } from "../../durable/queue/internal.ts";
import type { Clock } from "./clock.ts";

/** Enough for a replica to restart, and less than the 30 s that Kubernetes waits by default. */
export const closeWaitMs = 20_000;

/** Rejects the calls of a closing connection when none of them has made progress for {@link closeWaitMs}. */
export class CloseDeadline {
  readonly #clock: () => Clock;
  readonly #errorOf: () => Error;
  readonly #rejects = new BusySet<(error: unknown) => void>();
  /** Undefined until the close begins. */
  #waitMs: number | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(clock: () => Clock, errorOf: () => Error) {
    this.#clock = clock;
    this.#errorOf = errorOf;
  }

  /** Starts the deadline, when the application begins to close the object. Further calls have no effect. */
  begin(): void {
    if (this.#waitMs === undefined) this.#restart(closeWaitMs);
  }

  /** Restarts the deadline of a close, because a replica has answered. */
  progressed(): void {
    if (this.#waitMs !== undefined) this.#restart(closeWaitMs);
  }

  /** Settles like the call, but rejects if the deadline passes first. */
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
    // A job may make any number of further calls, whose waits must not add up, so those are rejected at once. A
    // rejected call is still sent, and restores the full wait if it succeeds.
    this.#waitMs = 0;
    for (const reject of this.#rejects) reject(error);
    this.#rejects.clear();
  }
}
