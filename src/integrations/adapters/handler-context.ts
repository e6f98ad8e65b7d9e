/** Tells which handler the current code belongs to, so that a drain does not wait for a handler that awaits it. */

import { AsyncLocalStorage } from "node:async_hooks";

/**
 * The numbers of the current context and of those that enclose it. Contexts themselves would be kept alive by every
 * timer and socket that their handlers have created.
 */
const ancestors = new AsyncLocalStorage<readonly number[]>();

/**
 * The most enclosing contexts that a context remembers. Without a limit, the list would grow forever when handlers keep
 * starting each other.
 */
const ancestorsMax = 16;

let lastNumber = 0;

/** The context of one call of a handler. */
export class HandlerContext {
  readonly #number = ++lastNumber;

  /** Calls a handler in this context. Its result is awaited there too. A synchronous error is thrown, not rejected. */
  run<Result>(handler: () => Result): Promise<Awaited<Result>> {
    const wait = async (result: Result): Promise<Awaited<Result>> => await result;
    const enclosing = ancestors.getStore()?.slice(0, ancestorsMax) ?? [];
    return ancestors.run([this.#number, ...enclosing], () => wait(handler()));
  }

  /** Finds the contexts that the current code belongs to. */
  static current<Context extends HandlerContext>(candidates: readonly Context[]): Context[] {
    const numbers = ancestors.getStore() ?? [];
    return candidates.filter((context) => numbers.includes(context.#number));
  }
}
