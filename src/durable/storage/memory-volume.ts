/**
 * A replica's files in memory. The log has its usual format. A database is a `:memory:` one that belongs to its file,
 * and outlives its holders: the end of a holder is a rollback.
 */
import { DatabaseSync } from "node:sqlite";
import { crc32 } from "node:zlib";
import { asDamage } from "./connection.ts";
import { DamageError, mustHold } from "./damage.ts";
import { type KeptFiles, lacksFiles, planRewrite } from "./deleted-files.ts";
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
  type Source,
  sourceOf,
  type WritableFile,
} from "./files.ts";
import { pageBytes, ReplicaStorage, readerOf, scratchOf } from "./replica-storage.ts";
import type { Aside, Remains, Sql, Storage, Volume } from "./types.ts";

/** The content of a file. A holder that has it open keeps it after it was deleted or replaced. */
export interface MemoryFile {
  /** The first `size` of these bytes count. Those of a database are as of its last checkpoint. */
  bytes: Uint8Array;
  size: number;
  /** How many bytes would survive a power loss. */
  syncedSize: number;
}

/** The files of one replica, by name. The names of those that were set aside begin with their folder. */
export interface MemoryFolder {
  readonly path: string;
  readonly files: Map<string, MemoryFile>;
}

/** The database of each file that has been opened, with the commits since its last checkpoint. */
const databases = new WeakMap<MemoryFile, DatabaseSync>();

/** The latest holder of each folder's files. */
const holders = new WeakMap<MemoryFolder["files"], ReplicaStorage>();

const fileOf = (bytes: Uint8Array): MemoryFile => ({ bytes, size: bytes.length, syncedSize: bytes.length });

function appendTo(file: MemoryFile, bytes: Uint8Array): void {
  if (file.size + bytes.length > file.bytes.length) {
    const larger = new Uint8Array(Math.max(file.size + bytes.length, 2 * file.bytes.length));
    larger.set(file.bytes);
    file.bytes = larger;
  }
  file.bytes.set(bytes, file.size);
  file.size += bytes.length;
}

/** What the names of the files in a folder of `setAside` begin with. */
const prefixOf = (path: string): string => `${path.split("/").slice(-2).join("/")}/`;

const sourceOfFile = ({ bytes, size }: MemoryFile): Source => sourceOf(bytes, size);

/** The database in a file. All that ask share one connection. */
export function databaseOf(file: MemoryFile): DatabaseSync {
  let database = databases.get(file);
  if (database !== undefined) return database;
  database = new DatabaseSync(":memory:");
  if (file.size === 0) database.exec(`pragma page_size = ${pageBytes}; pragma auto_vacuum = incremental`);
  else {
    const image = file.bytes.slice(0, file.size);
    // These two bytes of a database from a disk ask for a WAL, which SQLite can't have in memory.
    image.fill(1, 18, 20);
    database.deserialize(image);
  }
  // Temporary files would need permissions, and a disk.
  database.exec("pragma temp_store = memory");
  databases.set(file, database);
  return database;
}

/** One holder's access to a {@link MemoryFolder}. The simulator adds the behavior of a disk to it. */
export class MemoryFiles implements Files {
  readonly path: string;
  /** The files that this holder has open. */
  readonly kept: MemoryFolder["files"] = new Map();
  protected readonly files: MemoryFolder["files"];
  readonly #isHeld: () => boolean;
  #ids = 0;

  constructor({ path, files }: MemoryFolder, isHeld: () => boolean) {
    this.path = path;
    this.files = files;
    this.#isHeld = isHeld;
  }

  get segmentBytes(): number {
    return 256 * 1_024;
  }

  get isShortOfSpace(): boolean {
    return false;
  }

  isHeld(): boolean {
    return this.#isHeld();
  }

  /** Simulations must be repeatable, so this is not random. */
  newId(): number {
    return crc32(`${this.path} ${this.list()} ${this.#ids++}`) >>> 1 || 1;
  }

  list(): string[] {
    return [...this.files.keys()];
  }

