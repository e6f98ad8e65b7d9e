/**
 * A clock that advances by one millisecond in each turn of the event loop, however long that turn takes. Peers that
 * share one process then behave as if each had a core of its own. Sockets, TLS and signatures stay real.
 */
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";

type Callback = (...values: unknown[]) => void;

let now = Math.ceil(performance.now());
/** The timers that are due at each millisecond. */
const due = new Map<number, Set<SteppedTimer>>();

class SteppedTimer {
  readonly #run: () => void;
  readonly #afterMs: number;
  readonly #repeats: boolean;
  #at = 0;

  constructor(run: () => void, afterMs: number, repeats: boolean) {
    this.#run = run;
    this.#afterMs = Math.max(1, Math.ceil(afterMs));
    this.#repeats = repeats;
    this.refresh();
  }

  refresh(): this {
    this.close();
    this.#at = now + this.#afterMs;
    due.getOrInsertComputed(this.#at, () => new Set()).add(this);
    return this;
  }

  close(): void {
    const others = due.get(this.#at);
    if (others?.delete(this) && others.size === 0) due.delete(this.#at);
  }

  fire(): void {
    if (this.#repeats) this.refresh();
    else this.close();
    this.#run();
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}

/** Replaces the clocks and timers of this process, which then never ends by itself. Call it before Hearsay is loaded. */
export function stepClock(): void {
  const [startedAt, wallAheadMs] = [now, Date.now() - now];
  const starter =
    (repeats: boolean) =>
    (run: Callback, afterMs = 1, ...values: unknown[]): SteppedTimer =>
      new SteppedTimer(() => run(...values), afterMs, repeats);
  const clear = (timer?: SteppedTimer): void => timer?.close();
  Object.assign(globalThis, {
    setTimeout: starter(false),
    setInterval: starter(true),
    clearTimeout: clear,
    clearInterval: clear,
  });
  Object.assign(timers, {
    setTimeout: (afterMs: number, value: unknown) => new Promise((resolve) => setTimeout(resolve, afterMs, value)),
  });
  syncBuiltinESMExports();
  performance.now = () => now;
  Date.now = () => wallAheadMs + now;
  // A peer reads its load from the idle time of the event loop.
  Object.defineProperty(performance, "nodeTiming", { get: () => ({ idleTime: now - startedAt }) });
  const step = (): void => {
    for (const timer of due.get(++now) ?? []) timer.fire();
    setImmediate(step);
  };
  setImmediate(step);
}
