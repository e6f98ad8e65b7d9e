/** A replica's log: the stored entries, how far they are committed, and the configuration that they give. */
import type { Base, Configuration, Entry, Members, RaftStorage } from "./types.ts";

/** Describes the state that has applied `index`, which is from the storage's base to its last entry. */
export function baseAt(storage: RaftStorage, index: number): Base {
  const term = storage.termAt(index);
  if (term === undefined)
    throw new RangeError(
      `index ${index} is not in the log, which is from ${storage.base.index} to ${storage.lastIndex}`,
    );
  return { index, term, members: storage.configurationAt(index).members };
}

/** All changes of the entries pass through this class, so that it knows the latest configuration. */
export class Log {
  readonly storage: RaftStorage;
  /** Never falls, and is never beyond the last entry. */
  #commitIndex: number;
  /** The latest one in the log. It counts at once, whether or not it is committed (§4.1). */
  #configuration: Configuration;

  constructor(storage: RaftStorage, appliedIndex: number) {
    this.storage = storage;
    this.#commitIndex = baseAt(storage, appliedIndex).index;
    this.#configuration = storage.configurationAt(storage.lastIndex);
  }

  get lastIndex(): number {
    return this.storage.lastIndex;
  }

  get lastTerm(): number {
    return this.storage.termAt(this.lastIndex)!;
  }

  get commitIndex(): number {
    return this.#commitIndex;
  }

  get members(): Members {
    return this.#configuration.members;
  }

  /** Whether the latest configuration is not known to be committed. */
  get isChangePending(): boolean {
    return this.#configuration.index > this.#commitIndex;
  }

  isVoter(id: string): boolean {
    return this.members.voters.includes(id);
  }

  /** Whether this replica is a voter before or after the pending change. */
  mayBeVoter(id: string): boolean {
    if (this.isVoter(id)) return true;
    return (
      this.isChangePending && this.storage.configurationAt(this.#configuration.index - 1).members.voters.includes(id)
    );
  }

  /** Whether the log has this entry of the current leader. A committed entry matches, even if it was dropped. */
  has(index: number, term: number): boolean {
    return index <= this.#commitIndex || this.storage.termAt(index) === term;
  }

  /** Whether another entry is committed at that index. No leader has one, unless a majority has lost synced entries. */
  hasCommittedOther(index: number, term: number): boolean {
    return index <= this.#commitIndex && (this.storage.termAt(index) ?? term) !== term;
  }

  /** Whether a log that ends in this entry is at least as up-to-date as this log (§3.6.1). */
  isNoNewerThan(lastLogIndex: number, lastLogTerm: number): boolean {
    return lastLogTerm === this.lastTerm ? lastLogIndex >= this.lastIndex : lastLogTerm > this.lastTerm;
  }

  /** Where this log may agree with a leader whose entry at `index` it lacks. Skips the whole term that differs. */
  retryIndexFor(index: number): number {
    if (index > this.lastIndex) return this.lastIndex;
    const term = this.storage.termAt(index);
    let retryIndex = index - 1;
    while (retryIndex > this.#commitIndex && this.storage.termAt(retryIndex) === term) retryIndex--;
    return retryIndex;
  }

  /** Replaces all entries that follow `after`. */
  append(after: number, entries: readonly Entry[]): void {
    this.storage.append(after, entries);
    // A configuration whose entry is cut off gives way to the one before it.
    if (this.#configuration.index > after || entries.some(({ members }) => members !== undefined))
      this.#configuration = this.storage.configurationAt(this.lastIndex);
  }

  commit(index: number): void {
    this.#commitIndex = Math.max(this.#commitIndex, index);
  }

  /** The host has replaced the stored entries by a snapshot. */
  restartAt(base: Base): void {
    this.#commitIndex = base.index;
    this.#configuration = base;
  }
}
