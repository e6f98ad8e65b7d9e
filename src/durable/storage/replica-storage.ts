/**
 * Keeps a log and a database consistent with each other.
 *
 * The log is synced before the database commits its entries, and is compacted only up to what the database has synced.
 * So after any crash, the database ends at an entry of the log, or at its base.
 *
 * The log names its database. To replace the database, we store the new one under a new name, and then begin a segment
 * that names it. A crash leaves one of the two unnamed, and the next holder deletes that one.
 */
import type { DatabaseSync } from "node:sqlite";
import type { Base, RaftStorage } from "../raft/types.ts";
import { asDamage, Connection } from "./connection.ts";
import { BadSnapshotError, checksumOf, DamageError, fencedError, isDamage, isDiskFull, mustHold } from "./damage.ts";
import {
  type DatabaseDraft,
  type DatabaseFile,
  databaseName,
  databasesAmong,
  type Files,
  ignoreFailure,
} from "./files.ts";
import { Log } from "./log.ts";
import { pathOf, recoverLog } from "./log-recovery.ts";
import { encodeSnapshot, SnapshotDecoder } from "./snapshot.ts";
import type { Snapshot, SnapshotDraft, Space, Sql, Storage } from "./types.ts";

/** SQLite's default, which all our databases state. */
export const pageBytes = 4_096;

/** Moving a page takes up to 0.1 ms, so this bounds the pause. The other free pages wait for the next commit. */
const vacuumStepPages = 64;

/** Free pages that stay in the file. A queue would otherwise shrink and grow its file all the time. */
const sparePages = (pages: number): number => Math.max(256, Math.floor(pages / 8));

/**
 * SQLite checks 100 to 200 MiB per second, and can't do so in steps. The start of a larger database must not wait for
 * that, so only `hearsay doctor` checks its structure.
 */
const checkedMaxBytes = 32 * 2 ** 20;

const createApplied = "create table if not exists applied_entry (id integer primary key, entry_index, term, checksum)";
const saveApplied = "insert or replace into applied_entry values (1, ?, ?, ?)";

/** The storage of one holder, on any {@link Files}. */
export class ReplicaStorage implements Storage {
  readonly #files: Files;
  readonly #log: CheckedLog;
  #database: DatabaseFile | undefined;
  #connection!: Connection;
  #appliedIndex = 0;
  /** The version of the schema whose checksum this connection has stored. */
  #summedSchema: number | undefined;
  /** How far the log and the database had grown at the last checkpoint. */
  #atCheckpoint = { logBytes: 0, databaseBytes: 0 };
  /** Whether pages were cut off since the last forced checkpoint, which returns the space of the WAL too. */
  #hasShrunk = false;
  readonly #snapshots = new Set<Snapshot>();
  readonly #drafts = new Set<DatabaseDraft>();
  #isClosed = false;

