/** The entries that the programs of the system tests store. Entry `n` adds row `n`, and deletes an old row. */
import type { Storage } from "../../../src/durable/storage/types.ts";

const keptRows = 500;

/** Applies the entries that the database lacks. */
export function applyAll({ log, sql, appliedIndex }: Storage, fromIndex = appliedIndex): void {
  sql.exec("create table if not exists rows (number integer primary key, data)");
  for (let index = fromIndex + 1; index <= log.lastIndex; index++) {
    sql.prepare("insert into rows values (?, ?)").run(index, log.read(index - 1, 0)[0]!.data!);
    sql.prepare("delete from rows where number = ?").run(index - keptRows);
  }
}

/** Stores entries, and tells each index that is confirmed. Like a replica, it leaves a transaction open during syncs. */
export async function write(storage: Storage, count: number, onConfirmed: (index: number) => void): Promise<void> {
  const { log } = storage;
  applyAll(storage);
  for (let step = 1; step <= count; step++) {
    const index = log.lastIndex + 1;
    log.append(index - 1, [{ term: 1, data: new Uint8Array(index % 5 === 0 ? 100_000 : 200).fill(index) }]);
    await new Promise<void>((resolve, reject) => storage.sync((error) => (error ? reject(error) : resolve())));
    onConfirmed(index);
    applyAll(storage, index - 1);
    if (step % 3 !== 0 && step < count) continue;
    storage.commit(index);
    log.compact(storage.checkpoint());
  }
}

/** @returns what is wrong with storage that has confirmed an index */
export function faultOf(storage: Storage, confirmed: number): string | undefined {
  const { log, sql } = storage;
  if (log.lastIndex < confirmed) return `the log ends at ${log.lastIndex}, but ${confirmed} was confirmed`;
  applyAll(storage);
  storage.commit(log.lastIndex);
  const { integrity_check: verdict } = sql.prepare("pragma integrity_check").get()!;
  if (verdict !== "ok") return `${verdict}`;
  let number = Math.max(0, log.lastIndex - keptRows);
  for (const row of sql.prepare("select number, data from rows order by number").iterate())
    if (row.number !== ++number || (row.data as Uint8Array).at(-1) !== number % 256) return `row ${number} is wrong`;
  return number === log.lastIndex ? undefined : `the rows end at ${number}`;
}
