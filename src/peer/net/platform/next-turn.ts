/**
 * Yields to the event loop, so that sockets and timers run.
 *
 * On Node.js and Bun, `setImmediate` does that. Deno must wait for a timer too. The timer is set after an immediate:
 * otherwise it could be due by the time the caller's work has ended.
 */

import { setImmediate as immediate, setTimeout as sleep } from "node:timers/promises";
import { pollsAfterImmediate } from "../../api/js-runtime.ts";

/** Resolves in the next turn of the event loop. On Deno that takes about 2 ms. */
export const nextTurn: () => Promise<void> = pollsAfterImmediate ? immediate : () => immediate().then(() => sleep(1));

/** Like {@link nextTurn}, with a callback. */
export function inNextTurn(callback: () => void): void {
  setImmediate(pollsAfterImmediate ? callback : () => setTimeout(callback, 1));
}

/** Calls back when the pending microtasks and those that they cause have run, without a turn of the event loop. */
export function afterMicrotasks(callback: () => void): void {
  void Promise.resolve().then(() => process.nextTick(callback));
}
