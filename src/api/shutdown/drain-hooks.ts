/** Work outside of Hearsay's handlers that `Peer.drain` waits for. */
import type { Added } from "../added.js";
import { closedError, HearsayError } from "../errors.js";
import type { Schedule } from "../scheduling/schedule.js";

/** See `Peer.onDrain`. The signal fires when the peer has closed, so that nothing waits for the hook any more. */
export type DrainHook = (signal: AbortSignal) => unknown;

/** One of the {@link DrainTasks}. It must be the same object for as long as the task is open. */
export interface DrainTask {
  /** What the log calls it. */
  readonly name: string;
}

type WithBacklog = Added<{
  /** The same object may also count a backlog. */
  backlog?: () => number;
}>;

/** See `Peer.onDrain`. Work that a drain waits for up to its timeout, but that never fails it. */
export interface DrainTasks extends WithBacklog {
  /** The tasks that are open now. */
  tasks(): Iterable<DrainTask>;
  /** Is called in the async context of any code that begins to wait for the drain. A task that does so should end. */
  onAwait?(): void;
}

/** One function may be added twice. */
interface Entry {
  readonly hook: DrainHook;
}

/** The drain hooks of one peer. */
export class DrainHooks {
  /** What hooks have thrown. */
  readonly errors: unknown[] = [];
  /** Read-only outside. */
  hasBegun = false;
  /** When the drain times out. Read-only outside. */
  deadline: number = Number.POSITIVE_INFINITY;
  /** Whether the drain has stopped waiting, and is closing the peer. */
  isOver = false;
  readonly #schedule: Schedule;
  readonly #waiting = new Set<Entry>();
  readonly #running = new Set<Entry>();
  readonly #counting = new Set<{ readonly count: () => number }>();
  readonly #sources = new Set<{ readonly source: DrainTasks }>();
  /** Undefined until the drain begins. */
  #signal: AbortSignal | undefined;

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
  }

  /** Number of hooks that have not finished. */
  get unfinished(): number {
    return this.#waiting.size + this.#running.size;
  }

  /** The sum of all backlogs. */
  get backlog(): number {
    return this.#askAll(this.#counting, ({ count }) => count()).reduce((sum, count) => sum + count, 0);
  }

  /** The open tasks of all sources. */
  get tasks(): DrainTask[] {
    return this.#askAll(this.#sources, ({ source }) => [...source.tasks()]).flat();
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

  /** Makes a function that says whether the hooks that are unfinished now have finished. */
  watermark(): () => boolean {
    const open = [...this.#waiting, ...this.#running];
    return () => !open.some((entry) => this.#waiting.has(entry) || this.#running.has(entry));
  }

  /** @returns a function that removes the hook, unless it has been called */
  add(hook: DrainHook): () => void {
    if (typeof hook !== "function") throw new HearsayError("bad-option", "the drain hook must be a function");
    const entry = { hook };
    this.#waiting.add(entry);
    if (this.#signal !== undefined) this.#callSoon(this.#signal);
    return () => void this.#waiting.delete(entry);
  }

  /** Calls all hooks, also those that are added later. */
  begin(timeoutMs: number): void {
    this.hasBegun = true;
    this.deadline = this.#schedule.now + timeoutMs;
    const controller = new AbortController();
    this.#signal = controller.signal;
    this.#schedule.whenEnded(() => controller.abort(closedError()));
    this.#callSoon(controller.signal);
  }

  /** An entry that throws is dropped, and fails the drain as a hook does. */
  #askAll<One, Result>(entries: Set<One>, ask: (entry: One) => Result): Result[] {
    const results: Result[] = [];
    for (const entry of entries) {
      try {
        results.push(ask(entry));
      } catch (error) {
        this.errors.push(error);
        entries.delete(entry);
      }
    }
    return results;
  }

  /** Not at once: a hook may call `drain`, which has yet to store its promise. */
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
      if (!signal.aborted) this.errors.push(error);
    } finally {
      this.#running.delete(entry);
    }
  }
}
