/** A queue file on a real disk. */
import { closeSync, constants, existsSync, fstatSync, openSync, rmSync, statSync, writeSync } from "node:fs";
import { copyFile, type FileHandle, link, open, rename } from "node:fs/promises";
import { dirname } from "node:path";
import { whenUnlocked } from "../../net/platform/file-locks.js";
import { createFolder, damagedPathOf, removeDrafts, targetOf, writeAll, writeWhole } from "../../storage/whole-file.js";
import { FileLock, hasOwnerEnded, type LockKind, LockWatch, lockKindOf } from "./lock.js";
import { goneMessage, type LockedStorage, lockLostMessage } from "./locked-storage.js";
import { inUseMessage, type StoredFile } from "./queue-folder.js";

const readMaxBytes = 67_108_864;
/**
 * `O_DSYNC` saves each commit a second trip through the thread pool. It is used only where it is known to equal
 * `fdatasync`: on macOS it does not flush the drive's cache, and other runtimes may ignore the flag.
 */
const syncFlag =
  process.platform === "linux" && !("bun" in process.versions || "deno" in process.versions) ? constants.O_DSYNC : 0;

/** A locked file that is synced on each append, and replaced by renaming a temporary file. */
export class DiskFile implements LockedStorage, StoredFile {
  readonly path: string;
  wasEmpty = false;
  readonly target: string;
  readonly #watch: LockWatch;
  readonly #isHolder: (() => boolean) | undefined;
  #lock: FileLock | undefined;
  #kind: LockKind | undefined;
  #deletesOnClose = false;
  #file: FileHandle | undefined;
  /** A second descriptor of the file, without {@link syncFlag}. The first {@link write} opens it. */
  #unsynced: number | undefined;

  /** @param isHolder - for a file in a data directory: whether this process holds that directory */
  constructor(path: string, isHolder?: () => boolean) {
    this.#isHolder = isHolder;
    this.#kind = isHolder && "shared";
    this.path = path;
    this.target = targetOf(path);
    this.#watch = new LockWatch(this.target);
  }

