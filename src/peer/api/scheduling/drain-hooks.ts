/** Work outside of Hearsay's handlers that `Peer.drain` waits for. */
import { closedError, HearsayError } from "../errors.ts";
import type { Schedule } from "./schedule.ts";

/** See `Peer.onDrain`. The signal fires when the peer has closed, so that nothing waits for the hook any more. */
export type DrainHook = (signal: AbortSignal) => unknown;

/** One of the {@link DrainTasks}. It must be the same object until the task finishes. */
export interface DrainTask {
  /** The task's name in log messages. */
  readonly name: string;
}

/**
 * See `Peer.onDrain`. A drain waits for these tasks up to its timeout, but does not fail if they are still unfinished.
 * Each step of the drain but the last gives them at most half of the remaining time. While a task is open, listeners with
 * `awaitOnDrain: false` keep getting direct messages, such as its replies.
 */
export interface DrainTasks {
  /** The tasks that have not finished yet. */
  tasks(): Iterable<DrainTask>;
  /**
   * Called synchronously by any code that starts awaiting the drain. If that code is one of the tasks, stop listing
   * it, or the task and the drain wait for each other until the timeout. `AsyncLocalStorage` can tell which task is
   * calling.
   */
  onAwait?(): void;
  /** The same object may also count a backlog. */
  backlog?(): number;
}

/** Running work of the application that Hearsay has not called, such as the code under a lock. */
export interface DrainHold {
  /** The work's name in log messages. */
  readonly name: string;
  /** What ends the work in time, for the error of a drain that has timed out. */
  readonly advice: string;
}

/** Wraps a hook, so that the same function can be added twice. */
interface Entry {
  readonly hook: DrainHook;
}

type DrainState =
  | { readonly phase: "idle" }
  | { readonly phase: "draining" | "finished"; readonly deadline: number; readonly signal: AbortSignal };

/**
 * The hooks, holds, tasks and backlogs that delay one peer's shutdown.
 *
 * The phase moves from `idle` to `draining`, and to `finished` when the drain stops waiting and closes the peer. A
 * `close` without a drain leaves it `idle`. Each hook runs at most once, and its error never interrupts the shutdown.
 */
