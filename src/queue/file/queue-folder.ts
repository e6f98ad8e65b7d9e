/** The folder that holds the files of automatically started replicas. The simulator has a virtual implementation. */
import type { QueueStorage } from "../types.js";

/** A queue's file in a {@link QueueFolder}. */
export interface StoredFile extends QueueStorage {
  /** Makes `close` delete the file, if this process still has its lock. */
  deleteOnClose(): void;
}

/** A directory with one file for each queue. */
export interface QueueFolder {
  /** The names of the queues that have a file. */
  queues(): string[];
  /** The file of a queue. Nothing is read or written before its `open` is called. */
  fileOf(queue: string): StoredFile;
  /** The `copies` that a data directory remembers for new queues. */
  readCopies?(): number | undefined;
  /** @throws the errors of the file system */
  writeCopies?(copies: number | undefined): void;
  /** The obliterated queues whose files were deleted. A read-only folder has none. */
  readonly obliterated?: NameList;
}

/** Names of queues that outlast the process. Neither method throws. */
export interface NameList {
  read(): readonly string[];
  write(names: readonly string[]): void;
}
