/**
 * Tells which job the current code belongs to, for the jobs that a drain has started.
 *
 * A context costs time at each job, and only a drain needs it. So there is none until a drain starts a job.
 */
import type { Schedule } from "../../../peer/api/scheduling/schedule.ts";

/** One call of a job's handler. */
export interface JobContext {
  isRunning: boolean;
}

/** The part of `AsyncLocalStorage` that is used here. */
interface Storage {
  run<Result>(context: JobContext, code: () => Result): Result;
  getStore(): JobContext | undefined;
  disable(): void;
}

/** The globals that are used here. This file also runs in browsers, so it can't import from Node.js. */
interface Runtime {
  readonly process?: { getBuiltinModule?(name: string): { readonly AsyncLocalStorage: new () => Storage } };
}

/** The storage of each peer, by its schedule. */
const storages = new WeakMap<Schedule, Storage>();

/** Calls a handler in a new context. In a runtime without `AsyncLocalStorage`, it has none. */
export async function runInJobContext(schedule: Schedule, handler: () => unknown): Promise<unknown> {
  const storage = storages.get(schedule) ?? createStorage(schedule);
  const context = { isRunning: true };
  try {
    return await (storage === undefined ? handler() : storage.run(context, handler));
  } finally {
    context.isRunning = false;
  }
}

/** The context of the current code, if it belongs to a job that this peer's drain has started. */
export function currentJobContext(schedule: Schedule): JobContext | undefined {
  return storages.get(schedule)?.getStore();
}

function createStorage(schedule: Schedule): Storage | undefined {
  const hooks = (globalThis as unknown as Runtime).process?.getBuiltinModule?.("node:async_hooks");
  if (hooks === undefined) return undefined;
  const storage = new hooks.AsyncLocalStorage();
  storages.set(schedule, storage);
  schedule.whenEnded(() => storage.disable());
  return storage;
}