export class DrainHooks {
  readonly #schedule: Schedule;
  readonly #waiting = new Set<Entry>();
  readonly #running = new Set<Entry>();
  readonly #holds = new Set<DrainHold>();
  readonly #counting = new Set<{ readonly count: () => number }>();
  readonly #sources = new Set<{ readonly source: DrainTasks }>();
  readonly #explanations = new Set<() => string | undefined>();
  readonly #closeHooks = new Set<() => Promise<void>>();
  readonly #errors: unknown[] = [];
  #state: DrainState = { phase: "idle" };

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
  }

  get phase(): DrainState["phase"] {
    return this.#state.phase;
  }

  /** When the drain times out; `Infinity` until it begins. */
  get deadline(): number {
    return this.#state.phase === "idle" ? Number.POSITIVE_INFINITY : this.#state.deadline;
  }

  /** What hooks have thrown. `drain` rejects with the first of these. */
  get errors(): readonly unknown[] {
    return this.#errors;
  }

  /** Makes the drain reject once the peer has closed. */
  fail(error: unknown): void {
    this.#errors.push(error);
  }

  /** The hooks that `close` must await. They never reject. */
  get closeHooks(): ReadonlySet<() => Promise<void>> {
    return this.#closeHooks;
  }

  /** Number of hooks that have not finished. */
  get unfinished(): number {
    return this.#waiting.size + this.#running.size;
  }

  /** The holds that have not ended. A drain treats them like running handlers. */
  get holds(): ReadonlySet<DrainHold> {
    return this.#holds;
  }

  /** @returns a function that ends the hold */
  addHold(hold: DrainHold): () => void {
    this.#holds.add(hold);
    return () => void this.#holds.delete(hold);
  }

  /** The sum of all backlogs. */
  get backlog(): number {
    return this.#askAll(this.#counting, ({ count }) => count()).reduce((sum, count) => sum + count, 0);
  }

  /** The unfinished tasks of all sources. */
  get tasks(): DrainTask[] {
    return this.#askAll(this.#sources, ({ source }) => [...source.tasks()]).flat();
  }

  /** What the hooks of extensions are waiting for. */
  get explanations(): string[] {
    return [...this.#explanations].flatMap((describe) => describe() ?? []);
  }

  /** See `ExtensionHooks.explainDrain`. */
  addExplanation(describe: () => string | undefined): () => void {
    this.#explanations.add(describe);
    return () => void this.#explanations.delete(describe);
  }

  /** @returns a function that removes the source */
  addTasks(source: DrainTasks): () => void {
    const entry = { source };
    this.#sources.add(entry);
    return () => void this.#sources.delete(entry);
  }

  /** Tells all sources that the current code waits for the drain. */
  awaited(): void {
    this.#askAll(this.#sources, ({ source }) => source.onAwait?.());
  }

  /** @returns a function that removes the backlog */
  addBacklog(count: () => number): () => void {
    const entry = { count };
    this.#counting.add(entry);
    return () => void this.#counting.delete(entry);
  }

  /** Returns a predicate that becomes true once all currently unfinished hooks and holds have finished. */
  barrier(): () => boolean {
    const open = [...this.#waiting, ...this.#running];
    const holds = new Set(this.#holds);
    return () =>
      holds.isDisjointFrom(this.#holds) && !open.some((entry) => this.#waiting.has(entry) || this.#running.has(entry));
  }

  /** @returns a function that removes the hook, unless it has been called */
  add(hook: DrainHook): () => void {
    if (typeof hook !== "function") throw new HearsayError("bad-option", "the drain hook must be a function");
    const entry = { hook };
    this.#waiting.add(entry);
    if (this.#state.phase !== "idle") this.#callSoon(this.#state.signal);
    return () => void this.#waiting.delete(entry);
  }

  /** Starts the drain, and calls all hooks. Hooks that are added later are called too. */
  begin(timeoutMs: number): void {
    const controller = new AbortController();
    this.#state = { phase: "draining", deadline: this.#schedule.now + timeoutMs, signal: controller.signal };
    this.#schedule.whenEnded(() => controller.abort(closedError()));
    this.#callSoon(controller.signal);
  }

  /** Records that the drain has stopped waiting, and is about to close the peer. */
  finish(): void {
    if (this.#state.phase === "draining") this.#state = { ...this.#state, phase: "finished" };
  }

  /** See `ExtensionHooks.onClose`. @returns a function that removes the hook */
  addCloseHook(hook: () => Promise<void>): () => void {
    const guarded = (): Promise<void> => hook().catch((error) => void this.#errors.push(error));
    this.#closeHooks.add(guarded);
    return () => void this.#closeHooks.delete(guarded);
  }

  /** Calls `ask` for each entry. If that throws, the entry is removed, and the error later rejects the drain. */
  #askAll<One, Result>(entries: Set<One>, ask: (entry: One) => Result): Result[] {
    const results: Result[] = [];
    for (const entry of entries) {
      try {
        results.push(ask(entry));
      } catch (error) {
        this.#errors.push(error);
        entries.delete(entry);
      }
    }
    return results;
  }

  /** Hooks run in a microtask, because a hook may call `drain` again before the first call has stored its promise. */
  #callSoon(signal: AbortSignal): void {
    this.#schedule.soon(() => {
      for (const entry of this.#waiting) {
        this.#waiting.delete(entry);
        this.#schedule.runner.isolated(() => void this.#call(entry, signal));
      }
    });
  }

  async #call(entry: Entry, signal: AbortSignal): Promise<void> {
    this.#running.add(entry);
    try {
      await entry.hook(signal);
    } catch (error) {
      if (!signal.aborted) this.#errors.push(error);
    } finally {
      this.#running.delete(entry);
    }
  }
}
