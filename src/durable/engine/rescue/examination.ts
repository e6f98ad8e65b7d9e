/** Looks for damage in the files of a replica, for `hearsay doctor`. It takes no lock, and changes nothing in their folder. */
import { constants, copyFileSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync, type StatementSync } from "node:sqlite";
import { pathToFileURL } from "node:url";
import type { Label } from "../../deployment/label.ts";
import { notesOf } from "../../deployment/rescue/replacement.ts";
import { Resources, type Settings } from "../../deployment/resources.ts";
import type { Voter } from "../../deployment/survey.ts";
import { DamageError, isDamage } from "../../storage/damage.ts";
import { DiskVolume } from "../../storage/disk-volume.ts";
import { databaseName, databasesAmong } from "../../storage/files.ts";
import { type RecoveredLog, recoverLog } from "../../storage/log-recovery.ts";
import { openSource } from "../../storage/open-files.ts";
import { appliedIndexIn, isSound } from "../../storage/replica-storage.ts";
import type { Sql } from "../../storage/types.ts";
import { services } from "../services.ts";

/** What the files of a replica show. */
export interface Examination {
  /** The first damage that was found, as a sentence that names the file. */
  readonly damage?: string | undefined;
  /** The last voters that the files know of. An address is empty if it is not stored. */
  readonly voters: readonly Voter[];
  /** Whether this replica is one of them. */
  readonly isVoter: boolean;
}

/** A folder that a replica has set aside. */
export interface SetAside {
  readonly path: string;
  readonly reason: string;
  /** Whether its jobs and keys have yet to be imported. */
  readonly awaitsImport: boolean;
}

/** The database can't be examined without a copy, and the copy has failed. */
export class NoCopyError extends Error {
  override readonly name = "NoCopyError";
}

/** The folders that were set aside in a data directory. @throws the errors of the disk */
export function asidesIn(directory: string): SetAside[] {
  const volume = new DiskVolume(directory);
  const pending = new Set(notesOf(volume).flatMap(({ path, winner }) => (winner === undefined ? [] : path)));
  return volume.asides().map(({ path, reason }) => ({ path, reason, awaitsImport: pending.has(path) }));
}

/**
 * Checks the log and every row of the database. No process may use the folder.
 *
 * @throws NoCopyError, the errors of the disk, or an Error if a later release has written the files
 */
export function examineStopped(folder: string): Examination {
  try {
    const log = readLog(folder);
    const databases = databasesAmong(readdirSync(folder));
    if (log === undefined && databases.length > 0)
      throw new DamageError(`${join(folder, databaseName(databases.at(-1)!))} has lost its log`);
    if (log === undefined) return { voters: [], isVoter: false };
    const { database } = log.state;
    const path = join(folder, databaseName(database ?? 1));
    if (database !== null && !databases.includes(database))
      throw new DamageError(`${path} is missing, but its log is there`);
    return votersOf(log, database === null ? {} : checkDatabase(path));
  } catch (error) {
    if (!(error instanceof DamageError)) throw error;
    return { damage: error.message, voters: [], isVoter: false };
  }
}

/**
 * Checks the log of a running replica. Its database is left alone, because a reader would hold up its checkpoints.
 *
 * @throws the errors of the disk
 */
export function examineRunning(folder: string): Examination {
  const read = (): Examination => {
    try {
      const log = readLog(folder);
      return log === undefined ? { voters: [], isVoter: false } : votersOf(log, {});
    } catch (error) {
      if (!(error instanceof DamageError)) throw error;
      return { damage: error.message, voters: [], isVoter: false };
    }
  };
  const first = read();
  if (first.damage === undefined) return first;
  // A write or a compaction during a read looks like damage too, but never twice at the same byte.
  const second = read();
  return second.damage === first.damage ? second : { ...second, damage: undefined };
}

function readLog(folder: string): RecoveredLog | undefined {
  return recoverLog({
    path: folder,
    list: () => readdirSync(folder),
    open(name) {
      const source = openSource(join(folder, name));
      return source && { ...source, syncAgain() {} };
    },
  });
}

function votersOf({ state, entries }: RecoveredLog, records: Settings["voters"]): Examination {
  const label: Label | null = JSON.parse(state.label ?? "null");
  const members = entries.findLast(([, { members }]) => members !== undefined)?.[1].members ?? state.base.members;
  // The log of a replica that has been left out may end before its removal. Only the label of such a replica has voters.
  const voters = label?.voters ?? members.voters.map((id) => ({ id, address: records[id]?.address ?? "" }));
  return { voters, isVoter: voters.some(({ id }) => id === label?.id) };
}

/** @returns what it remembers of the voters. @throws DamageError */
function checkDatabase(path: string): Settings["voters"] {
  using cleanUps = new DisposableStack();
  try {
    const connection = openUnchanged(path, cleanUps);
    const prepare = (text: string): StatementSync => connection.prepare(text);
    const sql: Sql = { prepare, exec: (text) => connection.exec(text) };
    if (!isSound(sql)) throw new DamageError("its pages don't fit together");
    // A database gets its tables with its first commit, and until then the log has everything.
    if (sql.prepare("select 1 from sqlite_schema where name = 'resources'").get() === undefined) return {};
    if (sql.prepare("select 1 from applied_entry").get() !== undefined && appliedIndexIn(sql) === undefined)
      throw new DamageError("its applied index fails its checksum");
    const { byId, settings } = new Resources(sql);
    const fail = (error: DamageError): never => {
      throw error;
    };
    for (const { id, name } of byId.values())
      for (const _change of services.find(({ owns }) => owns(name))!.rescuer!.salvage(sql, id, fail));
    return settings.voters;
  } catch (error) {
    throw isDamage(error) ? new DamageError(`${path} is damaged: ${(error as Error).message}`) : error;
  }
}

/**
 * Even a connection that only reads creates files beside the database, unless it is told that nothing changes. It then
 * ignores the WAL, so a database that a crash has left with one is read in a copy.
 */
function openUnchanged(path: string, cleanUps: DisposableStack): DatabaseSync {
  if (!statSync(`${path}-wal`, { throwIfNoEntry: false })?.size)
    return cleanUps.use(new DatabaseSync(`${pathToFileURL(path)}?immutable=1`, { readOnly: true }));
  let copy: string;
  try {
    const folder = mkdtempSync(join(tmpdir(), "hearsay-"));
    cleanUps.defer(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
    copy = join(folder, "hearsay.db");
    for (const suffix of ["", "-wal"]) copyFileSync(path + suffix, copy + suffix, constants.COPYFILE_FICLONE);
  } catch (cause) {
    throw new NoCopyError(`cannot copy ${path} to ${tmpdir()}`, { cause });
  }
  return cleanUps.use(new DatabaseSync(copy, { readOnly: true }));
}
