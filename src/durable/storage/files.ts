/** What storage asks of a disk, so that the same code runs on a real one, on a simulated one, and in memory. */
import type { DatabaseSync } from "node:sqlite";

/** Bytes that can be read at any offset. */
export interface Source {
  readonly size: number;
  /** @returns new memory, which is shorter than `length` only at the end of the source */
  read(offset: number, length: number): Buffer;
  close(): void;
}

/** The first `size` of some bytes, as a source. */
export function sourceOf(bytes: Uint8Array, size = bytes.length): Source {
  return {
    size,
    read: (offset, length) => Buffer.from(bytes.subarray(offset, Math.min(offset + length, size))),
    close() {},
  };
}

/** A segment of the log that an earlier holder may have written. */
export interface ReadableFile extends Source {
  /**
   * Makes the file durable. After a failed sync, Linux keeps the unwritten pages readable, but no longer writes them. So
   * the bytes that were read and are not known to be synced are written once more.
   */
  syncAgain(bytes: Uint8Array, offset: number): void;
}

/** The segment of the log that this holder is writing. */
export interface WritableFile {
  /** If this throws, any part of the bytes may have been written. */
  append(bytes: Uint8Array): void;
  /** Makes durable what was appended before the call. `done` may run before this returns. */
  sync(done: (error?: Error) => void): void;
  syncNow(): void;
  close(): void;
}

/** An open database, all of whose earlier commits are durable. */
export interface DatabaseFile {
  readonly connection: DatabaseSync;
  /**
   * Makes all commits durable. No transaction may be open.
   *
   * @param shrinksWal - whether to return the WAL's space too. Commits are slower until it has grown again
   * @returns false if that has to wait for a reader
   */
  checkpoint(shrinksWal: boolean): boolean;
  /** The bytes of the database, which later commits don't change. No transaction may be open. */
  openImage(): Source;
  /** Rolls back the open transaction. */
  close(): void;
}

/** A database that has no name yet. A draft without bytes is an empty database. */
export interface DatabaseDraft {
  append(bytes: Uint8Array): void;
  /** Lets `edit` change the database, and then gives it its name, durably. */
  publish(name: string, edit: (connection: DatabaseSync) => void): void;
  /** Never throws, and does nothing after {@link publish}. */
  discard(): void;
}

/** One holder's access to the files of a replica. All earlier holders have been fenced. */
export interface Files {
  /** Names the folder in messages. */
  readonly path: string;
  /** The size at which the log begins a new segment. That much growth is also worth a checkpoint. */
  readonly segmentBytes: number;
  /** Whether the disk is so full that all space should be returned as soon as possible. */
  readonly isShortOfSpace: boolean;
  isHeld(): boolean;
  /** Keeps earlier releases out of the directory for good. Storage without a label holds nothing, and needs no fence yet. */
  fence?(): void;
  /** A positive 31-bit number that other replicas are unlikely to get. */
  newId(): number;
  /** The names of the files. No name is used twice in the life of a log. */
  list(): string[];
  /** @returns nothing if the file is missing */
  open(name: string): ReadableFile | undefined;
  /** Creates a file with its first bytes, durably and as one step. It fails if a successor could miss the file. */
  create(name: string, bytes: Uint8Array): WritableFile;
  /** Does nothing if the file is missing. */
  remove(name: string): void;
  /** @returns a copy if a stopped process keeps the database's locks */
  openDatabase(name: string): DatabaseFile | DatabaseDraft;
  draftDatabase(): DatabaseDraft;
  /** Releases the reserve if the disk is nearly full, or else does one step to fill it. @returns whether steps remain */
  adjustReserve(databaseBytes: number): boolean;
  /** Tells that SQLite has found the disk full. */
  releaseReserve(): void;
  freeBytes(): number;
  /** Never throws. */
  close(): void;
}

/** The folder in which each `setAside` creates a subfolder. */
export const asideFolder = "hearsay.aside";

/** The name of a segment of the log. */
export const segmentName = (number: number): string => `hearsay.${number}.raft`;

/** The name of a database. Its number is that of the segment that was being written when it was created. */
export const databaseName = (number: number): string => (number === 1 ? "hearsay.db" : `hearsay.${number}.db`);

/** The numbers of the log's segments among some names, in ascending order. */
export function segmentsAmong(names: readonly string[]): number[] {
  return numbersAmong(names, /^hearsay\.([1-9]\d*)\.raft$/);
}

/** The numbers of the databases among some names, in ascending order. */
export function databasesAmong(names: readonly string[]): number[] {
  return numbersAmong(names, /^hearsay(?:\.([1-9]\d*))?\.db$/);
}

function numbersAmong(names: readonly string[], pattern: RegExp): number[] {
  const matches = names.map((name) => pattern.exec(name)).filter((match) => match !== null);
  return matches.map(([, number = 1]) => Number(number)).sort((one, other) => one - other);
}

/** The file with the note of such a folder. */
export const noteName = "hearsay.todo";

/** The reason in the name of such a folder. Undefined for any other name. */
export function reasonOf(folder: string): string | undefined {
  return /^([a-z][a-z-]*)-\d+$/.exec(folder)?.[1];
}

/** The first name for a folder of `setAside` that is not taken. */
export function freeAsideName(reason: string, isTaken: (name: string) => boolean): string {
  if (!/^[a-z][a-z-]*$/.test(reason))
    throw new RangeError(`the reason for setting files aside must be a word, not ${JSON.stringify(reason)}`);
  let number = 1;
  while (isTaken(`${asideFolder}/${reason}-${number}`)) number++;
  return `${asideFolder}/${reason}-${number}`;
}

/** Runs a step of a clean-up that must go on if the step fails. */
export function ignoreFailure(step: () => void): void {
  try {
    step();
  } catch {
    // What stays behind is removed when the storage is next opened.
  }
}
