/**
 * Makes a drain wait for the async listeners of `Peer.on` and `Peer.follow`.
 *
 * They are `DrainTasks`, which never make a drain fail, because such a listener may start work that lasts as long as the
 * peer. It may also await the drain, as a listener of `duplicate-name` does to end its process. Its async context shows
 * that, and the drain then stops waiting for it.
 */
import type { DrainTask, DrainTasks } from "./drain-hooks.ts";

/** The part of `AsyncLocalStorage` that is used here. */
interface Storage {
  run<Result>(task: DrainTask, code: () => Result): Result;
  getStore(): DrainTask | undefined;
}

/** The globals that are used here. This file also runs in browsers, so it can't import from Node.js. */
interface Runtime {
  readonly process?: { getBuiltinModule?(name: string): { readonly AsyncLocalStorage: new () => Storage } };
}

/** Tells which listener the current code belongs to. It is created for the first call, and stays undefined in browsers. */
let storage: Storage | undefined;

function createStorage(): Storage | undefined {
  const hooks = (globalThis as unknown as Runtime).process?.getBuiltinModule?.("node:async_hooks");
  return hooks && new hooks.AsyncLocalStorage();
}

/** The listener calls of one peer whose promises have not settled. */
export class ListenerTasks implements DrainTasks {
  readonly #open = new Set<DrainTask>();

  /**
   * Calls a listener. If its promise rejects, that is an unhandled rejection.
   *
   * @param name - what the log calls the listener
   * @returns the listener's result
   */
  run(name: string, listener: () => unknown): unknown {
    const task = { name };
    const end = (): void => void this.#open.delete(task);
    const call = (): unknown => {
      let result: unknown;
      try {
        result = listener();
        return result;
      } finally {
        if (result instanceof Promise) void result.finally(end);
        else end();
      }
    };
    this.#open.add(task);
    storage ??= createStorage();
    return storage === undefined ? call() : storage.run(task, call);
  }

  tasks(): Iterable<DrainTask> {
    return this.#open;
  }

  /** What ends the wait, for the warning of a drain that has given up. Undefined if no listener is open. */
  get advice(): string | undefined {
    if (this.#open.size === 0) return undefined;
    return "In a listener, don't await or return work that lasts as long as the peer, or a shutdown that other code has begun";
  }

  onAwait(): void {
    const task = storage?.getStore();
    if (task !== undefined) this.#open.delete(task);
  }
}
