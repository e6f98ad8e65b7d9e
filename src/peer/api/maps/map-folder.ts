/** What a data directory offers to the `latest` maps. The simulator has a virtual one. */
import type { Entry } from "../../../protocol/core/model/message.ts";
import type { StorageReport } from "../events/storage-event.ts";

/** The maps of the process that uses a {@link MapFolder}. Entries include tombstones. */
export interface MapFolderUser {
  /** An observer only looks, so it leaves a damaged file where it is. */
  readonly isObserver: boolean;
  /** Adds stored entries to the maps, unless these have newer ones. */
  restore(entries: readonly Entry[]): void;
  /** The entry that the maps now have for the same key. Undefined if the key was deleted, and its tombstone has expired. */
  current(stored: Entry): Entry | undefined;
  /** Entries that were stored have vanished from the disk. */
  onLoss(): void;
  readonly report: StorageReport;
}

/** One process's access to the stored maps of its directory. Other processes read and write them at the same time. */
export interface MapFolder {
  /** Where the maps are stored. */
  readonly path: string;
  /**
   * Restores what was stored since the last call. Calls must not overlap.
   *
   * @throws the errors of the file system, as a rejection
   */
  read(): Promise<void>;
  /**
   * Resolves when the entries are on disk. Calls must not overlap.
   *
   * @throws the errors of the file system, as a rejection
   */
  write(entries: Iterable<Entry>): Promise<void>;
  /** Gives up the work in the background, and resolves when it has stopped. Never rejects. */
  close(): Promise<void>;
}
