/** A queue file on a real disk. */

import { closeSync, constants, existsSync, fstatSync, openSync, statSync, writeSync } from "node:fs";
import { copyFile, type FileHandle, link, open, rename } from "node:fs/promises";
import { dirname } from "node:path";
import { obeysSyncFlag } from "../../../peer/api/js-runtime.ts";
import { removeFile } from "../../../peer/storage/remove-file.ts";
import {
  createFolder,
  damagedCopiesOf,
  damagedPathOf,
  explainSyncFailure,
  removeDrafts,
  siblingsOf,
  targetOf,
  unusedPathOf,
  writeAll,
  writeWhole,
} from "../../../peer/storage/whole-file.ts";
import { type DeletedFileKind, makePlaceFor } from "./deleted-files.ts";
import { DiskBytes } from "./disk-bytes.ts";
import { asFileBytes, type FileBytes, wholeOf } from "./file-bytes.ts";
import { type Found, KnownFile } from "./known-file.ts";
import { FileLock, isShared, LockWatch } from "./lock.ts";
import { type FileListener, goneMessage, type LockedStorage, lockLostMessage } from "./locked-storage.ts";
import { explainOpenElsewhere } from "./open-elsewhere.ts";
import type { StoredFile } from "./queue-folder.ts";

/**
 * `O_DSYNC` saves each commit a second trip through the thread pool. It is used only where it is known to equal
 * `fdatasync`: on macOS it does not flush the drive's cache.
 */
const syncFlag = process.platform === "linux" && obeysSyncFlag ? constants.O_DSYNC : 0;

/** A locked file that is synced on each append, and replaced by renaming a temporary file. */
export class DiskFile implements LockedStorage, StoredFile {
  readonly path: string;
  wasEmpty = false;
  readonly target: string;
  readonly #watch: LockWatch;
  readonly #isHolder: () => boolean;
  #lock: FileLock | undefined;
  #deletesOnClose = false;
  #file: FileHandle | undefined;
  /** A second descriptor of the file, without {@link syncFlag}. The first {@link write} opens it. */
  #unsynced: number | undefined;
  /** The file that this process has last read or written. Undefined if there was none. */
  #known: KnownFile | undefined;
  /** Whether `open` has found a different file at the path than `#known`. */
  #hasOpenedOther = false;
  #reading: FileBytes | undefined;
  #damagedCopies: string[] = [];
  #listener: FileListener | undefined;

  /** @param isHolder - whether this process holds the file's data directory */
  constructor(path: string, isHolder: () => boolean) {
    this.#isHolder = isHolder;
    this.path = path;
    this.target = targetOf(path);
    this.#watch = new LockWatch(this.target);
  }

  async peek(): Promise<FileBytes | undefined> {
    const target = this.target;
    // The last holder of the directory has ended or been replaced, so checking the file before taking its lock would
    // only delay the takeover.
    if (isShared(target)) return undefined;
    if (!existsSync(`${target}.lock`) || !statSync(target, { throwIfNoEntry: false })?.isFile()) return undefined;
    return await DiskBytes.open(target);
  }

  isHeld(): boolean {
    try {
      return this.#lock?.isHeld === true;
    } catch {
      // A disk error is no evidence that another process has taken the lock.
      return true;
    }
  }

  isFree(): boolean {
    return this.#isHolder() && (isShared(this.target) || this.#watch.isFree());
  }

  isGone(): boolean {
    try {
      return this.#file !== undefined && this.#find() !== "same";
    } catch {
      // The next write reports a disk error. Throwing it here would keep the journal from closing the file.
      return false;
    }
  }

