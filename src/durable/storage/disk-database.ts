/** SQLite's files on a real disk: opening them, taking them from a stopped process, and reading them as a snapshot. */
import { closeSync, constants, copyFileSync, openSync, statSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { removeFile } from "../../peer/storage/remove-file.ts";
import { createFile, openIfPresent, readInto, syncFile, writeAt } from "./disk-io.ts";
import { type DatabaseDraft, type DatabaseFile, ignoreFailure, type Source } from "./files.ts";
import { pageBytes } from "./replica-storage.ts";
import type { Reserve } from "./reserve.ts";

/** A fenced holder that still runs ends its transaction well within this time. After it, we continue on a copy. */
const lockTimeoutMs = 250;
/**
 * A holder that is frozen for a moment must not cost a long copy. So its lock is awaited for about as long as the copy
 * would take.
 */
const copiedBytesPerMs = 200_000;

/** SQLite makes a checkpoint when the WAL has this many pages. That bounds the pause, and the time to restart. */
const walMaxPages = 4_000;

/** In WAL mode, `normal` syncs only at checkpoints. A power failure may undo later commits, but corrupts nothing. */
const settings = `pragma synchronous = normal; pragma fullfsync = on; pragma checkpoint_fullfsync = on;
  pragma cache_size = -16384; pragma temp_store = memory; pragma wal_autocheckpoint = ${walMaxPages};
  pragma journal_size_limit = ${2 * walMaxPages * pageBytes}`;

/** A draft is synced in steps, because one sync of gigabytes would hold up those of the log for seconds. */
const draftSyncBytes = 8 * 2 ** 20;

/** See https://sqlite.org/fileformat2.html#the_write_ahead_log. */
const walHeaderBytes = 32;
const frameHeaderBytes = 24;

const isLocked = (error: unknown): boolean => /database is locked|locking protocol/.test((error as Error).message);

/** Deletes a database with the files that SQLite keeps beside it. */
export function removeDatabase(path: string): void {
  for (const suffix of ["-wal", "-shm", "-journal", ""]) removeFile(path + suffix);
}

function checkpoint(connection: DatabaseSync, mode: "passive" | "truncate"): boolean {
  const { busy, log, checkpointed } = connection.prepare(`pragma wal_checkpoint(${mode})`).get()!;
  return busy === 0 && log === checkpointed;
}

/** An open database. */
export class DiskDatabase implements DatabaseFile {
  readonly connection: DatabaseSync;
  readonly #path: string;
  readonly #reserve: Reserve;
  /** Closing any descriptor of the file would drop SQLite's locks on it, so this one stays open until SQLite's closes. */
  #descriptor: number | undefined;
  /** While images are open, this connection reads. That keeps every process from changing the database's own file. */
  #reader: DatabaseSync | undefined;
  #images = 0;

  /**
   * The checkpoint syncs what a killed holder has committed. It also needs every one of SQLite's locks: with the write
   * lock alone, a holder that was stopped in a read or a checkpoint would make the WAL grow for ever.
   *
   * @returns nothing if another process keeps a lock
   */
  static open(path: string, reserve: Reserve): DiskDatabase | undefined {
    const copyMs = Math.ceil((statSync(path, { throwIfNoEntry: false })?.size ?? 0) / copiedBytesPerMs);
    const connection = new DatabaseSync(path, { timeout: Math.max(lockTimeoutMs, copyMs) });
    try {
      connection.exec(settings);
      const isFree = reserve.spendOn(() => checkpoint(connection, "truncate"));
      connection.exec(`pragma busy_timeout = ${lockTimeoutMs}`);
      if (isFree) return new DiskDatabase(connection, path, reserve);
    } catch (error) {
      if (!isLocked(error)) {
        connection.close();
        throw error;
      }
    }
    connection.close();
    return undefined;
  }

  private constructor(connection: DatabaseSync, path: string, reserve: Reserve) {
    this.connection = connection;
    this.#path = path;
    this.#reserve = reserve;
  }

  checkpoint(shrinksWal: boolean): boolean {
    if (this.#images > 0) return false;
    return this.#reserve.spendOn(() => checkpoint(this.connection, shrinksWal ? "truncate" : "passive"));
  }

  /**
   * SQLite's backup starts again at each write, or else blocks for seconds. So we read the file itself, while commits
   * stay in the WAL. A second image also has the pages that are in the WAL by then.
   */
  openImage(): Source {
    this.#descriptor ??= openSync(this.#path, "r");
    const descriptor = this.#descriptor;
    const size = (this.connection.prepare("pragma page_count").get()!.page_count as number) * pageBytes;
    if (this.#images === 0) this.#pauseCheckpoints();
    this.#images++;
    let wal: number | undefined;
    const close = (): void => {
      if (--this.#images === 0) this.#resumeCheckpoints();
      if (wal !== undefined) closeSync(wal);
    };
    try {
      wal = openSync(`${this.#path}-wal`, "r");
      const offsets = committedPagesOf(wal);
      const read = (offset: number, length: number): Buffer => {
        const bytes = Buffer.alloc(Math.max(0, Math.min(length, size - offset)));
        readInto(descriptor, bytes, offset);
        for (let at = -(offset % pageBytes); at < bytes.length; at += pageBytes) {
          const inWal = offsets.get((offset + at) / pageBytes + 1);
          const start = Math.max(0, at);
          if (inWal !== undefined) readInto(wal!, bytes.subarray(start, at + pageBytes), inWal + start - at);
        }
        return bytes;
      };
      return { size, read, close };
    } catch (error) {
      close();
      throw error;
    }
  }

  close(): void {
    try {
      this.#reader?.close();
      this.connection.close();
    } finally {
      if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    }
  }

  #pauseCheckpoints(): void {
    if (!this.checkpoint(true)) throw new Error(`another program is reading ${this.#path}, so it can't be copied`);
    try {
      this.#reader = new DatabaseSync(this.#path, { timeout: lockTimeoutMs });
      this.#reader.exec("begin; select count(*) from sqlite_schema");
      // Each attempt would sort the whole WAL before it finds the reader.
      this.connection.exec("pragma wal_autocheckpoint = 0");
    } catch (error) {
      this.#resumeCheckpoints();
      throw error;
    }
  }

  #resumeCheckpoints(): void {
    this.#reader?.close();
    this.#reader = undefined;
    this.connection.exec(`pragma wal_autocheckpoint = ${walMaxPages}`);
  }
}

/** By the number of a page, the offset of its newest committed version in a WAL that began empty. */
function committedPagesOf(wal: number): Map<number, number> {
  const offsets = new Map<number, number>();
  const uncommitted: [page: number, offset: number][] = [];
  const header = Buffer.alloc(frameHeaderBytes);
  for (let at = walHeaderBytes; readInto(wal, header, at).length === header.length; at += header.length + pageBytes) {
    uncommitted.push([header.readUInt32BE(0), at + header.length]);
    // Only the last frame of a commit has the size of the database.
    if (header.readUInt32BE(4) !== 0) for (const [page, offset] of uncommitted.splice(0)) offsets.set(page, offset);
  }
  return offsets;
}

/** A database under a temporary name. */
export class DiskDraft implements DatabaseDraft {
  readonly #path: string;
  readonly #place: (name: string) => void;
  #descriptor: number | undefined;
  #size = 0;
  #syncedSize = 0;

  /** @param place - renames the finished file */
  constructor(path: string, place: (name: string) => void) {
    this.#path = path;
    this.#place = place;
    this.#descriptor = createFile(path);
  }

  append(bytes: Uint8Array): void {
    writeAt(this.#descriptor!, bytes, this.#size);
    this.#size += bytes.length;
    if (this.#size - this.#syncedSize < draftSyncBytes) return;
    syncFile(this.#descriptor!);
    this.#syncedSize = this.#size;
  }

  /**
   * Copies a database whose holder is stopped, and may go on at any moment. The WAL is copied last, so it has every page
   * that a checkpoint may have torn, unless it has begun again meanwhile. A fenced holder begins no transaction, so
   * that can't happen often.
   */
  copy(source: string): void {
    for (let before: string | undefined, after = walHeaderOf(source); before !== after; after = walHeaderOf(source)) {
      before = after;
      copyFileSync(source, this.#path, constants.COPYFILE_FICLONE);
      removeFile(`${this.#path}-wal`);
      try {
        copyFileSync(`${source}-wal`, `${this.#path}-wal`, constants.COPYFILE_FICLONE);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      }
    }
    // A clone may be another file than the one that we have open.
    this.#close();
    this.#descriptor = openSync(this.#path, "r+");
  }

  publish(name: string, edit: (connection: DatabaseSync) => void): void {
    const connection = new DatabaseSync(this.#path);
    try {
      // The page size and the vacuum only take effect in an empty database. One sync at the end is enough.
      connection.exec(`pragma synchronous = off; pragma temp_store = memory; pragma page_size = ${pageBytes};
        pragma auto_vacuum = incremental; pragma journal_mode = wal`);
      edit(connection);
      if (!checkpoint(connection, "truncate")) throw new Error(`another program is reading ${this.#path}`);
    } finally {
      connection.close();
    }
    syncFile(this.#descriptor!);
    this.#close();
    this.#place(name);
    this.discard();
  }

  discard(): void {
    ignoreFailure(() => this.#close());
    ignoreFailure(() => removeDatabase(this.#path));
  }

  #close(): void {
    const descriptor = this.#descriptor;
    this.#descriptor = undefined;
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** A text that changes whenever the WAL begins again, or is deleted. */
function walHeaderOf(database: string): string {
  const descriptor = openIfPresent(`${database}-wal`, "r");
  if (descriptor === undefined) return "missing";
  try {
    return readInto(descriptor, Buffer.alloc(walHeaderBytes), 0).toString("hex");
  } finally {
    closeSync(descriptor);
  }
}
