/**
 * The leader's side of locks.
 *
 * Only the holder of a lock is stored. Its lease is timed in the leader's memory, on a monotonic clock, so that no
 * wrong time of day can free a lock early, and a renewal needs no write. A new leader can't know the last renewal, and
 * gives each lock a whole lease.
 *
 * Specification: docs/internals/protocol/stores.md, "Locks".
 */

import { type LockValue, lockPrefix, type ValueRecord } from "../../model/key-records.ts";
import { type Handlers, type LockCommandName, lockPollMs } from "../../protocol/commands.ts";
import type { Term } from "../../replication/term.ts";
import { firstKey } from "./key-commands.ts";
import type { KeyWriter } from "./key-writer.ts";

/** A full store must not stop elections, so locks have this limit instead of the store's budget. */
const locksMax = 50_000;
/** A waiter that has missed this many polls loses its place in the line. */
const missedPollsMax = 3;
/** The interval at which locks without a holder, and lines without a waiter, are freed if nobody asks for them. */
const sweepMs = 10_000;

interface Waiter {
  readonly member: string;
  heardAt: number;
}

const lockIn = ({ value }: ValueRecord): LockValue => JSON.parse(value);

/** Grants, renews and frees the locks of one store, during one term. */
export class Locks {
  readonly #term: Term;
  readonly #writer: KeyWriter;
  /** By key, when each lease began. A lock of an earlier term is entered when the leader first looks at it. */
  readonly #leases = new Map<string, { readonly token: number; readonly renewedAt: number }>();
  /** By key and then by claim, in the order of their arrival. */
  readonly #lines = new Map<string, Map<string, Waiter>>();
  #cancelSweep: (() => void) | undefined;
  #isReviewed = false;

  constructor(term: Term, writer: KeyWriter) {
    this.#term = term;
    this.#writer = writer;
  }

  readonly handlers: Handlers<LockCommandName> = {
    takeLock: ({ name, claim, ttlMs: longTtlMs, shortTtlMs: ttlMs = longTtlMs, waits }, { member }) => {
      const key = lockPrefix + name;
      const held = this.#held(key);
      if (held !== undefined && lockIn(held).claim === claim)
        return { value: { token: this.#renew(key, held.version), ttlMs } };
      const first = this.#firstWaiter(key);
      if (held !== undefined || (first !== undefined && first[0] !== claim)) {
        if (waits) this.#enterLine(key, claim, member);
        return { value: { freeInMs: held && Math.ceil(this.#leftMs(held)) } };
      }
      if (this.count >= locksMax) return { refusal: "busy", reason: `it has ${locksMax} locks, which is the limit` };
      this.#lines.get(key)?.delete(claim);
      const token = this.#writer.write(key, JSON.stringify({ claim, ttlMs } satisfies LockValue));
      this.#sweepLater();
      return { value: { token: this.#renew(key, token), ttlMs } };
    },

    // A lease that has run out is renewed too, as long as no one else has the lock.
    renewLock: ({ name, token }) => {
      const key = lockPrefix + name;
      const isHeld = this.#writer.read(key)?.version === token;
      if (isHeld) this.#renew(key, token);
      return { value: isHeld };
    },

    releaseLock: ({ name, claim }) => {
      const key = lockPrefix + name;
      const held = this.#writer.read(key);
      this.#lines.get(key)?.delete(claim);
      if (held !== undefined && lockIn(held).claim !== claim) return {};
      if (held !== undefined) this.#free(key);
      else this.#wakeFirst(key);
      return {};
    },
  };

  /** The number of stored locks. */
  get count(): number {
    return this.#term.copy.store.keys.index.countBefore(firstKey);
  }

  /**
   * Starts the leases of the stored locks once the leader is elected, when no earlier leader can renew one any more.
   */
  review(): void {
    if (this.#isReviewed || !this.#term.isReplicated) return;
    this.#isReviewed = true;
    this.#sweep();
  }

  /** A merge may have brought other locks. */
  merged(): void {
    this.#isReviewed = false;
  }

  end(): void {
    this.#cancelSweep?.();
  }

  /** A lock's record, unless its lease has run out, which frees it. */
  #held(key: string): ValueRecord | undefined {
    const record = this.#writer.read(key);
    if (record === undefined || this.#leftMs(record) > 0) return record;
    this.#free(key);
    return undefined;
  }

  #leftMs(record: ValueRecord): number {
    const { key, version } = record;
    if (this.#leases.get(key)?.token !== version) this.#renew(key, version);
    return this.#leases.get(key)!.renewedAt + lockIn(record).ttlMs - this.#term.copy.monotonicMs;
  }

  #renew(key: string, token: number): number {
    this.#leases.set(key, { token, renewedAt: this.#term.copy.monotonicMs });
    return token;
  }

  #free(key: string): void {
    this.#writer.write(key, "");
    this.#leases.delete(key);
    this.#wakeFirst(key);
  }

  #wakeFirst(key: string): void {
    const [, waiter] = this.#firstWaiter(key) ?? [];
    if (waiter !== undefined) void this.#term.group.wake(waiter.member);
  }

  #enterLine(key: string, claim: string, member: string): void {
    if (!this.#lines.has(key)) this.#lines.set(key, new Map());
    this.#lines.get(key)!.set(claim, { member, heardAt: this.#term.copy.monotonicMs });
    this.#sweepLater();
  }

  #firstWaiter(key: string): [claim: string, waiter: Waiter] | undefined {
    const line = this.#lines.get(key);
    for (const [claim, waiter] of line ?? []) {
      if (this.#term.copy.monotonicMs - waiter.heardAt < missedPollsMax * lockPollMs) return [claim, waiter];
      line!.delete(claim);
    }
    this.#lines.delete(key);
    return undefined;
  }

  #sweep(): void {
    const term = this.#term;
    const keys: string[] = [];
    for (const { key } of term.copy.store.keys.index.from(lockPrefix)) {
      if (key >= firstKey) break;
      keys.push(key);
    }
    if (term.isReplicated) for (const key of keys) this.#held(key);
    for (const key of this.#lines.keys()) this.#firstWaiter(key);
    if (keys.length + this.#lines.size > 0) this.#sweepLater();
  }

  #sweepLater(): void {
    this.#cancelSweep ??= this.#term.group.schedule.after(sweepMs, () => {
      this.#cancelSweep = undefined;
      this.#sweep();
    });
  }
}