  open(name: string): ReadableFile | undefined {
    const file = this.files.get(name);
    if (file === undefined) return undefined;
    this.kept.set(name, file);
    // The file may be the one that is still growing.
    const read = (offset: number, length: number): Buffer => sourceOf(file.bytes, file.size).read(offset, length);
    return { size: file.size, read, syncAgain: () => this.syncNow(file), close() {} };
  }

  create(name: string, bytes: Uint8Array): WritableFile {
    const file = fileOf(new Uint8Array(bytes));
    this.publish(name, file);
    return {
      append: (more) => this.append(file, more),
      sync: (done) => this.sync(file, done),
      syncNow: () => this.syncNow(file),
      close() {},
    };
  }

  remove(name: string): void {
    const file = this.files.get(name);
    this.files.delete(name);
    this.kept.delete(name);
    if (file === undefined) return;
    databases.get(file)?.close();
    databases.delete(file);
  }

  openDatabase(name: string): DatabaseFile {
    const file = this.files.get(name)!;
    this.kept.set(name, file);
    const connection = databaseOf(file);
    const checkpoint = (): boolean => {
      this.checkpoint(file, () => connection.serialize());
      return true;
    };
    checkpoint();
    return {
      connection,
      checkpoint,
      openImage: () => sourceOf(connection.serialize()),
      close() {
        if (connection.isTransaction) connection.exec("rollback");
      },
    };
  }

  draftDatabase(): DatabaseDraft {
    const file = fileOf(new Uint8Array());
    return {
      append: (bytes) => this.append(file, bytes),
      publish: (name, edit) => {
        const connection = databaseOf(file);
        edit(connection);
        Object.assign(file, fileOf(new Uint8Array()));
        this.checkpoint(file, () => connection.serialize());
        this.publish(name, file);
      },
      discard() {},
    };
  }

  adjustReserve(_databaseBytes: number): boolean {
    return false;
  }

  releaseReserve(): void {}

  freeBytes(): number {
    return Number.POSITIVE_INFINITY;
  }

  close(): void {}

  protected publish(name: string, file: MemoryFile): void {
    mustHold(this);
    this.files.set(name, file);
    this.kept.set(name, file);
  }

  protected append(file: MemoryFile, bytes: Uint8Array): void {
    appendTo(file, bytes);
  }

  protected sync(_file: MemoryFile, done: (error?: Error) => void): void {
    done();
  }

  protected syncNow(_file: MemoryFile): void {}

  /** Memory has no power loss, so the file needs no copy of its database. */
  protected checkpoint(_file: MemoryFile, _image: () => Uint8Array): void {}
}

/** A volume in memory, for a replica without a disk. Opening it again after `close` is like a restart. */
export class MemoryVolume implements Volume {
  readonly #folder: MemoryFolder;
  #holder: object | undefined;
  #kept: MemoryFolder["files"] = new Map();

  constructor(folder: MemoryFolder = { path: "", files: new Map() }) {
    this.#folder = folder;
  }

