/** What a peer's data directory offers to its queues. The simulator has a virtual one. */
import { HearsayError } from "./errors.js";

/** Says which process holds the files of a directory. */
export interface DirectoryLock {
  /** It is the same for as long as the directory exists, so a change shows that the directory was deleted. */
  readonly generation: string;
  /** See {@link processName}. Undefined if the lock is free. */
  readonly holder: string | undefined;
}

/** What comes of {@link DataDirectory.connect}. */
export interface ProcessListener {
  /** The process is not stalled. */
  onAnswer?(): void;
  /** It does not hold the lock, or no longer. `hasEnded`: the system has confirmed that it no longer runs. */
  onClose(hasEnded: boolean): void;
}

/** One process's use of a data directory. Methods throw the errors of the file system. */
export interface DataDirectory {
  readonly path: string;
  /** The name of this process. */
  readonly self: string;
  /** False while its entry or its socket is deleted. */
  readonly isListed: boolean;
  /** How often it has listed itself again. */
  readonly restores: number;
  readLock(): DirectoryLock;
  /** Changes the holder atomically. @returns false if the lock has changed since it was read */
  passLock(lock: DirectoryLock, to: string | undefined): boolean;
  /** How long a process of this directory may stall. Undefined if it is not listed there. */
  maxPauseMsOf(process: string): number | undefined;
  /** Connects to another process, which keeps the connection while it holds the lock. @returns a function that ends it */
  connect(process: string, listener: ProcessListener): () => void;
  /** Asks the holder for the lock, which takes it a single turn to hear. @returns a function that withdraws the request */
  askForLock(holder: string): () => void;
  /** The processes that ask this one for the lock now. */
  readonly askers: readonly string[];
  onAsk(listener: () => void): void;
  /** Ends the connections of the other processes, so that they read the lock again. */
  disconnectAll(): void;
  /** Lists this process again if the directory was deleted, without waiting for the next check. It never rejects. */
  restore(): Promise<void>;
  /** Whether processes from before this one still run that it can't reach, because they have another secret. */
  readonly hasUnreachableElders?: boolean;
  /** Whether processes from before this one still run, and all have been too busy to let it join. */
  readonly hasUnmetElders?: boolean;
  /** What the next job of this process must wait for, if anything, so that new processes can join it. */
  pauseBeforeJob?(): Promise<void> | undefined;
  /** Calls the listener every few seconds, after the directory has been checked and, if it was deleted, restored. */
  onCheck(listener: () => void): void;
}

/**
 * How a peer begins to hold its directory. The queues set it when they are loaded, because `import "hearsay"` does not
 * include them.
 */
export const queueStorage: { start?: (peer: object) => void } = {};

/** The name of a process in a data directory. */
export function processName({ id, epoch }: { readonly id?: string | undefined; readonly epoch: number }): string {
  return `${id}-${Math.floor(epoch).toString(36)}`;
}

/** The error for a message that would end with this process: see {@link DataDirectory.hasUnmetElders}. */
export function unmetError({ path }: DataDirectory): HearsayError {
  return new HearsayError(
    "alone",
    `the other processes of the data directory ${path} are stalled or unreachable, so the message was not sent: try again later, or pass allowAlone`,
  );
}
