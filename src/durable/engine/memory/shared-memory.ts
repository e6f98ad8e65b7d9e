/**
 * The memory that a process has for the queues without a `maxBytes`. It stands for a disk that their replicas share, so
 * the deployment's usual rules decide what each may take: a part of what the others leave, at the smallest voter.
 */
import type { Schedule } from "../../../peer/api/scheduling/schedule.ts";
import { type MemoryFiles, MemoryVolume } from "../../storage/memory-volume.ts";

/** The symbol is global, because a process may load several copies of this module. */
const memoryKey = Symbol.for("hearsay.queues.memory");

/** The replicas measure their space again whenever the use has changed by this share of the limit. */
const noticeShare = 1 / 256;

/** What the replicas of one process use together. */
export interface SharedMemory {
  limitBytes: number;
  usedBytes: number;
  /** The use when the listeners were last called. */
  noticedBytes: number;
  /** An idle replica has no timer, so it would never find out that other queues have taken its space. */
  readonly listeners: Set<() => void>;
}

/** The memory of a peer's process. Each virtual peer is a process of its own. */
export function sharedMemoryOf({ runner }: Schedule): SharedMemory {
  const owner = runner.isVirtual ? runner : globalThis;
  if (!(memoryKey in owner)) {
    const value: SharedMemory = {
      limitBytes: Number.POSITIVE_INFINITY,
      usedBytes: 0,
      noticedBytes: 0,
      listeners: new Set(),
    };
    Object.defineProperty(owner, memoryKey, { value });
  }
  return Reflect.get(owner, memoryKey);
}

/** The files of one replica in memory. */
export class QueueVolume extends MemoryVolume {
  readonly #memory: SharedMemory;
  readonly #isShared: () => boolean;
  readonly #onImported: () => void;
  readonly #onSpaceChange: () => void;
  #countedBytes = 0;

  /**
   * @param isShared - whether the queue has no limit of its own at present
   * @param onSpaceChange - may be called in the middle of another replica's step
   */
  constructor(memory: SharedMemory, isShared: () => boolean, onImported: () => void, onSpaceChange: () => void) {
    super();
    this.#memory = memory;
    this.#isShared = isShared;
    this.#onImported = onImported;
    this.#onSpaceChange = onSpaceChange;
    memory.listeners.add(onSpaceChange);
  }

  /** Whether it has the files of a history that has lost. They are deleted once they have been imported. */
  get hasLostHistory(): boolean {
    return this.asides().some(({ note }) => note !== undefined);
  }

  override setNote(path: string, note: string | undefined): void {
    super.setNote(path, note);
    if (note === undefined) this.#onImported();
  }

  /** Frees all files at once. The garbage collector does not see the size of a database, and would free it late. */
  free(): void {
    const files = super.takeFiles();
    for (const name of files.list()) files.remove(name);
    this.#memory.listeners.delete(this.#onSpaceChange);
    this.#count(0);
  }

  protected override takeFiles(): MemoryFiles {
    const memory = this.#memory;
    return Object.assign(super.takeFiles(), {
      adjustReserve: (databaseBytes: number): boolean => {
        this.#count(this.#isShared() ? databaseBytes : 0);
        return false;
      },
      freeBytes: (): number =>
        this.#isShared() ? Math.max(0, memory.limitBytes - memory.usedBytes) : Number.POSITIVE_INFINITY,
    });
  }

  #count(bytes: number): void {
    const memory = this.#memory;
    memory.usedBytes += bytes - this.#countedBytes;
    this.#countedBytes = bytes;
    if (Math.abs(memory.usedBytes - memory.noticedBytes) < noticeShare * memory.limitBytes) return;
    memory.noticedBytes = memory.usedBytes;
    for (const listener of memory.listeners) listener();
  }
}
