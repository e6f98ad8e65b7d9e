/** The files that a holder keeps open on a real disk, so that it can write them again: see `deleted-files.ts`. */
import { randomBytes } from "node:crypto";
import { closeSync, fstatSync, renameSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { removeFile } from "../../peer/storage/remove-file.ts";
import { createFile, openIfPresent, readInto, syncFile, syncFolder, writeAt } from "./disk-io.ts";
import { ignoreFailure, type Source } from "./files.ts";

const copyStepBytes = 2 ** 20;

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
export function placeFile(path: string, write: (descriptor: number) => void): void {
  const draft = join(dirname(path), `hearsay.${randomBytes(8).toString("hex")}.draft`);
  const descriptor = createFile(draft);
  try {
    try {
      write(descriptor);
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
  readonly #folder: string;
  readonly #files = new Map<string, { readonly descriptor: number; readonly inode: bigint }>();

  constructor(folder: string) {
    this.#folder = folder;
  }

  get names(): string[] {
    return [...this.#files.keys()];
  }

  add(name: string): void {
    const descriptor = this.#files.has(name) ? undefined : openIfPresent(join(this.#folder, name), "r");
    if (descriptor !== undefined)
      this.#files.set(name, { descriptor, inode: fstatSync(descriptor, { bigint: true }).ino });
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
    placeFile(join(this.#folder, name), (descriptor) => {
      for (let offset = 0; offset < source.size; offset += copyStepBytes)
        writeAt(descriptor, source.read(offset, copyStepBytes), offset);
      check();
    });
    this.delete(name);
    this.add(name);
  }

  close(): void {
    for (const name of this.names) this.delete(name);
  }
}
