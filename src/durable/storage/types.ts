/** What a replica stores, and how it reaches it: a log, and the database to which the log's entries are applied. */
import type { StatementSync } from "node:sqlite";
import type { Base, RaftStorage } from "../raft/types.ts";
import type { Source } from "./files.ts";

/**
 * A connection to the database. The first statement that writes begins a transaction, which {@link Storage} ends.
 * Savepoints may be used within it. SQLite's reports of corruption are thrown as a `DamageError`.
 */
export interface Sql {
  /** Compiles a statement. Each text is compiled only once, so it must not contain values. */
  prepare(text: string): StatementSync;
  exec(text: string): void;
}

/** The space that a replica has and uses. */
export interface Space {
  /** What can still be written. Infinity if that is unknown. */
  readonly freeBytes: number;
  /** The size of the database, with the free pages that it can use again. */
  readonly databaseBytes: number;
}

/** The database as of one entry, for a replica whose log is too far behind, or for a backup. */
export interface Snapshot {
  readonly appliedIndex: number;
  readonly bytes: number;
  read(offset: number, maxBytes: number): Uint8Array;
  close(): void;
}

/**
 * A snapshot that is being received. It has no effect until it is installed. Bytes that are not those of a whole
 * snapshot cause a `BadSnapshotError`, after which only the draft is unusable.
 */
export interface SnapshotDraft {
  append(chunk: Uint8Array): void;
  /**
   * Replaces the database and empties the log, durably and as one step. The term and the vote stay.
   * {@link Storage.sql} is a new connection afterwards, and snapshots that were open can no longer be read.
   */
  install(base: Base): void;
  discard(): void;
}

/**
 * The log and the database of one replica. Any method may throw an error of the disk, a `DamageError`, or a
 * `FencedError` once another process has taken the files. The storage must then be closed, and opened again.
 */
export interface Storage {
  /** Names the files in messages. Empty for a replica in memory. */
  readonly path: string;
  readonly log: RaftStorage;
  readonly sql: Sql;
  /** The last entry that the database's last commit contains. It is never before the base of the log. */
  readonly appliedIndex: number;
  /**
   * A short text that belongs to this copy alone, such as its ID. It is stored with the log, as durably and in the same
   * order, and no snapshot carries it. Undefined in new storage.
   */
  readonly label: string | undefined;
  /** @param isLazy - whether a sync may skip the new label while nothing else has changed */
  setLabel(label: string, isLazy?: boolean): void;
  /** Gives new storage its first base. The database counts as applied up to there. */
  begin(base: Base): void;
  /** Hands the log's changes to the operating system, so that they survive the end of this process. */
  write(): void;
  /**
   * Makes the log's changes durable, and then checks that this process still holds the files. Callbacks run in the
   * order of their calls, and may run before this returns. A compaction or a lazy label becomes durable only together
   * with a later change.
   */
  sync(done: (error?: Error) => void): void;
  /** Whether this process still holds the files. It costs one system call. */
  isHeld(): boolean;
  /** Commits the database. If the log has not been synced up to that index, this first waits for the disk. */
  commit(appliedIndex: number): void;
  /** Undoes all changes of the database since its last commit. */
  rollback(): void;
  /**
   * Makes the database's commits durable, if the log has grown enough to be worth it, or `isForced`. Call it after a
   * commit. @returns the index up to which the log may be compacted
   */
  checkpoint(isForced?: boolean): number;
  /**
   * Returns some of the space of deleted rows to the disk, as each commit does. An idle replica calls this after its
   * last commit, so that the rest is returned too. @returns whether another call would do more
   */
  tidy(): boolean;
  /**
   * Opens the database as of its last commit, since which nothing may have been changed. Entries can be applied and
   * committed while it is being read.
   */
  openSnapshot(): Snapshot;
  draftSnapshot(): SnapshotDraft;
  space(): Space;
  /** Closes the files. What is not committed or written is lost, as in a crash. Never throws. */
  close(): void;
}

/** Files that may be damaged. Reading them changes nothing. */
export interface Remains {
  list(): string[];
  /** @returns nothing if the file is missing */
  open(name: string): Source | undefined;
}

/** A folder with files that were set aside. */
export interface Aside {
  readonly path: string;
  readonly reason: string;
  /** What remains to be done with it. */
  readonly note: string | undefined;
}

/** Where a replica's storage lives: in a data directory, in a simulated one, or in memory. */
export interface Volume {
  /** Takes the files from any earlier holder, and opens them. It creates them if there are none. */
  open(): Promise<Storage>;
  /**
   * Moves the files of closed storage to a new subfolder, so that the next {@link open} finds none.
   *
   * @param reason - a word for the folder's name, such as `damaged`
   * @param note - is durable before the first file leaves
   * @returns the folder's path
   */
  setAside(reason: string, note?: string): string;
  /** The folders of {@link setAside} that nobody has moved or deleted since. */
  asides(): Aside[];
  /** Replaces the note of such a folder, durably. Undefined deletes it, and frees the files of a replica in memory. */
  setNote(path: string, note: string | undefined): void;
  /** Opens the files of such a folder as storage, so that the rest of their log can be applied. */
  continueAside(path: string): Storage;
  readAside(path: string): Remains;
  /** An empty database that is deleted at the end, or by the next holder. Only while storage is open. */
  openScratch(): Sql & Disposable;
  /** Whether a file of the last storage that was opened has been deleted or replaced. */
  hasLostFiles(): boolean;
  /**
   * Writes the files of that storage again after it was closed, if it {@link hasLostFiles}.
   *
   * @param note - for any other files that the directory has by now. They are set aside as `superseded`
   */
  writeAgain(note: string): void;
  /** Takes the path that shows that this process has the lock, which is another one after a deletion. */
  relock(lockFile: string): void;
  /** Closes what is kept open for {@link writeAgain}. */
  end(): void;
  /** Opens a database that was set aside, to read what can be read. */
  openAside(path: string): Sql & Disposable;
  /** Deletes the files of closed storage. */
  clear(): void;
}