  keepIfOther(): void {
    if (this.#hasOpenedOther) this.#known = undefined;
  }

  listen(listener: FileListener): void {
    this.#listener = listener;
  }

  damagedCopies(): readonly string[] {
    this.#damagedCopies = this.#damagedCopies.filter((path) => existsSync(path));
    return this.#damagedCopies;
  }

  deleteOnClose(): void {
    this.#deletesOnClose = true;
  }

  async open(): Promise<Uint8Array> {
    return await wholeOf(await this.openInPieces());
  }

  async openInPieces(): Promise<FileBytes> {
    const target = this.target;
    // A device or a pipe must be neither read nor replaced.
    if (statSync(target, { throwIfNoEntry: false })?.isFile() === false) throw new Error("it is not a regular file");
    await this.close();
    await createFolder(dirname(target));
    this.wasEmpty = false;
    if (!this.#isHolder()) throw new Error(lockLostMessage);
    try {
      this.#lock = new FileLock(target);
    } catch (error) {
      explainOpenElsewhere(error);
    }
    try {
      this.#hasOpenedOther = this.#find() === "other";
      this.#known = undefined;
      const siblings = await siblingsOf(target);
      this.#damagedCopies = damagedCopiesOf(target, siblings);
      await removeDrafts(target, siblings);
      const content = await DiskBytes.open(target);
      this.#reading = content;
      this.#known = new KnownFile(target, content.size, true);
      this.wasEmpty = content.size === 0;
      return content;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return asFileBytes(new Uint8Array(0));
      // The caller needs the error that has made the file unusable, and not one of the clean-up.
      await this.close().catch(() => {});
      throw error;
    }
  }

  async append(bytes: Uint8Array): Promise<void> {
    const file = this.#file!;
    const known = this.#beginAppend(bytes);
    await writeAll(file, bytes);
    known.endAppend(bytes.length);
    if (syncFlag === 0) await file.datasync().catch(explainSyncFailure);
    this.#checkKept();
  }

  write(bytes: Uint8Array): void {
    const known = this.#beginAppend(bytes);
    this.#unsynced ??= this.#reopen(this.#file!);
    for (let done = 0; done < bytes.length;) done += writeSync(this.#unsynced, bytes, done, bytes.length - done);
    known.endAppend(bytes.length);
    this.#checkLock();
  }

  async sync(): Promise<void> {
    await this.#file!.datasync().catch(explainSyncFailure);
    this.#checkKept();
  }

  async replace(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.#checkLock();
    let bytes = 0;
    const fill = async (draft: FileHandle): Promise<void> => {
      for await (const chunk of chunks) {
        await writeAll(draft, chunk);
        bytes += chunk.length;
      }
    };
    await writeWhole(this.target, fill, async (draft) => {
      // Windows can't replace an open file.
      await this.#closeFile();
      this.#checkLock();
      if (this.#find() === "other") await this.#keepOther();
      await rename(draft, this.target);
      this.#known = new KnownFile(this.target, bytes);
    }).catch(explainOpenElsewhere);
    this.#file = await open(this.target, constants.O_WRONLY | constants.O_APPEND | syncFlag);
  }

  /** The damaged file also stays at its path, so a crash before `replace` loses none of the recovered jobs. */
  async setAside(): Promise<string> {
    const aside = damagedPathOf(this.target);
    await this.#keepAs(aside);
    this.#damagedCopies.push(aside);
    return aside;
  }

  async keepDeleted(kind: DeletedFileKind): Promise<string> {
    this.#checkLock();
    const kept = makePlaceFor(this.target, kind);
    await this.#keepAs(kept);
    return kept;
  }

  /** A step that fails skips none of the others, so every descriptor is closed, and a second call does nothing. */
  async close(): Promise<void> {
    const lock = this.#lock;
    this.#lock = undefined;
    try {
      if (this.#deletesOnClose && lock?.isHeld) {
        // Windows can't delete an open file.
        await this.#closeFile();
        if (lock.isHeld && this.#find() === "same") removeFile(this.target);
      }
    } finally {
      try {
        lock?.release();
      } finally {
        await this.#closeFile();
      }
    }
  }

  /** @throws Error unless the file is open, and this process still has its lock */
  #checkLock(): void {
    if (this.#lock === undefined) throw new Error("it is not open");
    this.#lock.check();
  }

  #find(): Found {
    return this.#known?.find(true) ?? (existsSync(this.target) ? "other" : "none");
  }

  /**
   * Checks the file before each write. A backup that was copied over the file has the same inode, so a write through
   * the open descriptor would corrupt that backup.
   */
  #beginAppend({ length }: Uint8Array): KnownFile {
    const known = this.#known!;
    if (known.find(false) !== "same") throw new Error(this.isHeld() ? goneMessage : lockLostMessage);
    known.beginAppend(length);
    return known;
  }

  /** Throws unless the file is still locked and in its place. Otherwise its next owner might never read the last write. */
  #checkKept(): void {
    this.#checkLock();
    if (this.#known!.find(false) !== "same") throw new Error(goneMessage);
  }

  /** Saves a file that someone has put in the place of this one. It may be their only copy of a backup. */
  async #keepOther(): Promise<void> {
    const aside = unusedPathOf(`${this.target}.replaced`);
    await this.#keepAs(aside);
    this.#known = new KnownFile(this.target, statSync(aside).size);
    this.#listener?.keptOther(aside);
    this.#checkLock();
  }

  /** Prefers a hard link to a copy: a link needs no disk space, and includes what another program is still writing. */
  async #keepAs(path: string): Promise<void> {
    await link(this.target, path).catch(() => copyFile(this.target, path));
  }

  /** Opens a second descriptor. By now the path may lead to the file of another process, so the inodes are compared. */
  #reopen(file: FileHandle): number {
    const descriptor = openSync(this.target, constants.O_WRONLY | constants.O_APPEND);
    if (fstatSync(descriptor, { bigint: true }).ino === fstatSync(file.fd, { bigint: true }).ino) return descriptor;
    closeSync(descriptor);
    throw new Error(goneMessage);
  }

  async #closeFile(): Promise<void> {
    const [file, unsynced, reading] = [this.#file, this.#unsynced, this.#reading];
    this.#file = this.#unsynced = this.#reading = undefined;
    try {
      if (unsynced !== undefined) closeSync(unsynced);
    } finally {
      await Promise.all([file?.close(), reading?.close()]);
    }
  }
}
