/** The folder that holds the files of automatically started replicas. The simulator has a virtual implementation. */

/** The bytes of one queue file, on a real or a virtual disk. A method rejects if the file can't be used. */
export interface QueueStorage {
  /** Names the file in messages. */
  readonly path: string;
  /** Takes exclusive use of the file. @returns its content, which is empty if there is no file */
  open(): Promise<Uint8Array>;
  /** Resolves when the bytes would survive a power loss. After a failure, `replace` comes before the next `append`. */
  append(bytes: Uint8Array): Promise<void>;
  /** Replaces the content atomically and durably. While it awaits a chunk, `append` may add to the old content. */
  replace(chunks: AsyncIterable<Uint8Array>): Promise<void>;
  /** Keeps a copy of content that is damaged, or has the jobs of a deleted queue. @returns the path of the copy */
  setAside(): Promise<string>;
  /** Gives up the exclusive use of the file. */
  close(): Promise<void>;
}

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