  async open(): Promise<Storage> {
    const files = this.#take();
    const storage = new ReplicaStorage(files);
    this.#kept = files.kept;
    holders.set(this.#folder.files, storage);
    return storage;
  }

  setAside(reason: string, note?: string): string {
    const { path, files } = this.#folder;
    const folder = freeAsideName(reason, (taken) => files.keys().some((name) => name.startsWith(`${taken}/`)));
    this.#take().close();
    for (const name of this.#names) {
      files.set(`${folder}/${name}`, files.get(name)!);
      files.delete(name);
    }
    if (note !== undefined) files.set(`${folder}/${noteName}`, fileOf(Buffer.from(note)));
    return path === "" ? folder : `${path}/${folder}`;
  }

  asides(): Aside[] {
    const { path, files } = this.#folder;
    const folders = new Set(files.keys().flatMap((name) => (name.includes("/") ? [name.split("/")[1]!] : [])));
    return Array.from(folders, (name) => {
      const note = files.get(`${asideFolder}/${name}/${noteName}`);
      return {
        path: `${path && `${path}/`}${asideFolder}/${name}`,
        reason: reasonOf(name)!,
        note: note && Buffer.from(note.bytes).toString(),
      };
    });
  }

  setNote(path: string, note: string | undefined): void {
    const { files } = this.#folder;
    const prefix = prefixOf(path);
    if (note !== undefined) return void files.set(prefix + noteName, fileOf(Buffer.from(note)));
    files.delete(prefix + noteName);
    // Nobody could read files that have no disk.
    if (this.#folder.path !== "") return;
    const remover = new MemoryFiles(this.#folder, () => true);
    for (const name of this.#filesIn(path).keys()) remover.remove(prefix + name);
  }

  continueAside(path: string): Storage {
    // The folder does not get the new segment of the log, and needs none.
    return new ReplicaStorage(new MemoryFiles({ path, files: this.#filesIn(path) }, () => true));
  }

  readAside(path: string): Remains {
    const files = this.#filesIn(path);
    return {
      list: () => [...files.keys()],
      open(name) {
        let file = files.get(name);
        const database = file && databases.get(file);
        // The commits since the last checkpoint are not in the bytes.
        ignoreFailure(() => {
          if (database !== undefined) file = fileOf(database.serialize());
        });
        return file && sourceOfFile(file);
      },
    };
  }

  openScratch(): Sql & Disposable {
    const connection = new DatabaseSync(":memory:");
    return scratchOf(connection, this.#folder.path, () => connection.close());
  }

  hasLostFiles(): boolean {
    return lacksFiles(this.#keptFiles);
  }

  writeAgain(note: string): void {
    const kept = this.#kept;
    const { names, hasStrangers } = planRewrite(this.#keptFiles);
    if (names.length === 0) return;
    if (hasStrangers) this.setAside("superseded", note);
    else this.#take().close();
    for (const name of names) this.#folder.files.set(name, kept.get(name)!);
  }

  relock(_lockFile: string): void {}

  end(): void {
    this.#kept = new Map();
  }

  openAside(path: string): Sql & Disposable {
    const { files } = this.#folder;
    const prefix = prefixOf(path);
    const names = [...files.keys()].filter((name) => name.startsWith(prefix)).map((name) => name.slice(prefix.length));
    const number = databasesAmong(names).at(-1);
    if (number === undefined) throw new DamageError(`${path} has no database`);
    try {
      return readerOf({ connection: databaseOf(files.get(prefix + databaseName(number))!), close() {} }, path);
    } catch (error) {
      throw asDamage(error, path);
    }
  }

  clear(): void {
    const files = this.#take();
    for (const name of this.#names) files.remove(name);
    files.close();
  }

  /** Ends `isHeld` of the earlier holder. */
  protected takeFiles(): MemoryFiles {
    const holder = {};
    this.#holder = holder;
    return new MemoryFiles(this.#folder, () => this.#holder === holder);
  }

  /** The names of the files that have not been set aside. */
  get #names(): string[] {
    return [...this.#folder.files.keys()].filter((name) => !name.includes("/"));
  }

  get #keptFiles(): KeptFiles {
    const [kept, { files }] = [this.#kept, this.#folder];
    return {
      names: [...kept.keys()],
      present: this.#names,
      isInPlace: (name) => files.get(name) === kept.get(name),
      openKept: (name) => sourceOfFile(kept.get(name)!),
      openPresent: (name) => sourceOfFile(files.get(name)!),
    };
  }

  #filesIn(path: string): MemoryFolder["files"] {
    const prefix = prefixOf(path);
    const inside = this.#folder.files.entries().filter(([name]) => name.startsWith(prefix));
    return new Map(inside.map(([name, file]) => [name.slice(prefix.length), file]));
  }

  #take(): MemoryFiles {
    const files = this.takeFiles();
    this.end();
    // The holder of deleted files shares nothing with us, and keeps its database, as it would on a disk.
    if (this.#folder.files.size > 0) holders.get(this.#folder.files)?.fence();
    return files;
  }
}
