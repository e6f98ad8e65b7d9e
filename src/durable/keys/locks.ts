/** Takes the locks of one handle. */

import { abortError, HearsayError } from "../../peer/api/errors.ts";
import { checkNames } from "../../peer/api/options/option-names.ts";
import { onAbort } from "../../peer/api/scheduling/waiting.ts";
import {
  badOption,
  checkedKey,
  durationMaxMs,
  integer,
  type LockUser,
  lockPollMs,
  queueClosedError,
  titleOf,
  waitMsOf,
} from "../queue/internal.ts";
import { type Claim, HeldLock, withdraw } from "./held-lock.ts";
import type { StoreClient } from "./store-client.ts";
import type { Lock, LockOptions } from "./types.ts";

/** Long enough for a lock to outlast the failover of its store's leader. */
const defaultTtlMs = 8_000;
const ttlMinMs = 1_000;
/** How long one request waits for the store: like any call, unless `waitMs` leaves less, but at least for a moment. */
const requestMaxMs = 30_000;
const requestMinMs = 1_000;

/** One call of `lock`, until it has the lock. */
interface Attempt extends Claim {
  readonly signal: AbortSignal | undefined;
  readonly waitMs: number;
  /** By `schedule.now`. */
  readonly endsAt: number;
  /** Ends the attempt's sleep. */
  wake: (() => void) | undefined;
  /** Whether the lock may have become free since the last request was sent. */
  hasNews: boolean;
}

/**
 * Keeps a line for each lock. Only its first caller asks the leader, so that a thousand callers in one process cost the
 * store no more than one.
 */
export class Locks implements LockUser {
  readonly #client: StoreClient;
  readonly #lines = new Map<string, Set<Attempt>>();
  readonly #held = new Set<HeldLock>();
  /** The releases that the store has not answered yet. */
  readonly #withdrawals = new Set<Promise<void>>();
  readonly #stopWatching: () => void;
  #isEnded = false;

  constructor(client: StoreClient) {
    this.#client = client;
    client.endpoint.lockUsers.add(this);
    this.#stopWatching = client.endpoint.group.schedule.whenEnded(() => void this.releaseAll());
  }

  /** See `Keys.lock`. */
  async take(name: string, options: LockOptions): Promise<Lock> {
    const attempt = this.#attemptOf(name, options);
    const line = this.#lines.get(name) ?? new Set();
    this.#lines.set(name, line.add(attempt));
    const stopListening = onAbort(attempt.signal, () => attempt.wake?.());
    try {
      while (firstOf(line) !== attempt) await this.#sleep(attempt, Number.POSITIVE_INFINITY);
      return await this.#contend(attempt);
    } finally {
      stopListening();
      line.delete(attempt);
      if (line.size === 0) this.#lines.delete(name);
      firstOf(line)?.wake?.();
    }
  }

  wake(): void {
    for (const line of this.#lines.values()) {
      const first = firstOf(line)!;
      first.hasNews = true;
      first.wake?.();
    }
  }

  async releaseAll(): Promise<void> {
    const { endpoint, queue } = this.#client;
    this.#isEnded = true;
    this.#stopWatching?.();
    for (const line of this.#lines.values()) for (const attempt of line) attempt.wake?.();
    for (const lock of this.#held) void lock.end(queueClosedError(queue.name));
    // A request that is on its way may be granted, and its caller would withdraw only after the store has been closed.
    for (const line of this.#lines.values()) void this.#withdraw(firstOf(line)!);
    await Promise.all(this.#withdrawals);
    endpoint.lockUsers.delete(this);
  }

  #attemptOf(name: string, options: LockOptions): Attempt {
    const { group } = this.#client.endpoint;
    checkNames(options, { waitMs: true, signal: true, ttlMs: true });
    const { waitMs = Number.POSITIVE_INFINITY, signal } = options;
    waitMsOf({ signal });
    if (typeof waitMs !== "number" || !(waitMs >= 0)) throw badOption("waitMs", "a number from 0", waitMs);
    const ttlMs = integer("ttlMs", options.ttlMs, ttlMinMs, durationMaxMs) ?? defaultTtlMs;
    checkedKey("the name of the lock", name);
    if (this.#isEnded) throw queueClosedError(group.queue);
    const endsAt = group.schedule.now + waitMs;
    return { name, claim: group.newSession(), ttlMs, signal, waitMs, endsAt, wake: undefined, hasNews: false };
  }

  async #contend(attempt: Attempt): Promise<Lock> {
    const client = this.#client;
    const { schedule } = client.endpoint.group;
    const { name, claim, ttlMs, signal, waitMs, endsAt } = attempt;
    let mayHold = false;
    try {
      for (;;) {
        this.#mustGoOn(attempt);
        const sentAt = schedule.now;
        const requestMs = waitMs === 0 ? requestMaxMs : Math.min(requestMaxMs, Math.max(requestMinMs, endsAt - sentAt));
        attempt.hasNews = false;
        mayHold = true;
        const args = { name, claim, ttlMs, waits: waitMs > 0 };
        const { token, freeInMs = lockPollMs } = (await client.send("takeLock", args, { waitMs: requestMs, signal }))
          .value!;
        this.#mustGoOn(attempt);
        mayHold = token !== undefined || waitMs > 0;
        if (token === undefined) await this.#sleep(attempt, attempt.hasNews ? 0 : Math.min(freeInMs, lockPollMs));
        // If the request took so long that little of the lease is left, the next one renews it.
        else if (schedule.now - sentAt < ttlMs / 2) return this.#hold(attempt, token, sentAt);
      }
    } catch (error) {
      if (mayHold) void this.#withdraw(attempt);
      throw error;
    }
  }

  #hold({ name, claim, ttlMs }: Claim, token: number, sentAt: number): HeldLock {
    const held = { name, claim, ttlMs };
    const lock: HeldLock = new HeldLock(this.#client, held, token, sentAt, () => {
      this.#held.delete(lock);
      return this.#withdraw(held);
    });
    this.#held.add(lock);
    return lock;
  }

  #withdraw(claim: Claim): Promise<void> {
    const withdrawal = withdraw(this.#client, claim).finally(() => this.#withdrawals.delete(withdrawal));
    this.#withdrawals.add(withdrawal);
    return withdrawal;
  }

  /** Waits until the attempt is woken, or for this long. @throws HearsayError as a rejection if the attempt is over */
  async #sleep(attempt: Attempt, forMs: number): Promise<void> {
    const { schedule, queue } = this.#client.endpoint.group;
    this.#mustGoOn(attempt);
    const leftMs = attempt.endsAt - schedule.now;
    if (leftMs <= 0) {
      const what = `the lock ${JSON.stringify(attempt.name)} of ${titleOf(queue)} is held by another caller`;
      throw new HearsayError("timeout", attempt.waitMs === 0 ? what : `${what}, also after ${attempt.waitMs} ms`);
    }
    if (forMs <= 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    attempt.wake = schedule.resuming(resolve);
    const cancel = schedule.after(Math.min(forMs, leftMs), attempt.wake);
    await promise;
    cancel();
    attempt.wake = undefined;
  }

  #mustGoOn({ signal }: Attempt): void {
    if (signal?.aborted) throw abortError(signal);
    if (this.#isEnded) throw queueClosedError(this.#client.queue.name);
  }
}

function firstOf(line: ReadonlySet<Attempt>): Attempt | undefined {
  return line.values().next().value;
}
