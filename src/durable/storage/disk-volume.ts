/**
 * A replica's files in a real data directory.
 *
 * The directory's lock passes on when its holder stalls, so that holder may go on at any point of its code. Each holder
 * therefore has a token, which is an empty file with a name of its own, and confirms nothing unless the token is still
 * there after the sync. A successor deletes the token before it reads anything. So whatever the old holder confirms was
 * written before the successor began to read.
 */
import { randomBytes, randomInt } from "node:crypto";
import { closeSync, existsSync, fstatSync, linkSync, mkdirSync, readdirSync, renameSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { removeFile } from "../../peer/storage/remove-file.ts";
import { asDamage } from "./connection.ts";
import { DamageError, fencedError, mustHold } from "./damage.ts";
import { DiskDatabase, DiskDraft, removeDatabase } from "./disk-database.ts";
import { createFile, openIfPresent, readInto, syncFile, syncFolder, writeAt } from "./disk-io.ts";
import { DiskSegment } from "./disk-segment.ts";
import {
  type DatabaseDraft,
  type DatabaseFile,
  databaseName,
  databasesAmong,
  type Files,
  freeAsideName,
  ignoreFailure,
  type ReadableFile,
  segmentName,
  segmentsAmong,
  type WritableFile,
} from "./files.ts";
import { ReplicaStorage, readerOf } from "./replica-storage.ts";
import { Reserve } from "./reserve.ts";
import type { Sql, Storage, Volume } from "./types.ts";

const tokenName = /^hearsay\.[0-9a-f]{16}\.holder$/;
const draftName = /^hearsay\.[0-9a-f]{16}\.draft(?:-wal|-shm|-journal)?$/;
const databaseFileName = /^hearsay(?:\.\d+)?\.db(?:-wal|-shm)?$/;

const newName = (kind: "holder" | "draft"): string => `hearsay.${randomBytes(8).toString("hex")}.${kind}`;

/** The volume of a data directory. Its calls block, so it belongs in a worker thread. */
export class DiskVolume implements Volume {
  readonly #path: string;
  readonly #lockFile: string | undefined;

  /**
   * @param lockFile - a path that exists only while this process has the directory's lock: see `lockFileOf`. Without
   *   it, each call takes the files from whoever has them
   */
  constructor(path: string, lockFile?: string) {
    this.#path = path;
    this.#lockFile = lockFile;
  }

  async open(): Promise<Storage> {
    return new ReplicaStorage(new DiskFiles(this.#path, this.#lockFile));
  }

  setAside(reason: string): string {
    const name = freeAsideName(reason, (taken) => existsSync(join(this.#path, taken)));
    const folder = join(this.#path, name);
    this.#removeFiles((names) => {
      // Links come first, so that no crash can part a database from its WAL.
      mkdirSync(folder, { recursive: true, mode: 0o700 });
      for (const file of names) if (!file.endsWith("-shm")) linkSync(join(this.#path, file), join(folder, file));
      for (const changed of [folder, dirname(folder), this.#path]) syncFolder(changed);
    });
    return folder;
  }

  openAside(path: string): Sql & Disposable {
    const number = databasesAmong(readdirSync(path)).at(-1);
    if (number === undefined) throw new DamageError(`${path} has no database`);
    const file = join(path, databaseName(number));
    try {
      const connection = new DatabaseSync(file, { readOnly: true });
      return readerOf({ connection, close: () => connection.close() }, file);
    } catch (error) {
      throw asDamage(error, file);
    }
  }

  clear(): void {
    this.#removeFiles(() => {});
  }

  #removeFiles(keep: (names: readonly string[]) => void): void {
    const files = new DiskFiles(this.#path, this.#lockFile);
    try {
      const all = files.list();
      const segments = segmentsAmong(all).map(segmentName);
      const databases = all.filter((name) => databaseFileName.test(name));
      keep([...segments, ...databases]);
      // The log goes first, from its oldest segment on. So what a crash leaves is either still whole, or found damaged.
      for (const names of [segments, databases.sort().reverse()]) {
        for (const name of names) {
          mustHold(files);
          removeFile(join(this.#path, name));
        }
        syncFolder(this.#path);
      }
    } finally {
      files.close();
    }
  }
}

/** One holder's access to the directory. */
class DiskFiles implements Files {
  readonly path: string;
  readonly #reserve: Reserve;
  readonly #token: string;
  /** The token stays open, so that no other file gets its inode, such as its copy in a backup that is restored. */
  #descriptor: number | undefined;
  #inode: bigint | undefined;

  /** Fences all earlier holders. */
  constructor(path: string, lockFile: string | undefined) {
    const mustHaveLock = (): void => {
      if (lockFile !== undefined && !existsSync(lockFile)) throw fencedError(path);
    };
    const name = newName("holder");
    this.path = path;
    this.#reserve = new Reserve(path);
    this.#token = join(path, name);
    try {
      mustHaveLock();
      this.#reserve.releaseIfNeeded();
      this.#descriptor = this.#reserve.spendOn(() => createFile(this.#token));
      this.#inode = fstatSync(this.#descriptor, { bigint: true }).ino;
      // If the lock is still ours after the listing, then all listed tokens are of earlier holders, however long we
      // stall before we delete them. And any later holder will find our token.
      const tokens = this.list().filter((other) => tokenName.test(other) && other !== name);
      mustHaveLock();
      for (const token of tokens) removeFile(join(path, token));
      // An earlier holder that has already checked its token could still give a name to a draft.
      const drafts = this.list().filter((other) => draftName.test(other));
      mustHold(this);
      for (const draft of drafts) removeFile(join(path, draft));
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** Only whole segments can be deleted, so they are small while the disk is full. */
  get segmentBytes(): number {
    return this.isShortOfSpace ? 128 * 1_024 : 4 * 2 ** 20;
  }

  get isShortOfSpace(): boolean {
    return this.#reserve.isMissing;
  }

  isHeld(): boolean {
    try {
      return statSync(this.#token, { bigint: true }).ino === this.#inode;
    } catch {
      return false;
    }
  }

  newId(): number {
    return randomInt(1, 2 ** 31);
  }

  list(): string[] {
    return readdirSync(this.path);
  }

  open(name: string): ReadableFile | undefined {
    const descriptor = openIfPresent(join(this.path, name), "r+");
    if (descriptor === undefined) return undefined;
    return {
      get size() {
        return fstatSync(descriptor).size;
      },
      read: (offset, length) => readInto(descriptor, Buffer.allocUnsafe(length), offset),
      syncAgain: (bytes, offset) =>
        this.#reserve.spendOn(() => {
          writeAt(descriptor, bytes, offset);
          syncFile(descriptor);
        }),
      close: () => closeSync(descriptor),
    };
  }

  create(name: string, bytes: Uint8Array): WritableFile {
    return this.#reserve.spendOn(() => {
      const draft = join(this.path, newName("draft"));
      const descriptor = this.#whileHeld(() => createFile(draft));
      try {
        writeAt(descriptor, bytes, 0);
        syncFile(descriptor);
        this.#rename(draft, name);
        return new DiskSegment(descriptor, bytes.length, this.#reserve);
      } catch (error) {
        closeSync(descriptor);
        removeFile(draft);
        throw error;
      }
    });
  }

  remove(name: string): void {
    (databaseFileName.test(name) ? removeDatabase : removeFile)(join(this.path, name));
  }

  openDatabase(name: string): DatabaseFile | DatabaseDraft {
    const path = join(this.path, name);
    // SQLite would create the file again if a successor has deleted it.
    mustHold(this);
    const database = DiskDatabase.open(path, this.#reserve);
    if (database !== undefined) return database;
    // Deleting the `-shm` file would be quicker, but the stopped process would corrupt the database when it goes on.
    const draft = this.draftDatabase();
    try {
      this.#reserve.spendOn(() => draft.copy(path));
      return draft;
    } catch (error) {
      draft.discard();
      throw error;
    }
  }

  draftDatabase(): DiskDraft {
    const draft = join(this.path, newName("draft"));
    const place = (name: string): void => {
      mustHold(this);
      // SQLite would apply the WAL of a deleted database that had this name.
      removeDatabase(join(this.path, name));
      this.#rename(draft, name);
    };
    return this.#whileHeld(() => new DiskDraft(draft, place));
  }

  adjustReserve(databaseBytes: number): boolean {
    return this.#whileHeld(() => this.#reserve.adjust(databaseBytes));
  }

  releaseReserve(): void {
    this.#reserve.release();
  }

  freeBytes(): number {
    return this.#reserve.isMissing ? 0 : this.#reserve.freeBytes();
  }

  close(): void {
    const descriptor = this.#descriptor;
    if (descriptor === undefined) return;
    this.#descriptor = undefined;
    ignoreFailure(() => closeSync(descriptor));
    ignoreFailure(() => removeFile(this.#token));
  }

  /** A successor that comes after the check deletes the draft before it lists the files, so the rename can't be late. */
  #rename(draft: string, name: string): void {
    mustHold(this);
    this.#whileHeld(() => {
      renameSync(draft, join(this.path, name));
      syncFolder(this.path);
    });
  }

  /** Blames a failure on the successor, or on the deletion of the directory, if there has been one. */
  #whileHeld<Result>(step: () => Result): Result {
    try {
      return step();
    } catch (error) {
      mustHold(this);
      throw error;
    }
  }
}
