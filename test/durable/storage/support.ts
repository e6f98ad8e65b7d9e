/** Volumes, entries and a small table for the tests of storage. */
import type { Base, Entry } from "../../../src/durable/raft/types.ts";
import { volumeOf } from "../../../src/durable/storage/simulated-volume.ts";
import type { Snapshot, Storage, Volume } from "../../../src/durable/storage/types.ts";
import { VirtualDirectory, type VirtualDirectoryUser } from "../../../src/sim/data-directory/virtual-directory.ts";
import { VirtualDisk } from "../../../src/sim/data-directory/virtual-disk.ts";
import { type ListedProcess, VirtualVolume } from "../../../src/sim/data-directory/virtual-volume.ts";
import { closedAtEnd } from "../../support/cleanup.ts";

export const members = { voters: ["a"], learners: [] };

export const baseAt = (index: number, term = 1): Base => ({ index, term, members });

export const entryOf = (text: string, term = 1): Entry => ({ term, data: new TextEncoder().encode(text) });

export const open = async (volume: Volume): Promise<Storage> => closedAtEnd(await volume.open());

export function sync(storage: Storage): Promise<void> {
  return new Promise((resolve, reject) => storage.sync((error) => (error ? reject(error) : resolve())));
}

/** The data of all entries. */
export function textsOf({ log }: Storage): string[] {
  return log.read(log.base.index, Number.POSITIVE_INFINITY).map(({ data }) => new TextDecoder().decode(data));
}

/** Appends an entry for each text, applies it as a row, and commits. */
export function store(storage: Storage, ...texts: string[]): void {
  const { log, sql } = storage;
  log.append(
    log.lastIndex,
    texts.map((text) => entryOf(text)),
  );
  sql.exec("create table if not exists rows (text)");
  for (const text of texts) sql.prepare("insert into rows values (?)").run(text);
  storage.commit(log.lastIndex);
}

export function rowsOf({ sql }: Pick<Storage, "sql">): string[] {
  if (sql.prepare("select 1 from sqlite_schema where name = 'rows'").get() === undefined) return [];
  const rows = sql.prepare("select text from rows order by rowid").all();
  return rows.map(({ text }) => text as string);
}

/** Reads a snapshot in chunks that don't line up with its blocks. */
export function bytesOf(snapshot: Snapshot): Buffer {
  const chunks: Uint8Array[] = [];
  for (let at = 0; at < snapshot.bytes; at += chunks.at(-1)!.length) chunks.push(snapshot.read(at, 50_001));
  return Buffer.concat(chunks);
}

export function install(storage: Storage, bytes: Uint8Array, base: Base): void {
  const draft = storage.draftSnapshot();
  for (let at = 0; at < bytes.length; at += 30_007) draft.append(bytes.subarray(at, at + 30_007));
  draft.install(base);
}

/** A virtual data directory. Each call of `start` is a new process that has taken its lock. */
export function simulatedMachine(path = "data") {
  const disk = new VirtualDisk(new VirtualVolume(path, 1));
  let processes = 0;
  const start = (systemCall = async () => {}) => {
    const name = `process-${++processes}`;
    const user = { systemCall } as unknown as VirtualDirectoryUser;
    const directory = new VirtualDirectory(disk.volume, name, { startedAt: 0 } as ListedProcess, user);
    directory.passLock(directory.readLock(), name);
    return { directory, volume: volumeOf(directory)! };
  };
  return { disk, start };
}