  /** Takes over `files`, and closes them if it throws. */
  constructor(files: Files) {
    this.#files = files;
    let log: CheckedLog | undefined;
    let opened: DatabaseFile | DatabaseDraft | undefined;
    try {
      const recovered = recoverLog(files);
      const databases = databasesAmong(files.list());
      const number = recovered?.state.database ?? null;
      if (recovered === undefined && databases.length > 0)
        throw new DamageError(`${pathOf(files, databaseName(databases.at(-1)!))} has lost its log`);
      if (number !== null && !databases.includes(number))
        throw new DamageError(`${pathOf(files, databaseName(number))} is missing, but its log is there`);
      // A copy may fail again and again for lack of space, and those attempts must not each begin a segment.
      opened = number === null ? files.draftDatabase() : files.openDatabase(databaseName(number));
      this.#log = log = new CheckedLog(files, recovered);
      this.#connect(opened, number === null ? log.base : undefined);
      if (this.label !== undefined) files.fence?.();
      this.#removeUnneeded();
      files.adjustReserve(this.#databaseBytes);
    } catch (error) {
      // Files that vanish while they are being read are not damaged if a successor has deleted them.
      const isHeld = files.isHeld();
      ignoreFailure(() => this.#database?.close());
      if (log === undefined) ignoreFailure(() => (opened && "publish" in opened ? opened.discard() : opened?.close()));
      log?.close();
      files.close();
      throw isHeld ? asDamage(error, `the database in ${files.path}`) : fencedError(files.path);
    }
  }

  get path(): string {
    return this.#files.path;
  }

  get log(): RaftStorage {
    return this.#log;
  }

  get sql(): Sql {
    return this.#connection;
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  get label(): string | undefined {
    return this.#log.state.label ?? undefined;
  }

  setLabel(label: string, isLazy = false): void {
    if (this.label === undefined) this.#files.fence?.();
    this.#log.change({ label }, isLazy);
  }

  begin(base: Base): void {
    if (this.#log.lastIndex > 0) throw new Error("only new storage can be given a first base");
    this.#log.change({ base, firstBaseIndex: base.index, lastIndex: base.index });
    this.#log.syncNow();
    this.#appliedIndex = this.#log.durableIndex = base.index;
  }

  write(): void {
    this.#log.write();
  }

  sync(done: (error?: Error) => void): void {
    this.#log.sync(done);
  }

  isHeld(): boolean {
    return !this.#isClosed && this.#files.isHeld();
  }

  commit(appliedIndex: number): void {
    const term = this.#log.termAt(appliedIndex);
    if (term === undefined || appliedIndex < this.#appliedIndex) {
      const range = `${this.#appliedIndex} to ${this.#log.lastIndex}`;
      throw new RangeError(`the database can commit an index from ${range}, and not ${appliedIndex}`);
    }
    if (appliedIndex === this.#appliedIndex && !this.#connection.isInTransaction) return;
    if (!this.#log.isSynced(appliedIndex)) this.#log.syncNow();
    this.#connection.prepare(saveApplied).run(appliedIndex, term, checksumOf(appliedIndex, term));
    this.#storeSchemaChecksum();
    this.#vacuum();
    // SQLite gives up a transaction that finds the disk full, so the reserve has to go before that.
    this.#files.adjustReserve(this.#databaseBytes);
    mustHold(this.#files);
    this.#connection.commit();
    this.#appliedIndex = appliedIndex;
  }

  rollback(): void {
    this.#connection.rollback();
  }

  checkpoint(isForced = false): number {
    const log = this.#log;
    const { isShortOfSpace, segmentBytes } = this.#files;
    const [logBytes, databaseBytes] = [log.addedBytes, this.#databaseBytes];
    // New pages take space in the database's file only at the checkpoint, and the reserve must be enough for them.
    const hasGrown =
      logBytes - this.#atCheckpoint.logBytes >= segmentBytes ||
      databaseBytes - this.#atCheckpoint.databaseBytes >= Math.max(2 ** 19, databaseBytes / 8);
    if (!(isForced || hasGrown || isShortOfSpace) || this.#connection.isInTransaction) return log.durableIndex;
    this.#mustHold();
    const isDurable = this.#onDatabase((database) =>
      database.checkpoint(isShortOfSpace || (isForced && this.#hasShrunk)),
    );
    // A successor that has copied the database before our last commit needs the entries of that commit.
    this.#mustHold();
    if (isDurable) {
      log.durableIndex = this.#appliedIndex;
      this.#atCheckpoint = { logBytes, databaseBytes };
      if (isForced) this.#hasShrunk = false;
    }
    return log.durableIndex;
  }

  tidy(): boolean {
    if (this.#connection.isInTransaction) return false;
    this.#mustHold();
    if (this.#vacuum()) {
      this.#connection.commit();
      this.checkpoint();
      return true;
    }
    this.checkpoint(this.#hasShrunk);
    return this.#files.adjustReserve(this.#databaseBytes);
  }

  openSnapshot(): Snapshot {
    if (this.#connection.isInTransaction) throw new Error("a snapshot needs a commit or a rollback first");
    this.#mustHold();
    this.#checkStructure();
    const id = this.#files.newId();
    const encoded = encodeSnapshot(
      this.#onDatabase((database) => database.openImage()),
      this.#appliedIndex,
      id,
    );
    const snapshot: Snapshot = {
      ...encoded,
      read: (offset, maxBytes) => {
        if (!this.#snapshots.has(snapshot)) throw new Error("the snapshot is closed");
        const chunk = encoded.read(offset, maxBytes);
        // A successor doesn't know that checkpoints are paused.
        this.#mustHold();
        return chunk;
      },
      close: () => {
        if (this.#snapshots.delete(snapshot)) ignoreFailure(() => encoded.close());
      },
    };
    this.#snapshots.add(snapshot);
    return snapshot;
  }

  draftSnapshot(): SnapshotDraft {
    this.#mustHold();
    const draft = this.#files.draftDatabase();
    this.#drafts.add(draft);
    const decoder = new SnapshotDecoder((block) => draft.append(block));
    const mustBeOpen = (): void => {
      if (!this.#drafts.has(draft)) throw new Error("the draft has been installed or discarded");
    };
    return {
      append(chunk) {
        mustBeOpen();
        decoder.append(chunk);
      },
      install: (base) => {
        mustBeOpen();
        decoder.end();
        this.#drafts.delete(draft);
        this.#switchTo(draft, base);
        this.#removeUnneeded();
      },
      discard: () => {
        if (this.#drafts.delete(draft)) draft.discard();
      },
    };
  }

  space(): Space {
    const databaseBytes = this.#databaseBytes;
    if (this.#files.isShortOfSpace) this.#files.adjustReserve(databaseBytes);
    return { freeBytes: this.#files.freeBytes(), databaseBytes };
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const draft of this.#drafts) draft.discard();
    this.#drafts.clear();
    this.#disconnect(new Error("the storage is closed"));
    this.#log.close();
    this.#files.close();
  }

  /** Makes all later calls of the database throw, and rolls it back. A volume in memory fences a holder with this. */
  fence(): void {
    this.#disconnect(fencedError(this.path));
  }

  get #databasePath(): string {
    return pathOf(this.#files, databaseName(this.#log.state.database!));
  }

  get #databaseBytes(): number {
    return this.#pragma("page_count") * pageBytes;
  }

  #pragma(name: string): number {
    return this.#connection.prepare(`pragma ${name}`).get()![name] as number;
  }

  #mustHold(): void {
    if (this.#isClosed) throw new Error("the storage is closed");
    mustHold(this.#files);
  }

  #onDatabase<Result>(step: (database: DatabaseFile) => Result): Result {
    try {
      return step(this.#database!);
    } catch (error) {
      throw asDamage(error, this.#databasePath);
    }
  }

  /** Uses a database, and checks that it belongs to the log. A draft first takes the place of the one that the log names. */
  #connect(opened: DatabaseFile | DatabaseDraft, base?: Base): void {
    const files = this.#files;
    if ("publish" in opened) return void this.#switchTo(opened, base);
    const path = this.#databasePath;
    this.#database = opened;
    this.#connection = new Connection(opened.connection, {
      path,
      mustHold: () => mustHold(files),
      onError(error) {
        mustHold(files);
        if (isDiskFull(error)) files.releaseReserve();
      },
    });

    const { id, firstBaseIndex } = this.#log.state;
    if (this.#pragma("user_version") !== id) throw new DamageError(`${path} does not belong to the log beside it`);
    // The checksum is 0 until the first commit.
    if (![0, this.#schemaChecksum].includes(this.#pragma("application_id")))
      throw new DamageError(`${path} is damaged: its schema fails its checksum`);
    this.#checkStructure();
    this.#summedSchema = undefined;
    this.#atCheckpoint = { logBytes: this.#log.addedBytes, databaseBytes: this.#databaseBytes };
    const { index, term } = this.#readApplied();
    this.#appliedIndex = this.#log.durableIndex = Math.max(index, firstBaseIndex);
    const expectedTerm = this.#log.termAt(this.#appliedIndex);
    if (expectedTerm === undefined || (index > firstBaseIndex && term !== expectedTerm)) {
      const range = `${this.#log.base.index} to ${this.#log.lastIndex}`;
      throw new DamageError(`${path} ends at entry ${index} of term ${term}, which is not in its log of ${range}`);
    }
  }

  #checkStructure(): void {
    if (this.#databaseBytes > checkedMaxBytes) return;
    // The cache may still have an intact copy of a page that is damaged on the disk.
    this.#connection.exec("pragma shrink_memory");
    if (!isSound(this.#connection))
      throw new DamageError(`${this.#databasePath} is damaged: its pages don't fit together`);
  }

  /** SQLite keeps its schema as text, so a flipped bit can rename a column, or change which rows an index has. */
  get #schemaChecksum(): number {
    const rows = this.#connection.prepare("select sql from sqlite_schema order by name").all();
    return checksumOf(...rows.map(({ sql }) => sql as string | null)) | 0;
  }

  #storeSchemaChecksum(): void {
    const version = this.#pragma("schema_version");
    if (version !== this.#summedSchema) this.#connection.exec(`pragma application_id = ${this.#schemaChecksum}`);
    this.#summedSchema = version;
  }

  #readApplied(): { readonly index: number; readonly term: number } {
    let row: Record<string, unknown> | undefined;
    try {
      row = this.#connection.prepare("select entry_index, term, checksum from applied_entry").get();
    } catch (error) {
      // A flipped bit in the schema can rename the table or a column.
      if (!/^no such /.test((error as Error).message)) throw error;
    }
    const [index, term] = [row?.entry_index as number, row?.term as number];
    if (row?.checksum !== checksumOf(index, term))
      throw new DamageError(`${this.#databasePath} is damaged: its applied index fails its checksum`);
    return { index, term };
  }

  #disconnect(error: Error): void {
    for (const snapshot of this.#snapshots) snapshot.close();
    if (this.#database === undefined) return;
    this.#connection.fail(error);
    ignoreFailure(() => this.#database!.close());
    this.#database = undefined;
  }

  /** Replaces the database. With a base, the draft is made ours and counts as applied up to there, and the log is emptied. */
  #switchTo(draft: DatabaseDraft, base?: Base): void {
    const number = this.#log.segment;
    try {
      draft.publish(databaseName(number), (connection) => {
        if (base === undefined) return;
        connection.exec(`begin; pragma user_version = ${this.#log.state.id}; ${createApplied}`);
        connection.prepare(saveApplied).run(base.index, base.term, checksumOf(base.index, base.term));
        connection.exec("commit");
      });
    } catch (cause) {
      draft.discard();
      if (base === undefined || !isDamage(cause)) throw cause;
      throw new BadSnapshotError(`the snapshot's database is damaged: ${(cause as Error).message}`, { cause });
    }
    this.#disconnect(new Error("the database has been replaced"));
    this.#log.switchDatabase(number, base);
    this.#connect(this.#files.openDatabase(databaseName(number)));
  }

  #removeUnneeded(): void {
    const unneeded = databasesAmong(this.#files.list()).filter((number) => number !== this.#log.state.database);
    mustHold(this.#files);
    for (const number of unneeded) this.#files.remove(databaseName(number));
    this.#log.removeUnneededSegments();
  }

  /** Cuts some free pages off the end of the database. @returns false if there are too few */
  #vacuum(): boolean {
    const spare = this.#files.isShortOfSpace ? 0 : sparePages(this.#pragma("page_count"));
    const pages = Math.min(vacuumStepPages, this.#pragma("freelist_count") - spare);
    if (pages <= 0) return false;
    this.#connection.begin();
    this.#connection.exec(`pragma incremental_vacuum(${pages})`);
    this.#hasShrunk = true;
    return true;
  }
}

/** A log that refuses to drop entries that the database would need after a power failure. */
class CheckedLog extends Log {
  /** The last entry that the database has synced. */
  durableIndex = 0;

  override compact(index: number): void {
    if (index > this.durableIndex)
      throw new RangeError(
        `the log can be compacted up to the checkpoint at ${this.durableIndex}, and not to ${index}`,
      );
    super.compact(index);
  }
}

/** A database that nobody else knows. Its one transaction is never committed. */
export function scratchOf(connection: DatabaseSync, path: string, close: () => void): Sql & Disposable {
  // Its tables then begin on the same pages as those of a replica's database.
  connection.exec(`pragma page_size = ${pageBytes}; pragma auto_vacuum = incremental; pragma journal_mode = off;
    pragma synchronous = off; pragma temp_store = memory; ${createApplied}`);
  return Object.assign(new Connection(connection, { path, mustHold() {}, onError() {} }), { [Symbol.dispose]: close });
}

/**
 * A row's checksum is checked only when a search finds the row. Damage to the header of a page, or to an index, hides
 * rows instead. So this compares all pages and indexes with each other.
 */
export function isSound(sql: Sql): boolean {
  return sql.prepare("pragma integrity_check(1)").get()!.integrity_check === "ok";
}

/** The index up to which a database says that it is applied. Undefined if that is damaged. */
export function appliedIndexIn(sql: Sql): number | undefined {
  const row = sql.prepare("select entry_index, term, checksum from applied_entry").get();
  const index = row?.entry_index as number;
  return row?.checksum === checksumOf(index, row?.term as number) ? index : undefined;
}

/** Reads a database that was set aside, and closes it at the end. */
export function readerOf(database: Pick<DatabaseFile, "connection" | "close">, path: string): Sql & Disposable {
  const connection = new Connection(database.connection, {
    path,
    mustHold() {
      throw new Error(`${path} was set aside, and can only be read`);
    },
    onError() {},
  });
  return Object.assign(connection, { [Symbol.dispose]: () => database.close() });
}
