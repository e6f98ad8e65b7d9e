/**
 * The files that an earlier release has left in a folder. Once a data directory is fenced, they move to a subfolder, where
 * they never change. Only the directory's *notes* on them are added there.
 *
 * Specification: docs/internals/protocol/formats.md, "The upgrade from format 1".
 */
import {
  appendFileSync,
  closeSync,
  existsSync,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  symlinkSync,
  unlinkSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { oldFolderName } from "../../peer/storage/data-directory/fence.ts";
import { queueOfStore } from "../queue/model/store-name.ts";
import { fileMode, readInto, syncFolder } from "../storage/disk-io.ts";
import type { Source } from "../storage/files.ts";
import type { Origin, Tombstone } from "./copies.ts";
import { QueueFile } from "./queue-file.ts";

const dataFile = /^(.+)\.(queue|keys)$/;
/** The folder may also have the application's files, such as `mail.queue.ts`. */
const movedFile =
  /\.(?:queue|keys)(?:\.(?:lock|stale|damaged|replaced|restored|superseded)(?:\.\d+)?)?$|^hearsay\.obliterated$/;
/** The file name of a long queue name is cut off, and ends in a hash. */
const cutStem = /^.{135}\.[0-9a-f]{64}$/;
const tombstoneMark = "\u0001ending ";
const notesFile = "notes";

/** What a directory has decided about its copy of a name. A later note adds to the earlier ones. */
export interface Note {
  readonly name: string;
  /** The only deployment that may count the copy. */
  readonly promisedTo?: string | undefined;
  /** Whether the copy is never needed again. */
  readonly isDone?: boolean | undefined;
  readonly origin?: Origin | undefined;
}

/** The old files of one directory. Methods throw the errors of the disk. */
export interface OldFolder {
  /** The queues, stores and catalogs that have a file. */
  names(): string[];
  pathOf(name: string): string;
  open(name: string): Source;
  tombstones(): Tombstone[];
  /** Whether the directory has shared its queues with others. */
  isOneOfSeveral(): boolean;
  notes(): Note[];
  /** Stores notes durably. The directory must be fenced. */
  addNotes(notes: readonly Note[]): void;
  /** Moves the files to the subfolder. The directory must be fenced. */
  putAway(): void;
}

/** The old files on a real disk. Its calls block. */
export class DiskOldFolder implements OldFolder {
  readonly #path: string;
  readonly #subfolder: string;
  /** By name, the path of its file. */
  #files = new Map<string, string>();

  constructor(path: string) {
    this.#path = resolve(path);
    this.#subfolder = join(this.#path, oldFolderName);
  }

  /** BullMQ of release 0.6 encoded its file names differently. If a queue has a file of each kind, 2.0 used the newer. */
  names(): string[] {
    const isOfOlderKind = (file: string): number => Number(/[^a-z0-9_%-]/.test(dataFile.exec(file)![1]!));
    this.#files = new Map();
    for (const folder of [this.#subfolder, this.#path]) {
      const files = filesIn(folder).filter((file) => dataFile.test(file));
      for (const file of files.sort((one, other) => isOfOlderKind(one) - isOfOlderKind(other))) {
        const name = nameOfFile(folder, file);
        if (name !== undefined) this.#files.getOrInsert(name, join(folder, file));
      }
    }
    return [...this.#files.keys()].sort();
  }

  pathOf(name: string): string {
    return this.#files.get(name) ?? this.#path;
  }

  open(name: string): Source {
    return openFile(this.pathOf(name));
  }

  /** As in 2.0, a list that can't be parsed counts as empty. Its deleted queues then wait for their voters. */
  tombstones(): Tombstone[] {
    return [this.#subfolder, this.#path].flatMap((folder) => {
      const entries = parsed(textOf(join(folder, "hearsay.obliterated")));
      return tombstonesIn(Array.isArray(entries) ? entries : []);
    });
  }

  isOneOfSeveral(): boolean {
    return (textOf(join(this.#path, "hearsay.copies"))?.trim() ?? "1") !== "1";
  }

  /** A line that a crash has cut short was never announced, so it is skipped. */
  notes(): Note[] {
    const lines = textOf(join(this.#subfolder, notesFile))?.split("\n") ?? [];
    return lines.flatMap((line) => (parsed(line) as Note | undefined) ?? []);
  }

  addNotes(notes: readonly Note[]): void {
    const text = notes.map((note) => `\n${JSON.stringify(note)}`).join("");
    mkdirSync(this.#subfolder, { recursive: true, mode: 0o700 });
    appendFileSync(join(this.#subfolder, notesFile), `${text}\n`, { mode: fileMode, flush: true });
    for (const folder of [this.#subfolder, this.#path]) syncFolder(folder);
  }

  /** Both folders are listed at each start, so no crash can hide a file. One whose name is taken stays where it is. */
  putAway(): void {
    const isOurs = (file: string): boolean => movedFile.test(file) && !lstatSync(join(this.#path, file)).isDirectory();
    const taken = new Set(filesIn(this.#subfolder));
    const files = filesIn(this.#path).filter((file) => isOurs(file) && !taken.has(file));
    if (files.length === 0) return;
    mkdirSync(this.#subfolder, { recursive: true, mode: 0o700 });
    syncFolder(this.#path);
    try {
      for (const file of files) move(this.#path, file, this.#subfolder);
    } finally {
      this.names();
    }
  }
}

/** The deletions among the entries of `hearsay.obliterated`. */
export function tombstonesIn(entries: readonly string[]): Tombstone[] {
  return entries.flatMap((entry): Tombstone | [] => {
    const fields = String(entry).startsWith(tombstoneMark) && parsed(entry.slice(tombstoneMark.length));
    if (!Array.isArray(fields) || fields[1] !== "deleted") return [];
    const [, , name, lineage, term, position] = fields;
    return { name, lineage, term, position };
  });
}

function move(from: string, file: string, to: string): void {
  const path = join(from, file);
  if (!lstatSync(path).isSymbolicLink()) return void renameSync(path, join(to, file));
  // A relative link would lead elsewhere from the subfolder.
  symlinkSync(resolve(from, readlinkSync(path)), join(to, file));
  syncFolder(to);
  unlinkSync(path);
}

function openFile(path: string): Source {
  const descriptor = openSync(path, "r");
  return {
    size: fstatSync(descriptor).size,
    read: (offset, length) => readInto(descriptor, Buffer.allocUnsafe(length), offset),
    close: () => closeSync(descriptor),
  };
}

/** Undefined if no release would have given a file this name. */
function nameOfFile(folder: string, file: string): string | undefined {
  const [, stem, suffix] = dataFile.exec(file)!;
  if (cutStem.test(stem!)) {
    const source = openFile(join(folder, file));
    try {
      return new QueueFile(source).identity.name;
    } finally {
      source.close();
    }
  }
  const name = /^[\w.!~'()%-]+$/.test(stem!) ? decoded(stem!) : undefined;
  if (name === undefined) return undefined;
  const hex = (text: string): string => Buffer.from(text).toString("hex").replace(/../g, "%$&");
  if (stem === name.replace(/[^a-z0-9_-]+/g, hex)) return suffix === "keys" ? queueOfStore(name) : name;
  return suffix === "queue" && stem === encodeURIComponent(name).replaceAll("*", "%2A") ? name : undefined;
}

function filesIn(folder: string): string[] {
  return existsSync(folder) ? readdirSync(folder) : [];
}

function textOf(path: string): string | undefined {
  return existsSync(path) ? readFileSync(path, "utf8") : undefined;
}

function decoded(stem: string): string | undefined {
  try {
    return decodeURIComponent(stem);
  } catch {
    return undefined;
  }
}

function parsed(text: string | undefined): unknown {
  try {
    return JSON.parse(text ?? "");
  } catch {
    return undefined;
  }
}
