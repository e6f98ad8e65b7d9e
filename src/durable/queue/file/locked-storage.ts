/** A file whose lock another process can take away. */

import type { DeletedFileKind } from "./deleted-files.ts";
import type { FileBytes } from "./file-bytes.ts";
import type { QueueStorage } from "./queue-folder.ts";

/** What a storage may add to {@link QueueStorage}. */
export interface OwnStorage extends QueueStorage {
  /** Like `open`, without reading the file into memory. The caller closes the result. */
  openInPieces?(): Promise<FileBytes>;
  /** The paths that `setAside` has returned, in this process or an earlier one, and that still exist. */
  damagedCopies?(): readonly string[];
  /** Like `setAside`, for the intact file of a deleted queue. No `append` may follow before the next `replace`. */
  keepDeleted?(kind: DeletedFileKind): Promise<string>;
  /** Whether all writes are discarded. */
  readonly isReadOnly?: boolean;
}

/** What a real file tells its journal. */
export interface FileListener {
  /** Called when `replace` has found a different file at the queue's path, and has preserved it as `path`. */
  keptOther(path: string): void;
}

/** What a real file adds to {@link QueueStorage}. Its `open` may be called again after the lock was lost. */
export interface LockedStorage extends OwnStorage {
  /**
   * Reads the file without taking its lock.
   *
   * @returns undefined if `open` would not take the file away from another process
   */
  peek(): Promise<Uint8Array | FileBytes | undefined>;
  /** Whether this process has the lock. */
  isHeld(): boolean;
  /** Whether the process that took the lock has released it or died. A death may show only after repeated calls. */
  isFree(): boolean;
  /**
   * Appends bytes without syncing. They survive the end of the process, but survive a power failure only after
   * {@link sync}. It must not be called during an `append`.
   */
  write?(bytes: Uint8Array): void;
  sync?(): Promise<void>;
  /** Whether the file has been moved, overwritten, deleted or replaced since its last write. */
  isGone?(): boolean;
  /** Makes `replace` keep the file that `open` has just read, unless this process had left it there. */
  keepIfOther?(): void;
  listen?(listener: FileListener): void;
  /** Whether `open` has found a file without any bytes, as opposed to no file. */
  readonly wasEmpty: boolean;
}

/** Why a write is refused after the lock was lost. */
export const lockLostMessage = "another process has taken it over, or its lock file was deleted";

/** Why a write is refused after the path has stopped leading to the open file. */
export const goneMessage = "it was moved, overwritten, deleted or replaced";

/** The storage with its lock. Undefined if it has no lock that another process could take. */
export function asLocked(storage: QueueStorage): LockedStorage | undefined {
  return "isHeld" in storage && "isFree" in storage ? (storage as LockedStorage) : undefined;
}
