/** A replica's simulated disk, which loses unsynced changes in a crash. */
import { MemoryStorage } from "../../../src/durable/raft/memory-storage.ts";
import type { Base, Entry, ReplicaId } from "../../../src/durable/raft/types.ts";

/** The state machine: a hash of all entries up to `appliedIndex`. */
export interface State {
  readonly appliedIndex: number;
  readonly hash: number;
}

/** What is durable. */
export interface Disk {
  readonly storage: MemoryStorage;
  state: State;
}

/** A disk that has only this base. */
export function diskAt(base: Base): Disk {
  return { storage: new MemoryStorage(base), state: { appliedIndex: base.index, hash: 0 } };
}

/** One process's view of a disk. It has all changes at once, and the disk gets them later, in their order. */
export class BufferedStorage extends MemoryStorage {
  /** The last state that was saved, durably or not. */
  savedState: State;
  readonly #disk: Disk;
  readonly #unsynced: (() => void)[] = [];
  readonly #onAppend: (after: number, entries: readonly Entry[]) => void;

  constructor(disk: Disk, onAppend: (after: number, entries: readonly Entry[]) => void) {
    const { base, term, vote } = disk.storage;
    super(base);
    super.saveVote(term, vote);
    super.append(base.index, disk.storage.read(base.index, Infinity));
    this.savedState = disk.state;
    this.#disk = disk;
    this.#onAppend = onAppend;
  }

  get unsyncedCount(): number {
    return this.#unsynced.length;
  }

  /** Makes this many of the oldest unsynced changes durable. */
  sync(count: number): void {
    for (const change of this.#unsynced.splice(0, count)) change();
  }

  override saveVote(term: number, vote: ReplicaId | undefined): void {
    super.saveVote(term, vote);
    this.#unsynced.push(() => this.#disk.storage.saveVote(term, vote));
  }

  override append(after: number, entries: readonly Entry[]): void {
    super.append(after, entries);
    this.#onAppend(after, entries);
    this.#unsynced.push(() => this.#disk.storage.append(after, entries));
  }

  override compact(index: number): void {
    super.compact(index);
    this.#unsynced.push(() => this.#disk.storage.compact(index));
  }

  saveState(state: State): void {
    this.savedState = state;
    this.#unsynced.push(() => {
      this.#disk.state = state;
    });
  }

  installSnapshot(base: Base, state: State): void {
    this.install(base);
    this.savedState = state;
    this.#unsynced.push(() => {
      this.#disk.storage.install(base);
      this.#disk.state = state;
    });
  }
}
