/** What a peer's data directory offers to its queues and maps. The simulator has a virtual one. */
import { HearsayError } from "./errors.ts";
import type { MapFolder, MapFolderUser } from "./maps/map-folder.ts";
import type { Bytes } from "./messages/payload.ts";

/** Says which process holds the files of a directory. */
export interface DirectoryLock {
  /** Stays the same for as long as the directory exists, so a change shows that the directory was deleted. */
  readonly generation: string;
  /** See {@link processName}. Undefined if the lock is free. */
  readonly holder: string | undefined;
}

/** What a directory records about itself. */
export interface DirectoryProfile {
  /** When the directory was created, in milliseconds since 1970. */
  readonly createdAt: number;
  /** The services that have used it. The latest one is first. */
  readonly services: readonly string[];
}

/** Whether two profiles are equal, apart from the order of their services. */
export function isSameProfile(one: DirectoryProfile, { createdAt, services }: DirectoryProfile): boolean {
  const hasSameNames = services.length === one.services.length && services.every((name) => one.services.includes(name));
  return hasSameNames && createdAt === one.createdAt;
}

/** Receives the events of a connection made by {@link DataDirectory.connect}. */
export interface ProcessListener {
  /** The other process has answered, and so is not stalled. */
  onAnswer?(): void;
  /**
   * The other process does not hold the lock, or has released it. `hasEnded`: the operating system has confirmed that
   * it no longer runs.
   */
  onClose(hasEnded: boolean): void;
}

/** A stream of bytes between the holder and another process, which carries the short path. */
export interface Pipe {
  /** The bytes that were written, and that the kernel has no space for yet. {@link close} drops them. */
  readonly unsentBytes: number;
  write(bytes: Uint8Array): void;
  close(): void;
}

/** Receives the events of a {@link Pipe}. */
export interface PipeListener {
  /** The memory of the bytes is not reused. */
  onBytes(bytes: Bytes): void;
  onClose(): void;
}

/** Takes over a new pipe. */
export type PipeTaker = (pipe: Pipe) => PipeListener;

/** One process's use of a data directory. Methods throw the errors of the file system. */
export interface DataDirectory {
  readonly path: string;
  /** The name of this process. */
  readonly self: string;
  /** False while this process's entry or socket is missing from the directory. */
  readonly isListed: boolean;
  /** How many times this process has restored its listing in the directory. */
  readonly restores: number;
  /** Read again at each check, because another process may add its service. */
  readonly profile: DirectoryProfile;
  /** @returns a function that removes the listener */
  onProfileChange(listener: () => void): () => void;
  /** Whether an operator has said that the directory is going away. Never throws. */
  readRetiring(): boolean;
  writeRetiring(isRetiring: boolean): Promise<void>;
  /** 2 if the directory shares its queues with other directories, and 1 once it has been recovered to one copy. */
  readCopies(): 1 | 2 | undefined;
  writeCopies(copies: 1 | 2): void;
  /** The stored `latest` maps, which need no lock. Touches no file yet. */
  openMaps(user: MapFolderUser): MapFolder;
  hasQueueFiles(): boolean;
  /** Whether its replica has ever had data, even if those files are gone. Never throws. */
  hasStored?(): boolean;
  /** The process IDs of the listed processes of releases up to 2.0. Never throws. */
  olderProcesses?(): number[];
  readLock(): DirectoryLock;
  /** A text that no other directory has, unless it is a copy. A directory that was deleted gets a new one. */
  readId(): string;
  /** Changes the holder atomically. @returns false if the lock has changed since it was read */
  passLock(lock: DirectoryLock, to: string | undefined): boolean;
  /** The listed processes, some of which may have ended. Never throws. */
  listed(): readonly { readonly name: string; readonly maxPauseMs: number }[];
  /** How long a process of this directory may stall. Undefined if it is not listed there. */
  maxPauseMsOf(process: string): number | undefined;
  /**
   * Connects to another process, which keeps the connection open while it holds the lock.
   *
   * @returns a function that closes the connection
   */
  connect(process: string, listener: ProcessListener): () => void;
  /**
   * Requests the lock from its holder. The holder needs only one turn of its event loop to notice the request.
   *
   * @returns a function that withdraws the request
   */
  askForLock(holder: string): () => void;
  /** The processes that are currently requesting the lock from this one. */
  readonly askers: readonly string[];
  onAsk(listener: () => void): void;
  /** Connects to the holder. If that fails, `take` is not called, or its pipe closes. The first byte must be 0. */
  openPipe(holder: string, take: PipeTaker): void;
  /** Accepts the pipes of other processes while this one is the holder. They stay open when the lock moves on. */
  onPipe(take: PipeTaker): void;
  /** A text that no other process can guess. */
  newTicket(): string;
  /** Ends the connections of the other processes, apart from their pipes, so that they read the lock again. */
  disconnectAll(): void;
  /** Lists this process again if the directory was deleted, without waiting for the next check. Never rejects. */
  restore(): Promise<void>;
  /** Whether older processes are still running, but are unreachable because they have another secret. */
  readonly hasUnreachableElders?: boolean;
  /** Whether older processes are still running, and all have been too busy to let this one join. */
  readonly hasUnmetElders?: boolean;
  /** Whether a process reads all that has reached its kernel from this one, even if this one has ended by then. */
  readsToEnd(process: string): boolean;
  /** The pause, if any, that this process must await before its next job, so that new processes can join it. */
  pauseBeforeJob?(): Promise<void> | undefined;
  /** Calls the listener every few seconds, after the directory has been checked and, if it was deleted, restored. */
  onCheck(listener: () => void): void;
}

