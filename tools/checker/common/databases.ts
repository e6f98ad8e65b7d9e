/** Compares and damages the files of the replicas in simulated data directories. */
import { createHash } from "node:crypto";
import { DatabaseSync } from "node:sqlite";
import { idOfHistory } from "../../../src/durable/deployment/history.ts";
import type { Host } from "../../../src/durable/deployment/survey.ts";
import { Directory } from "../../../src/durable/engine/directory.ts";
import { databaseName, databasesAmong } from "../../../src/durable/storage/files.ts";
import { prefixBytes } from "../../../src/durable/storage/log-format.ts";
import { databaseOf } from "../../../src/durable/storage/memory-volume.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import type { VirtualDirectory } from "../../../src/sim/data-directory/virtual-directory.ts";
import type { VirtualDisk } from "../../../src/sim/data-directory/virtual-disk.ts";
import { type Violation, violation } from "./checks/violation.ts";
import type { Dice } from "./dice.ts";
import type { History, LineOf } from "./history.ts";
import type { Entry } from "./lines.ts";

/** The folders in which the checker has damaged a file. A replica finds a damaged row only when it reads that row. */
const damaged = new WeakSet<object>();

/** Keeps a disk's database out of the comparisons, until its replica has set the files aside. */
export function noteDamage({ volume }: VirtualDisk): void {
  damaged.add(volume.replicaFiles);
}

/** A copy of a disk has its damage too. */
export function noteCopy(from: VirtualDisk, to: VirtualDisk): void {
  if (damaged.has(from.volume.replicaFiles)) noteDamage(to);
}

function directoryOf(peer: Peer): Directory | undefined {
  const directory: unknown = Directory.of(peer);
  return directory instanceof Directory ? directory : undefined;
}

/** What a peer has announced about its replica. */
export function announcementOf(peer: Peer): Host | undefined {
  return directoryOf(peer)?.announcements.own;
}

/** A hash of all rows. It depends neither on their order, nor on where SQLite has put them. */
function hashOf(database: DatabaseSync): string {
  const hash = createHash("sha1");
  const tables = database.prepare("select name from sqlite_schema where type = 'table' order by name").all();
  for (const { name } of tables) {
    const rows = database.prepare(`select * from "${name}"`, { readBigInts: true, returnArrays: true }).all();
    const hashes = (rows as unknown as unknown[][]).map((row) => {
      const own = createHash("sha1");
      for (const value of row) own.update(value instanceof Uint8Array ? value : String(value)).update("\0");
      return own.digest("hex");
    });
    hash.update(`${name} ${hashes.sort()}`);
  }
  return hash.digest("hex");
}

/** The log and the database of a peer that runs an undamaged voter. It has no database while its replica is stopped. */
function voterAt(peer: Peer): { readonly log: string; readonly database: DatabaseSync | undefined } | undefined {
  const directory = directoryOf(peer);
  const own = directory?.announcements.own;
  if (own?.history === undefined || !own.hasData || !directory!.survey.isVoter(own.id)) return undefined;
  const { files } = (directory!.hooks.dataDirectory as VirtualDirectory).simulatedDisk;
  if (damaged.has(files) && !files.keys().some((name) => name.includes("/damaged"))) return undefined;
  const number = databasesAmong([...files.keys()]).at(-1);
  const database = number === undefined || own.error ? undefined : databaseOf(files.get(databaseName(number))!);
  return { log: idOfHistory(own.history), database };
}

/** The tables whose column `queue` is the ID of a queue. */
const queueTables = ["job_queues", "job_blocks", "job_names", "job_entries", "job_events", "job_bulks"];

/** Whether a voter's database names a queue, or has rows that belong to no queue. */
export function keepsRowsOf(peer: Peer, queue: string): boolean {
  const { database } = voterAt(peer) ?? {};
  const searches = [
    "select 1 from resources where value ->> 'name' = ?",
    ...queueTables.map((table) => `select 1 from ${table} where queue not in (select id from resources)`),
  ];
  return database?.prepare(searches.join(" union all ")).get(queue) !== undefined;
}

