/**
 * Yields to the event loop, so that sockets and timers run.
 *
 * On Node.js and Bun, `setImmediate` does that. Deno polls its sockets only once in 61 immediates, or when it has to
 * wait for a timer. The timer is set after an immediate: otherwise it could be due by the time the caller's work has
 * ended.
 */
import { setImmediate as immediate, setTimeout as sleep } from "node:timers/promises";

const isDeno = "deno" in process.versions;

/** Resolves in the next turn of the event loop. On Deno that takes about 2 ms. */
export const nextTurn: () => Promise<void> = isDeno ? () => immediate().then(() => sleep(1)) : immediate;

/** Like {@link nextTurn}, with a callback. */
export function inNextTurn(callback: () => void): void {
  setImmediate(isDeno ? () => setTimeout(callback, 1) : callback);
}

/** Calls back when the pending microtasks and those that they cause have run, without a turn of the event loop. */
export function afterMicrotasks(callback: () => void): void {
  void Promise.resolve().then(() => process.nextTick(callback));
}
