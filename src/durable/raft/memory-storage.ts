/** Raft's storage on the heap, for a group that has no disk. */
import { baseAt } from "./log.ts";
import type { Base, Configuration, Entry, RaftStorage, ReplicaId } from "./types.ts";

/** It keeps the entries that it is given, and copies no data. A host that uses it answers each sync at once. */
export class MemoryStorage implements RaftStorage {
  #term = 0;
  #vote: ReplicaId | undefined;
  #base: Base;
  #entries: Entry[] = [];
  /** One for each of the entries that has members, in their order. */
  #configurations: Configuration[] = [];

  constructor(base: Base) {
    this.#base = base;
  }

  get term(): number {
    return this.#term;
  }

  get vote(): ReplicaId | undefined {
    return this.#vote;
  }

  get base(): Base {
    return this.#base;
  }

  get lastIndex(): number {
    return this.#base.index + this.#entries.length;
  }

  termAt(index: number): number | undefined {
    if (index < this.#base.index) return undefined;
    return index === this.#base.index ? this.#base.term : this.#entries[index - this.#base.index - 1]?.term;
  }

  configurationAt(index: number): Configuration {
    this.#checkIndex(index);
    const { index: baseIndex, members } = this.#base;
    return this.#configurations.findLast((each) => each.index <= index) ?? { index: baseIndex, members };
  }

  read(after: number, maxBytes: number): Entry[] {
    this.#checkIndex(after);
    const start = after - this.#base.index;
    let end = start;
    for (let bytes = 0; end < this.#entries.length; end++) {
      bytes += this.#entries[end]!.data?.length ?? 0;
      if (bytes > maxBytes && end > start) break;
    }
    return this.#entries.slice(start, end);
  }

  saveVote(term: number, vote: ReplicaId | undefined): void {
    this.#term = term;
    this.#vote = vote;
  }

  append(after: number, entries: readonly Entry[]): void {
    this.#checkIndex(after);
    if (after < this.lastIndex) {
      this.#entries.length = after - this.#base.index;
      this.#configurations = this.#configurations.filter(({ index }) => index <= after);
    }
    for (const entry of entries) {
      this.#entries.push(entry);
      if (entry.members !== undefined) this.#configurations.push({ index: this.lastIndex, members: entry.members });
    }
  }

  compact(index: number): void {
    const base = baseAt(this, index);
    this.#entries.splice(0, index - this.#base.index);
    this.#configurations = this.#configurations.filter((each) => each.index > index);
    this.#base = base;
  }

  /** Replaces the log by the base of a snapshot. The term and the vote stay. */
  install(base: Base): void {
    this.#base = base;
    this.#entries = [];
    this.#configurations = [];
  }

  #checkIndex(index: number): void {
    if (index < this.#base.index || index > this.lastIndex)
      throw new RangeError(`index ${index} is not in the log, which is from ${this.#base.index} to ${this.lastIndex}`);
  }
}