/**
 * The database of a peer that runs a voter, as a line of the history. It has no hash while it has changes that are not
 * committed. This sends nothing.
 */
export function copyOf(peer: Peer): Entry | undefined {
  const voter = voterAt(peer);
  if (voter === undefined) return undefined;
  const { log, database } = voter;
  if (database === undefined || database.isTransaction) return { event: "copy", log };
  const { entry_index: index, term } = database.prepare("select entry_index, term from applied_entry").get()!;
  return { event: "copy", log, position: `entry ${index} of term ${term}`, hash: hashOf(database) };
}

/** Databases that have applied one log up to the same entry have the same rows, whenever they were looked at. */
export function* databasesAreIdentical({ lines }: History): Iterable<Violation> {
  const firsts = new Map<string, LineOf<"copy">>();
  for (const line of lines) {
    if (line.event !== "copy" || line.hash === undefined) continue;
    const first = firsts.getOrInsert(`${line.log} ${line.position}`, line);
    if (first.hash !== line.hash)
      yield violation(
        "copies are equal",
        `peers ${first.peer} and ${line.peer} differ at ${line.position}`,
        first,
        line,
      );
  }
}

/** In the last reports of the processes, the voters of each deployment have come equally far. */
export function* copiesAreEqual({ survivors, lines }: History): Iterable<Violation> {
  const copies = survivors.flatMap(({ state }) => {
    const line = state && lines[state.index - 1];
    return line?.event === "copy" ? [line] : [];
  });
  for (const [first, ...others] of Map.groupBy(copies, ({ log }) => log).values()) {
    const other = others.find(({ position, hash }) => !hash || position !== first!.position || hash !== first!.hash);
    if (other) yield violation("copies are equal", `peers ${first!.peer} and ${other.peer} differ`, first!, other);
  }
}

/** Whether a fault may have destroyed or changed the job or the value of a key. */
export type Reach = (key: string) => boolean;

/** The keys within this many bytes of a damaged entry are excused too. */
const nearBytes = 2_048;

/** Flips a bit in the first half of the database, or of a segment of the log. Only bytes in use are hit. */
export function damageReplica(disk: VirtualDisk, dice: Dice): Reach {
  const names = disk.replicaFiles.filter((name) => !name.includes("/"));
  if (names.length === 0) return () => false;
  const name = dice.pick(names);
  const content = disk.readReplicaFile(name);
  let at = dice.between(0, content.length >> 1);
  // Most of a small database is zeros.
  while (at < content.length >> 1 && content[at] === 0) at++;
  const hit = (name.endsWith(".db") ? rowsAround : entriesAround)(content, at)?.toString("latin1");
  content[at]! ^= 1 << dice.between(0, 7);
  disk.writeReplicaFile(name, content);
  noteDamage(disk);
  return (key) => hit?.includes(key) ?? true;
}

/** The page of a byte, if it has only jobs or keys. Any other page may serve all of them. */
function rowsAround(image: Buffer, at: number): Buffer | undefined {
  using database = new DatabaseSync(":memory:");
  database.deserialize(image);
  const page = database
    .prepare(`select pgoffset as start, pgoffset + pgsize as end from dbstat
      where name in ('jobs', 'keys') and pagetype = 'leaf' and ? between pgoffset and pgoffset + pgsize - 1`)
    .get(at);
  return page && image.subarray(page.start as number, page.end as number);
}

/** The entries around a byte of the log, unless the segment's header or the creation of a queue or store is among them. */
function entriesAround(segment: Buffer, at: number): Buffer | undefined {
  const endOf = (start: number): number => start + (segment.readUInt32LE(start + 4) || segment.length);
  let start = endOf(prefixBytes);
  if (at < start) return undefined;
  while (endOf(start) <= at) start = endOf(start);
  const entries = segment.subarray(Math.max(0, start - nearBytes), endOf(start) + nearBytes);
  return start < nearBytes || entries.includes('"configure"') ? undefined : entries;
}
