/**
 * Notices when one process has too little CPU for its classic peers. Each copy of a classic message costs a connection,
 * so the load grows with the square of the number of peers.
 */
import { backlogMs } from "../../peer/net/pacing/backlog.ts";
import { now } from "../../peer/net/platform/clock.ts";

/** A single flood keeps connections waiting for a moment, but not for this long. */
const backlogMaxMs = 1_000;
const lookEveryMs = 250;
/** While messages are held back, the backlog comes and goes. So an overload ends only after this long without one. */
const recoveryMs = 15_000;

/** Whether connections have been waiting for so long that no further message should be published now. */
export function isBehind(): boolean {
  return backlogMs() >= backlogMaxMs;
}

/** Calls `onChange` when an overload begins or ends. Returns a function that stops watching. */
export function watchOverload(onChange: (isOverloaded: boolean) => void): () => void {
  let behindAt = Number.NEGATIVE_INFINITY;
  let wasOverloaded = false;
  const timer = setInterval(() => {
    if (isBehind()) behindAt = now();
    const isOverloaded = now() - behindAt < recoveryMs;
    if (isOverloaded !== wasOverloaded) onChange(isOverloaded);
    wasOverloaded = isOverloaded;
  }, lookEveryMs).unref();
  return () => clearInterval(timer);
}
