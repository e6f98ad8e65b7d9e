/** The limits on starts across all workers. A rate limit counts in fixed windows, each of which begins with its first start. */
import type { RateLimit } from "../types.ts";
import type { Step, View } from "./step.ts";

/** The count of starts in a window that {@link throttle} has opened. It exceeds any limit, so no job starts. */
const exhausted = Number.MAX_SAFE_INTEGER;

/** The open window of the rate limit. */
export function rateWindowOf({ queue, now }: View): { starts: number; leftMs: number } | undefined {
  const entry = queue.entries.current("rate", "", now);
  return entry && { starts: Number(entry.value), leftMs: entry.expiresAt - now };
}

/** How long the rate limit forbids a start. @param fallback - a worker's own limit, if the queue has none */
export function limitedMsOf(view: View, fallback?: RateLimit): number {
  const limit = view.queue.entries.settings.rateLimit ?? fallback;
  const window = limit && rateWindowOf(view);
  return window && window.starts >= limit.max ? window.leftMs : 0;
}

/** How many more jobs the queue's limits let start now. The handler of a removed job counts until it returns. */
export function allowanceOf(view: View): number {
  const { entries, running, state } = view.queue;
  const { concurrency = Number.POSITIVE_INFINITY, rateLimit } = entries.settings;
  const byConcurrency = concurrency - running.size - state.strays.length;
  if (rateLimit === undefined) return byConcurrency;
  const window = rateWindowOf(view);
  return Math.min(byConcurrency, window === undefined ? Math.max(1, rateLimit.max) : rateLimit.max - window.starts);
}

function setWindow({ queue, now }: Step, starts: number, leftMs: number): void {
  if (leftMs > 0) queue.entries.set("rate", "", starts, now + Math.ceil(leftMs));
  else queue.entries.delete("rate", "");
}

/** Counts jobs that have started. */
export function countStarts(step: Step, count: number, fallback?: RateLimit): void {
  const limit = step.queue.entries.settings.rateLimit ?? fallback;
  if (!limit || count === 0) return;
  const { starts, leftMs } = rateWindowOf(step) ?? { starts: 0, leftMs: limit.perMs };
  setWindow(step, starts + count, leftMs);
}

/**
 * Applies a new rate limit at once. The open window gets the new length, but keeps its beginning and its starts, so that
 * setting a limit again lets no further job start.
 */
export function rateLimitChanged(step: Step, before: RateLimit | undefined): void {
  const window = rateWindowOf(step);
  const perMs = step.queue.entries.settings.rateLimit?.perMs ?? 0;
  if (window === undefined || window.starts === exhausted || perMs === before?.perMs) return;
  // If the queue had no limit before, the window belongs to a worker's own limit, whose length is unknown here.
  const { starts, leftMs } = window;
  setWindow(step, starts, before === undefined ? Math.min(leftMs, perMs || leftMs) : leftMs - before.perMs + perMs);
}

/** Exhausts the rate limit for `forMs`, or ends its window if `forMs` is 0. @returns whether there was a window */
export function throttle(step: Step, forMs: number): boolean {
  const hadWindow = rateWindowOf(step) !== undefined;
  setWindow(step, exhausted, forMs);
  return hadWindow;
}
