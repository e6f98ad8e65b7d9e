/**
 * A replica's files in a real data directory.
 *
 * The directory's lock passes on when its holder stalls, so that holder may go on at any point of its code. Each holder
 * therefore has a token, which is an empty file with a name of its own, and confirms nothing unless the token is still
 * there after the sync. A successor deletes the token before it reads anything. So whatever the old holder confirms was
 * written before the successor began to read.
 */

import { randomBytes, randomInt } from "node:crypto";
import {
  closeSync,
  existsSync,
  fstatSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { fence } from "../../peer/storage/data-directory/fence.ts";
import { layoutOf } from "../../peer/storage/data-directory/layout.ts";
import { isLockAt } from "../../peer/storage/data-directory/lock.ts";
import { removeFile } from "../../peer/storage/remove-file.ts";
import { asDamage } from "./connection.ts";
import { DamageError, fencedError, mustHold } from "./damage.ts";
import { lacksFiles, planRewrite } from "./deleted-files.ts";
import { DiskDatabase, DiskDraft, removeDatabase } from "./disk-database.ts";
import { createFile, openIfPresent, readInto, syncFile, syncFolder, writeAt } from "./disk-io.ts";
import { DiskSegment } from "./disk-segment.ts";
import {
  asideFolder,
  type DatabaseDraft,
  type DatabaseFile,
  databaseName,
  databasesAmong,
  type Files,
  freeAsideName,
  ignoreFailure,
  noteName,
  type ReadableFile,
  reasonOf,
  segmentName,
  segmentsAmong,
  type WritableFile,
} from "./files.ts";
import { OpenFiles, openSource, placeFile } from "./open-files.ts";
import { ReplicaStorage, readerOf, scratchOf } from "./replica-storage.ts";
import { Reserve } from "./reserve.ts";
import type { Aside, Remains, Sql, Storage, Volume } from "./types.ts";

const tokenName = /^hearsay\.[0-9a-f]{16}\.holder$/;
const draftName = /^hearsay\.[0-9a-f]{16}\.draft(?:-wal|-shm|-journal)?$/;
const databaseFileName = /^hearsay(?:\.\d+)?\.db(?:-wal|-shm)?$/;

/** SQLite takes paths of 512 bytes. The rest is for the names of our files, and of the folders that are set aside. */
const pathMaxBytes = 440;

const isStored = (name: string): boolean => databaseFileName.test(name) || segmentsAmong([name]).length > 0;

const newName = (kind: "holder" | "draft"): string => `hearsay.${randomBytes(8).toString("hex")}.${kind}`;

/** The volume of a data directory. Its calls block, so it belongs in a worker thread. */
export class DiskVolume implements Volume {
  readonly #path: string;
  #lockFile: string | undefined;
  /** Those of the last storage. */
  #kept: OpenFiles | undefined;
  /**
   * Set once the owner has called {@link writeAgain}. Those files then stay open until {@link end}, and the next storage
   * must continue them. A deletion may first show as any error, and may still be going on while they are read again.
   */
  #resumes = false;

  /**
   * @param lockFile - a path that exists only while this process has the directory's lock: see `lockFileOf`. Without
   *   it, each call takes the files from whoever has them
   */
  constructor(path: string, lockFile?: string) {
    this.#path = path;
    this.#lockFile = lockFile;
  }

  async open(): Promise<Storage> {
    if (Buffer.byteLength(this.#path) > pathMaxBytes)
      throw new Error(`its path is longer than ${pathMaxBytes} bytes, which SQLite can't open. Move the directory`);
    const resumed = this.#resumes ? this.#kept : undefined;
    const files = resumed === undefined ? this.#take() : new DiskFiles(this.#path, this.#lockFile, resumed);
    try {
      const storage = new ReplicaStorage(files);
      this.#kept = files.kept;
      files.kept.outlivesStorage = this.#resumes;
      return storage;
    } catch (error) {
      if (resumed !== undefined) throw lacksFiles(resumed) ? fencedError(this.#path) : error;
      files.kept.close();
      throw error;
    }
  }

  setAside(reason: string, note?: string): string {
    return this.#setAside(this.#take(), reason, note);
  }

  asides(): Aside[] {
    const parent = join(this.#path, asideFolder);
    return (existsSync(parent) ? readdirSync(parent).sort() : []).flatMap((name) => {
      const [path, reason] = [join(parent, name), reasonOf(name)];
      const note = existsSync(join(path, noteName)) ? readFileSync(join(path, noteName), "utf8") : undefined;
      return reason === undefined ? [] : { path, reason, note };
    });
  }

  setNote(path: string, note: string | undefined): void {
    this.#mustHaveLock();
    if (note === undefined) removeFile(join(path, noteName));
    else placeFile(join(path, noteName), (descriptor) => writeAt(descriptor, Buffer.from(note), 0));
    syncFolder(path);
  }

  continueAside(path: string): Storage {
    return new ReplicaStorage(new AsideFiles(path, this.#lockFile));
  }

  readAside(path: string): Remains {
    return { list: () => readdirSync(path), open: (name) => openSource(join(path, name)) };
  }

  openScratch(): Sql & Disposable {
    const path = join(this.#path, newName("draft"));
    closeSync(createFile(path));
    const connection = new DatabaseSync(path);
    return scratchOf(connection, path, () => {
      connection.close();
      removeDatabase(path);
    });
  }

  hasLostFiles(): boolean {
    return this.#kept !== undefined && lacksFiles(this.#kept);
  }

  writeAgain(note: string): void {
    const kept = this.#kept;
    this.#resumes = true;
    if (kept === undefined || !lacksFiles(kept)) return;
    // The other holder must have stopped before its files are judged.
    const files = new DiskFiles(this.#path, this.#lockFile);
    try {
      const { names, hasStrangers } = planRewrite({
        names: kept.names,
        present: files.list().filter((name) => isStored(name) && !name.endsWith("-shm")),
        isInPlace: kept.isInPlace,
        openKept: (name) => kept.read(name),
        openPresent: (name) => openSource(join(this.#path, name)),
      });
      if (names.length === 0) this.end();
      if (hasStrangers) this.#setAside(files, "superseded", note);
      for (const name of names) {
        removeFile(join(this.#path, `${name}-shm`));
        kept.copy(name, () => this.#mustHaveLock());
      }
    } catch (error) {
      throw (error as NodeJS.ErrnoException).code === "ENOENT" ? fencedError(this.#path) : error;
    } finally {
      files.close();
    }
  }

  relock(lockFile: string): void {
    this.#lockFile = lockFile;
  }

  end(): void {
    this.#kept?.close();
    this.#kept = undefined;
  }

  #mustHaveLock(): void {
    if (this.#lockFile !== undefined && !existsSync(this.#lockFile)) throw fencedError(this.#path);
  }

  #take(): DiskFiles {
    const files = new DiskFiles(this.#path, this.#lockFile);
    this.end();
    return files;
  }

  #setAside(files: DiskFiles, reason: string, note: string | undefined): string {
    let folder = "";
    this.#removeFiles(files, (names) => {
      folder = join(
        this.#path,
        freeAsideName(reason, (taken) => existsSync(join(this.#path, taken))),
      );
      // Links come first, so that no crash can part a database from its WAL.
      mkdirSync(folder, { recursive: true, mode: 0o700 });
      for (const file of names) if (!file.endsWith("-shm")) linkSync(join(this.#path, file), join(folder, file));
      for (const changed of [folder, dirname(folder), this.#path]) syncFolder(changed);
      if (note !== undefined) this.setNote(folder, note);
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
    this.#removeFiles(this.#take(), () => {});
  }

  #removeFiles(files: DiskFiles, keep: (names: readonly string[]) => void): void {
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
  readonly kept: OpenFiles;
  readonly #reserve: Reserve;
  readonly #token: string;
  readonly #isDataDirectory: boolean;
  /** The token stays open, so that no other file gets its inode, such as its copy in a backup that is restored. */
  #descriptor: number | undefined;
  #inode: bigint | undefined;

  /** Fences all earlier holders. */
  constructor(path: string, lockFile: string | undefined, kept: OpenFiles = new OpenFiles(path)) {
    const mustHaveLock = (): void => {
      if (lockFile !== undefined && !isLockAt(lockFile)) throw fencedError(path);
    };
    const name = newName("holder");
    this.path = path;
    this.kept = kept;
    this.#reserve = new Reserve(path);
    this.#token = join(path, name);
    this.#isDataDirectory = lockFile !== undefined && existsSync(layoutOf(path).manifest);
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

  fence(): void {
    mustHold(this);
    if (this.#isDataDirectory) this.#reserve.spendOn(() => fence(this.path));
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
    if (!this.kept.add(name)) {
      closeSync(descriptor);
      return undefined;
    }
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
        // A segment that was deleted before it was read would be missing from the log that this one continues.
        if (lacksFiles(this.kept) || !this.kept.add(name, draft)) throw fencedError(this.path);
        this.#rename(draft, name);
        return new DiskSegment(descriptor, bytes.length, this.#reserve);
      } catch (error) {
        if (!this.kept.isInPlace(name)) this.kept.delete(name);
        closeSync(descriptor);
        removeFile(draft);
        throw error;
      }
    });
  }

  remove(name: string): void {
    for (const gone of [name, `${name}-wal`]) this.kept.delete(gone);
    (databaseFileName.test(name) ? removeDatabase : removeFile)(join(this.path, name));
  }

  openDatabase(name: string): DatabaseFile | DatabaseDraft {
    const path = join(this.path, name);
    // SQLite would create the file again if a successor has deleted it.
    mustHold(this);
    const database = DiskDatabase.open(path, this.#reserve);
    if (database !== undefined) {
      // SQLite may have deleted the WAL that was kept, and begun another.
      this.kept.delete(`${name}-wal`);
      this.kept.add(`${name}-wal`);
      if (this.kept.add(name)) return database;
      database.close();
      throw fencedError(this.path);
    }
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
    // A directory that is being deleted may lose the token first, and the other files a moment later.
    if (!this.kept.outlivesStorage && this.isHeld() && !lacksFiles(this.kept)) this.kept.close();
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

/** Files that were set aside get no reserve, and are never written again. */
class AsideFiles extends DiskFiles {
  override adjustReserve(): boolean {
    return false;
  }

  override close(): void {
    super.close();
    this.kept.close();
  }
}