/**
 * The hook that starts a peer's queue storage in its data directory. `import "hearsay"` does not include the queues, so
 * they set it when they are loaded.
 */
export const queueStorage: {
  start?: (peer: object) => void;
  /** Whether the peer's directory remembers that it shares its queues with other directories. */
  isOneOfSeveral?: (peer: object) => boolean;
} = {};

/** What elections use of a `Lock` of `hearsay/keys`. */
export interface StoreLock {
  readonly signal: AbortSignal;
  release(): Promise<void>;
}

/** What elections, shards and node-cron use of a store of `hearsay/keys`. */
export interface LeaderStore {
  get(key: string, options: { waitMs: number; signal: AbortSignal }): Promise<{ readonly version: number }>;
  set(
    key: string,
    value: string,
    options: { waitMs: number; ifVersion?: number; ttlMs?: number; signal?: AbortSignal },
  ): Promise<number | undefined>;
  delete(key: string, options: { waitMs: number; ifVersion: number }): Promise<boolean>;
  list(options: {
    waitMs: number;
    prefix: string;
    signal: AbortSignal;
  }): AsyncIterable<{ readonly key: string; readonly version: number }>;
  lock(name: string, options: { waitMs: number; ttlMs: number; signal: AbortSignal }): Promise<StoreLock>;
}

/** Like {@link queueStorage}, for `openKeys`. */
export const keyStores: {
  open?: (peer: object, name: string) => Promise<LeaderStore>;
  /** Whether an attempt to load that code has failed, as it does in a bundle. */
  isMissing?: boolean;
} = {};

/** Marks a peer that leaves the log and the database to other processes. It is global, because a process may load several copies. */
export const optOutKey = Symbol.for("hearsay.queues.directory.opted-out");

/** Marks an observer that changes queues, and so may upgrade the files of an earlier release. One that looks must not. */
export const upgradesKey = Symbol.for("hearsay.queues.directory.upgrades");

/** Whether a peer can become its directory's holder. One in a bundle without the queue code can't. */
export function mayHoldQueues(peer: object): boolean {
  return queueStorage.start !== undefined && !(optOutKey in peer);
}

/** The name of a process in a data directory. */
export function processName({ id, epoch }: { readonly id?: string | undefined; readonly epoch: number }): string {
  return `${id}-${Math.floor(epoch).toString(36)}`;
}

/** The error for a message that would be lost when this process ends: see {@link DataDirectory.hasUnmetElders}. */
export function unmetError({ path }: DataDirectory): HearsayError {
  return new HearsayError(
    "alone",
    `the other processes of the data directory ${path} are stalled or unreachable, so the message was not sent: try again later, or pass allowAlone`,
  );
}
