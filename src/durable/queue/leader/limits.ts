/**
 * The limits on starts across all workers. A rate limit counts in fixed windows, each of which begins with its first
 * start. The window is an entry, so a new leader continues it.
 */
import type { RateLimit } from "../types.ts";
import type { JobWriter } from "./job-writer.ts";

/** The count of starts in a window that {@link Limits.throttle} has opened. It exceeds any limit, so no job starts. */
const exhausted = Number.MAX_SAFE_INTEGER;

/** The current window of the rate limit. */
export interface RateWindow {
  readonly starts: number;
  readonly leftMs: number;
}

/** Applies the queue's `concurrency` and `rateLimit`. */
export class Limits {
  readonly #writer: JobWriter;

  constructor(writer: JobWriter) {
    this.#writer = writer;
  }

  /** Whether as many jobs run as `concurrency` allows. */
  get isSaturated(): boolean {
    const { entries, index } = this.#writer.term.copy.store;
    return index.running.size >= (entries.settings.concurrency ?? Number.POSITIVE_INFINITY);
  }

  window(now: number): RateWindow | undefined {
    const entry = this.#writer.term.copy.store.entries.record("rate", "");
    return entry?.value && entry.expiresAt > now
      ? { starts: Number(entry.value), leftMs: entry.expiresAt - now }
      : undefined;
  }

  /** How long the rate limit forbids a start. @param fallback - a worker's own limit, if the queue has none */
  waitMs(now: number, fallback?: RateLimit): number {
    const limit = this.#rateLimit ?? fallback;
    const window = limit && this.window(now);
    return window !== undefined && window.starts >= limit!.max ? window.leftMs : 0;
  }

  countStart(now: number, fallback?: RateLimit): void {
    const limit = this.#rateLimit ?? fallback;
    if (limit === undefined) return;
    const { starts, leftMs } = this.window(now) ?? { starts: 0, leftMs: limit.perMs };
    this.#writer.setEntry("rate", "", starts + 1, now + leftMs);
  }

  /**
   * Applies a new rate limit at once. The open window gets the new length, but keeps its beginning and its starts, so
   * that setting a limit again lets no further job start.
   */
  rateLimitChanged(before: RateLimit | undefined): void {
    const { now } = this.#writer.term.copy;
    const window = this.window(now);
    const perMs = this.#rateLimit?.perMs ?? 0;
    if (window === undefined || window.starts === exhausted || perMs === before?.perMs) return;
    // If the queue had no limit before, the window belongs to a worker's own limit, whose length is unknown here.
    const leftMs =
      before === undefined ? Math.min(window.leftMs, perMs || window.leftMs) : window.leftMs - before.perMs + perMs;
    if (leftMs > 0) this.#writer.setEntry("rate", "", window.starts, now + leftMs);
    else this.#writer.deleteEntry("rate", "");
  }

  /** Exhausts the rate limit for `forMs`, or ends its window if `forMs` is 0. @returns whether there was a window */
  throttle(forMs: number): boolean {
    const { now } = this.#writer.term.copy;
    const hadWindow = this.window(now) !== undefined;
    if (forMs > 0) this.#writer.setEntry("rate", "", exhausted, now + forMs);
    else if (hadWindow) this.#writer.deleteEntry("rate", "");
    return hadWindow;
  }

  get #rateLimit(): RateLimit | undefined {
    return this.#writer.term.copy.store.entries.settings.rateLimit;
  }
}
