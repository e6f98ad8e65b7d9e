/** A directory with one file for each queue, on a real disk. */
import {
  closeSync,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { shellWord } from "../model/shell-word.ts";
import { DiskBytes } from "./disk-bytes.ts";
import { DiskFile } from "./disk-file.ts";
import { fileNameOf, olderFileNameOf, queueOfFile } from "./file-names.ts";
import { headBytes, queueNameOf } from "./format.ts";
import { nameListAt } from "./name-list.ts";
import type { NameList, QueueFolder, StoredFile } from "./queue-folder.ts";
import { readHead } from "./read-head.ts";

const copiesFile = "hearsay.copies";

/** Says whether this process may open the files of a folder, and where it reports conflicts. */
export interface FolderOptions {
  /** Whether this process holds the data directory. Default: it does not, and only lists the files. */
  readonly isHolder?: () => boolean;
  report(path: string, message: string): void;
}

/** Maps the names of queues to the files in one directory. */
export class DiskFolder implements QueueFolder {
  readonly obliterated: NameList;
  readonly #path: string;
  readonly #options: FolderOptions;

  constructor(path: string, options: FolderOptions) {
    this.#path = resolve(path);
    this.#options = options;
    this.obliterated = nameListAt(join(this.#path, "hearsay.obliterated"), options.report);
  }

  queues(): string[] {
    const names = this.#files().flatMap((file) => queueOfFile(file, () => nameIn(join(this.#path, file))) ?? []);
    return [...new Set(names)];
  }

  /** The network name that is stored in the queue files. Undefined if no file has one, as in release 0.5. */
  async network(): Promise<string | undefined> {
    for (const queue of this.queues()) {
      // An unreadable file is reported when its queue is opened.
      const head = await DiskBytes.open(this.pathOf(queue))
        .then((file) => readHead(file).finally(() => file.close()))
        .catch(() => undefined);
      if (head?.network !== undefined) return head.network;
    }
    return undefined;
  }

  fileOf(queue: string): StoredFile {
    return new DiskFile(this.pathOf(queue), this.#options.isHolder ?? (() => false));
  }

  /** A file that is unreadable or was cut short must not weaken the guarantee, so it counts as 2. */
  readCopies(): number | undefined {
    const path = join(this.#path, copiesFile);
    try {
      return readFileSync(path, "utf8").trim() === "1" ? 1 : 2;
    } catch {
      return existsSync(path) ? 2 : undefined;
    }
  }

  /** This write needs no sync, because each start derives the value again from the queues' files. */
  writeCopies(copies: number | undefined): void {
    const path = join(this.#path, copiesFile);
    if (copies === undefined) unlinkSync(path);
    else writeFileSync(path, `${copies}\n`, { mode: 0o600 });
  }

  /**
   * The path of a queue's file, which need not exist. A file with an older name is not renamed, so that backup scripts
   * still find it.
   */
  pathOf(queue: string): string {
    const names = [...new Set([fileNameOf(queue), olderFileNameOf(queue)])];
    // The file system may ignore case, so names are compared with the directory listing. Otherwise `Mail.queue` could
    // be mistaken for the file of the queue `mail`.
    const files = names.length === 1 ? [] : this.#files();
    const found = names.filter((name) => files.includes(name)).map((name) => join(this.#path, name));
    const [path = join(this.#path, names[0]!), unused] = found;
    if (unused !== undefined) {
      this.#options.report(
        unused,
        `the queue ${JSON.stringify(queue)} has two files, and uses only ${path}. To get the jobs of ${unused}, move it into an empty directory, and pipe hearsay queue export ${shellWord(queue)} --data-dir <that directory> into hearsay queue import ${shellWord(queue)}`,
      );
    }
    return path;
  }

  #files(): string[] {
    try {
      return readdirSync(this.#path);
    } catch {
      // The directory does not exist yet. Opening the first file reports any other error.
      return [];
    }
  }
}

function nameIn(path: string): string | undefined {
  try {
    const head = Buffer.alloc(headBytes);
    const descriptor = openSync(path, "r");
    try {
      return queueNameOf(head.subarray(0, readSync(descriptor, head)));
    } finally {
      closeSync(descriptor);
    }
  } catch {
    // The file is still opened when a process asks for its queue, which then reports the error.
    return undefined;
  }
}