  async peek(): Promise<Uint8Array | undefined> {
    const target = this.target;
    if (this.#isSpareInUse) return undefined;
    // The last holder of the directory has ended or been replaced, so a second read would only delay the takeover.
    if (this.#isHolder !== undefined && lockKindOf(target) === "shared") return undefined;
    if (!existsSync(`${target}.lock`) || !statSync(target, { throwIfNoEntry: false })?.isFile()) return undefined;
    return await whenUnlocked(() => readAll(target));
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
    // The process that took a spare file has worked on its jobs, so the copy in this process is outdated.
    if (this.#kind === "spare" || this.#isHolder?.() === false) return false;
    const kind = lockKindOf(this.target);
    return kind === "spare" || (kind === "shared" && this.#kind === "shared") || this.#watch.isFree();
  }

  /**
   * Reports a deletion only in a data directory. Elsewhere the application owns the file, and may delete it before it
   * closes the peer.
   */
  isDeleted(): boolean {
    try {
      return this.#isHolder !== undefined && this.#file !== undefined && fstatSync(this.#file.fd).nlink === 0;
    } catch {
      // The next write reports a disk error. Here it would keep the journal from closing the file.
      return false;
    }
  }

  deleteOnClose(): void {
    this.#deletesOnClose = true;
  }

  setSpare(isSpare: boolean): void {
    if (this.#kind === "shared" || isSpare === (this.#kind === "spare")) return;
    this.#kind = isSpare ? "spare" : undefined;
    this.#lock?.setKind(this.#kind);
  }

  delete(): void {
    this.#lock!.check();
    rmSync(this.target);
  }

  get #isSpareInUse(): boolean {
    return this.#kind === "spare" && !this.#watch.isFree() && !hasOwnerEnded(this.target);
  }

  async open(): Promise<Uint8Array> {
    const target = this.target;
    // A device or a pipe must be neither read nor replaced.
    if (statSync(target, { throwIfNoEntry: false })?.isFile() === false) throw new Error("it is not a regular file");
    await this.close();
    await createFolder(dirname(target));
    this.wasEmpty = false;
    if (this.#isHolder?.() === false) throw new Error(lockLostMessage);
    if (this.#isSpareInUse) throw new Error(inUseMessage);
    this.#lock = new FileLock(target, this.#kind);
    try {
      await removeDrafts(target);
      const content = await whenUnlocked(() => readAll(target));
      this.wasEmpty = content.length === 0;
      return content;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return new Uint8Array(0);
      // The caller needs the error that has made the file unusable, and not one of the clean-up.
      await this.close().catch(() => {});
      throw error;
    }
  }

  async append(bytes: Uint8Array): Promise<void> {
    const file = this.#file!;
    await writeAll(file, bytes);
    if (syncFlag === 0) await file.datasync();
    this.#checkKept(file);
  }

  write(bytes: Uint8Array): void {
    this.#unsynced ??= this.#reopen(this.#file!);
    for (let done = 0; done < bytes.length; ) done += writeSync(this.#unsynced, bytes, done, bytes.length - done);
    this.#lock!.check();
  }

  async sync(): Promise<void> {
    const file = this.#file!;
    await file.datasync();
    this.#checkKept(file);
  }

  async replace(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.#lock!.check();
    const fill = async (draft: FileHandle): Promise<void> => {
      for await (const chunk of chunks) await writeAll(draft, chunk);
    };
    await writeWhole(this.target, fill, async (draft) => {
      // Windows can't replace an open file.
      await this.#closeFile();
      this.#lock!.check();
      await rename(draft, this.target);
    });
    this.#file = await open(this.target, constants.O_WRONLY | constants.O_APPEND | syncFlag);
  }

  /** The damaged file also stays at its path, so a crash before `replace` loses none of the recovered jobs. */
  async setAside(): Promise<string> {
    const aside = damagedPathOf(this.target);
    await link(this.target, aside).catch(() => copyFile(this.target, aside));
    return aside;
  }

  /** A step that fails skips none of the others, so every descriptor is closed, and a second call does nothing. */
  async close(): Promise<void> {
    const lock = this.#lock;
    this.#lock = undefined;
    try {
      if (this.#deletesOnClose && lock?.isHeld) {
        // Windows can't delete an open file.
        await this.#closeFile();
        if (lock.isHeld) rmSync(this.target, { force: true });
      }
    } finally {
      try {
        lock?.release();
      } finally {
        await this.#closeFile();
      }
    }
  }

  /**
   * Throws unless the file is still locked and not deleted. Otherwise its next owner might never read the last write.
   */
  #checkKept(file: FileHandle): void {
    this.#lock!.check();
    if (fstatSync(file.fd).nlink === 0) throw new Error(goneMessage);
  }

  /** Opens a second descriptor. By now the path may lead to the file of another process, so the inodes are compared. */
  #reopen(file: FileHandle): number {
    const descriptor = openSync(this.target, constants.O_WRONLY | constants.O_APPEND);
    if (fstatSync(descriptor, { bigint: true }).ino === fstatSync(file.fd, { bigint: true }).ino) return descriptor;
    closeSync(descriptor);
    throw new Error(goneMessage);
  }

  async #closeFile(): Promise<void> {
    const [file, unsynced] = [this.#file, this.#unsynced];
    this.#file = this.#unsynced = undefined;
    try {
      if (unsynced !== undefined) closeSync(unsynced);
    } finally {
      await file?.close();
    }
  }
}

/** Reads a whole file in parts, because `readFile` refuses files above 2 GiB. */
async function readAll(path: string): Promise<Uint8Array> {
  const file = await open(path, "r");
  try {
    const bytes = Buffer.alloc((await file.stat()).size);
    let done = 0;
    for (let read = 1; read > 0 && done < bytes.length; done += read) {
      read = (await file.read(bytes, done, Math.min(readMaxBytes, bytes.length - done), done)).bytesRead;
    }
    return bytes.subarray(0, done);
  } finally {
    await file.close();
  }
}
