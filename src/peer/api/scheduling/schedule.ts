/**
 * Runs code of the API later: after the core's current input, or after a time. Nothing runs once the core has ended.
 */

import { closedError } from "../errors.ts";
import type { PeerRunner } from "../runner.ts";
import { CallPacing } from "./call-pacing.ts";
import { HandlerQueue } from "./handler-queue.ts";
import { HandlerSlices } from "./handler-slices.ts";
import { abortable, type Wait } from "./waiting.ts";

/**
 * The timers and queues of one peer's API. It is usable once `PeerServices` has set `runner`, and until {@link end}.
 *
 * The core is not reentrant. Code that it calls, which runs *during a core input*, must not call it back, not even
 * through {@link now} or {@link after}. Such code defers its work with {@link soon}.
 */
export class Schedule {
  runner!: PeerRunner;
  /** Reads the clock of the machine, in milliseconds since 1970. */
  clockMs!: () => number;
  /** Set by {@link end}. Every API call reads it, so it is a field rather than a getter. */
  readonly isEnded: boolean = false;
  /** The time slices that all of the application's handlers share. */
  readonly slices: HandlerSlices = new HandlerSlices(this);
  /** Everything that is waiting to be delivered to the application. */
  readonly queue: Readonly<HandlerQueue> = new HandlerQueue(this.slices);
  /** Makes loops that await API calls yield to the event loop. */
  readonly pacing: CallPacing = new CallPacing(this.slices);
  readonly #endListeners = new Set<() => void>();

  /** The core's time, in milliseconds. Must not be read during a core input. */
  get now(): number {
    return this.runner.call((_core, now) => now);
  }

  /** Runs code in a microtask, after the current core input, so that it may call the core. */
  soon(code: () => void): void {
    this.slices.markActive();
    void Promise.resolve().then(() => this.isEnded || code());
  }

  /** Wraps a resolver that the core calls. Otherwise virtual time could advance before the awaiting code has run. */
  resuming<Value = void>(resolve: (value: Value) => void): (value: Value) => void {
    return (value) => {
      this.slices.markActive();
      resolve(value);
    };
  }

  /**
   * Returns a trigger that schedules `code`, by default with {@link soon}. Repeated triggers before it runs are merged.
   */
  once(code: () => void, defer = (run: () => void): unknown => this.soon(run)): () => void {
    let isDue = false;
    const run = (): void => {
      isDue = false;
      code();
    };
    return () => {
      if (!isDue) defer(run);
      isDue = true;
    };
  }

  /** Stops all scheduled code, runs `tearDown`, and then calls the listeners of {@link whenEnded}. Idempotent. */
  end(tearDown: () => void): void {
    if (this.isEnded) return;
    (this as { isEnded: boolean }).isEnded = true;
    tearDown();
    for (const listener of this.#endListeners) listener();
    this.#endListeners.clear();
  }

  /** Calls the listener when the core has ended. @returns a function that removes the listener */
  whenEnded(listener: () => void): () => void {
    if (this.isEnded) listener();
    else this.#endListeners.add(listener);
    return () => this.#endListeners.delete(listener);
  }

  /**
   * Like {@link abortable}, but also rejects with `closed` when the core ends. `begin` returns the cleanup functions.
   */
  async wait(signal: AbortSignal | undefined, begin: (wait: Wait<void>) => (() => void)[]): Promise<void> {
    await abortable(signal, (wait) => {
      if (this.isEnded) throw closedError();
      return [...begin(wait), this.whenEnded(() => wait.reject(closedError()))];
    });
  }

  /**
   * Sets a timer. Must not be called during a core input. @returns a cancel function, which is safe to call anywhere
   */
  after(delayMs: number, code: () => void): () => void {
    if (delayMs === Number.POSITIVE_INFINITY) return () => {};
    let isCancelled = false;
    // Replies that arrived while this process was blocked are still unread. Wait a turn, so that they beat the timeout.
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
