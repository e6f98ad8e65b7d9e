/** The files that a holder keeps open on a real disk, so that it can write them again: see `deleted-files.ts`. */
import { randomBytes } from "node:crypto";
import { closeSync, fstatSync, renameSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { removeFile } from "../../peer/storage/remove-file.ts";
import { createFile, openIfPresent, readInto, syncFile, syncFolder, writeAt } from "./disk-io.ts";
import { ignoreFailure, type Source } from "./files.ts";

const copyStepBytes = 2 ** 20;

interface KeptFile {
  readonly descriptor: number;
  readonly inode: bigint;
}

function openKept(path: string): KeptFile | undefined {
  const descriptor = openIfPresent(path, "r");
  return descriptor === undefined ? undefined : { descriptor, inode: fstatSync(descriptor, { bigint: true }).ino };
}

function sourceOf(descriptor: number, close: () => void): Source {
  return {
    size: fstatSync(descriptor).size,
    read: (offset, length) => readInto(descriptor, Buffer.allocUnsafe(length), offset),
    close,
  };
}

/** Opens a file for reading. @returns nothing if it is missing */
export function openSource(path: string): Source | undefined {
  const descriptor = openIfPresent(path, "r");
  return descriptor === undefined ? undefined : sourceOf(descriptor, () => closeSync(descriptor));
}

/** Replaces a file, durably and as one step. */
export function placeFile(path: string, write: (descriptor: number, draft: string) => void): void {
  const draft = join(dirname(path), `hearsay.${randomBytes(8).toString("hex")}.draft`);
  const descriptor = createFile(draft);
  try {
    try {
      write(descriptor, draft);
      syncFile(descriptor);
    } finally {
      closeSync(descriptor);
    }
    renameSync(draft, path);
  } finally {
    removeFile(draft);
  }
  syncFolder(dirname(path));
}

/** Closing any descriptor of a database drops SQLite's locks on it, so these are closed only after its connection. */
export class OpenFiles {
  /** Whether they stay open after their storage has been closed. */
  outlivesStorage = false;
  readonly #folder: string;
  readonly #files = new Map<string, KeptFile>();

  constructor(folder: string) {
    this.#folder = folder;
  }

  get names(): string[] {
    return [...this.#files.keys()];
  }

  /**
   * Does nothing if a file of that name is open already.
   *
   * @param path - where the file is now, if it has yet to get its name
   * @returns false if it is missing
   */
  add(name: string, path: string = join(this.#folder, name)): boolean {
    const file = this.#files.get(name) ?? openKept(path);
    if (file !== undefined) this.#files.set(name, file);
    return file !== undefined;
  }

  delete(name: string): void {
    const file = this.#files.get(name);
    this.#files.delete(name);
    if (file !== undefined) ignoreFailure(() => closeSync(file.descriptor));
  }

  readonly isInPlace = (name: string): boolean => {
    try {
      return statSync(join(this.#folder, name), { bigint: true }).ino === this.#files.get(name)?.inode;
    } catch (error) {
      // A disk that fails has not lost the file.
      return !["ENOENT", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code!);
    }
  };

  read(name: string): Source {
    return sourceOf(this.#files.get(name)!.descriptor, () => {});
  }

  /**
   * Gives a copy of a file its name, and keeps the copy open instead.
   *
   * @param check - may throw to give up, just before that
   */
  copy(name: string, check: () => void): void {
    const source = this.read(name);
    let copy: KeptFile | undefined;
    try {
      placeFile(join(this.#folder, name), (descriptor, draft) => {
        for (let offset = 0; offset < source.size; offset += copyStepBytes)
          writeAt(descriptor, source.read(offset, copyStepBytes), offset);
        // The deletion may still be going on, and take the copy as soon as it has its name.
        copy = openKept(draft);
        check();
      });
    } catch (error) {
      if (copy !== undefined) closeSync(copy.descriptor);
      throw error;
    }
    this.delete(name);
    this.#files.set(name, copy!);
  }

  close(): void {
    for (const name of this.names) this.delete(name);
  }
}
