/** Where replicas that start by themselves have their files. The simulator has a virtual one. */
import type { QueueStorage } from "../types.js";

/** Why a spare file was not opened. */
export const inUseMessage = "another process has it open";

/** A queue's file in a {@link QueueFolder}. */
export interface StoredFile extends QueueStorage {
  /** Makes `close` delete the file, if this process still has it. */
  deleteOnClose(): void;
  /** A *spare* file is open only so that its jobs are not stranded. It takes nobody's lock, and anybody may take its own. */
  setSpare?(isSpare: boolean): void;
}

/** A directory with one file for each queue. */
export interface QueueFolder {
  /** The names of the queues that have a file. */
  queues(): string[];
  /** Nothing is read or written before its `open`. */
  fileOf(queue: string): StoredFile;
}
