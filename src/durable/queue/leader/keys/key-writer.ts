/** Gives a store's writes their versions, and deletes the keys that expire. */

import type { ValueRecord } from "../../model/key-records.ts";
import type { Term } from "../../replication/term.ts";

/**
 * A version is at least the time in microseconds. So versions keep rising even where no floor has survived, as after a
 * store was deleted or restored from a backup. The cap keeps a wrong clock from using up the safe integers.
 */
const versionsPerMs = 1_000;
const clockVersionMax = 2 ** 52;
/** Expired keys are deleted in batches: at most this many at once, and at this interval unless more are due. */
const expiriesMax = 1_024;
const sweepMinMs = 250;

/** All reads and writes of keys at the leader. */
export class KeyWriter {
  readonly #term: Term;
  readonly #name: string;
  #sweep: { readonly at: number; cancel(): void } | undefined;

  constructor(term: Term) {
    this.#term = term;
    this.#name = `${term.number} ${term.group.self}`;
  }

  /** A key's record, unless it is absent or has expired. */
  read(key: string): ValueRecord | undefined {
    const record = this.#term.copy.store.keys.index.get(key);
    if (record === undefined || !this.hasExpired(record)) return record;
    this.expire(record);
    return undefined;
  }

  hasExpired({ expiresAt }: ValueRecord): boolean {
    return expiresAt !== 0 && expiresAt <= this.#term.copy.now;
  }

  /**
   * Deletes a key before a caller is told that it has expired. The next leader's clock may be behind, and would
   * otherwise bring the key back.
   */
  expire({ key }: ValueRecord): void {
    if (this.#term.isReplicated) this.write(key, "");
  }

  /** Deletes a batch of the expired keys. */
  expireSome(): void {
    const { index } = this.#term.copy.store.keys;
    for (let count = 0; count < expiriesMax && this.#term.isReplicated && !this.#term.changes.isEnded; count++) {
      const next = index.nextToExpire;
      if (next === undefined || !this.hasExpired(next)) return;
      this.expire(next);
    }
  }

  /** @param value - JSON, or empty to delete the key @returns the version */
  write(key: string, value: string, expiresAt = 0): number {
    const term = this.#term;
    const { store, now } = term.copy;
    const { head } = store.keys;
    let version = Math.max(head.highest + 1, Math.min(now * versionsPerMs, clockVersionMax));
    if (head.writer !== this.#name) {
      const origin = head.origin ?? { lineage: store.voters.lineage, since: version };
      term.write({ type: "keys", step: "writer", writer: this.#name, version: version++, origin });
    }
    term.write({ type: "value", key, version, expiresAt, value });
    return version;
  }

  /** Sets the timer for the next expiry. Call it after each change of the keys or of the replication. */
  review(): void {
    const term = this.#term;
    const at = term.copy.store.keys.index.nextToExpire?.expiresAt;
    if (at === undefined || at >= (this.#sweep?.at ?? Number.POSITIVE_INFINITY) || !term.isReplicated) return;
    const leftMs = at - term.copy.now;
    const sweep = (): void => {
      this.#sweep = undefined;
      this.expireSome();
      term.changed();
    };
    this.#sweep?.cancel();
    this.#sweep = { at, cancel: term.group.schedule.after(leftMs <= -sweepMinMs ? 0 : leftMs + sweepMinMs, sweep) };
  }

  end(): void {
    this.#sweep?.cancel();
  }
}
