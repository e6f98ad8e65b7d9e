/** Runs code of the API later: after the core's current input, or after a time. Nothing runs once the core has ended. */

import { closedError } from "../errors.js";
import type { PeerRunner } from "../runner.js";
import { CallPacing } from "./call-pacing.js";
import { HandlerQueue } from "./handler-queue.js";
import { HandlerSlices } from "./handler-slices.js";
import { abortable, type Wait } from "./waiting.js";

/** The schedule of one peer. */
export class Schedule {
  runner!: PeerRunner;
  /** Reads the clock of the machine, in milliseconds since 1970. */
  clockMs!: () => number;
  /** Set by {@link end}. Every call reads it, so it is a field rather than a getter. */
  readonly isEnded: boolean = false;
  /** All calls of the application's handlers share these. */
  readonly slices: HandlerSlices = new HandlerSlices(this);
  /** All that waits to reach the application. */
  readonly queue: Readonly<HandlerQueue> = new HandlerQueue(this.slices);
  /** Every promise of the API goes through this. */
  readonly pacing: CallPacing = new CallPacing(this.slices);
  readonly #endListeners = new Set<() => void>();

  /** The core's time, in milliseconds. Not for code that the core has called. */
  get now(): number {
    return this.runner.call((_core, now) => now);
  }

  /** Code that the core has called must not call the core. It continues here. */
  soon(code: () => void): void {
    this.slices.markActive();
    void Promise.resolve().then(() => this.isEnded || code());
  }

  /** Wraps the resolver of a promise for the core to call, so that virtual time waits for the code that it resumes. */
  resuming<Value = void>(resolve: (value: Value) => void): (value: Value) => void {
    return (value) => {
      this.slices.markActive();
      resolve(value);
    };
  }

  /** Makes a function that runs `code` soon, or when `defer` says, and once, however often it is called until then. */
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

  /** Like {@link abortable}, but the end of the core rejects it with `closed`. `begin` returns its clean-ups. */
  async wait(signal: AbortSignal | undefined, begin: (wait: Wait<void>) => (() => void)[]): Promise<void> {
    await abortable(signal, (wait) => {
      if (this.isEnded) throw closedError();
      return [...begin(wait), this.whenEnded(() => wait.reject(closedError()))];
    });
  }

  /** Not for code that the core has called. @returns a function that cancels it, and that any code may call */
  after(delayMs: number, code: () => void): () => void {
    if (delayMs === Number.POSITIVE_INFINITY) return () => {};
    let isCancelled = false;
    // A turn later, the answers have been read that came while this process was blocked.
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
