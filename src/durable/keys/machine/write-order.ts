/**
 * The order in which the keys of a store were last written, from which eviction takes the oldest. Its tables are a stored
 * format.
 *
 * An index on all keys would slow down the writes of every store, and building it would read a whole database at once.
 * So only a store that has had a write with `evict` is listed here. The keys that it had by then are added in steps.
 */
import type { StatementSync } from "node:sqlite";
import { checksumOf } from "../../storage/damage.ts";
import type { Sql } from "../../storage/types.ts";
import { confirmAbsence, damageIn, type KeyRow } from "./tables.ts";

/** What is stored about a store that has had a write with `evict`. */
export interface EvictionRow {
  /** The keys from this one on may be missing from the order. Null once it has all. */
  unlistedFrom: Uint8Array | null;
  /** The number of keys that it has evicted. */
  evicted: number;
  /** Whether a write without `evict` has found the store full since the last write with it. */
  isRefusing: boolean;
}

/** A key's place in the order. */
export type Place = Pick<KeyRow, "key" | "version">;

const columns = "store, unlisted_from as unlistedFrom, evicted, is_refusing as isRefusing, checksum";

const statements = {
  store: `select ${columns} from key_evictions where store = ?`,
  storeBefore: `select ${columns} from key_evictions where store < ? order by store desc limit 1`,
  storeAfter: `select ${columns} from key_evictions where store > ? order by store limit 1`,
  putStore: "replace into key_evictions values (?, ?, ?, ?, ?)",
  deleteStore: "delete from key_evictions where store = ?",
  oldest: "select version, key, checksum from key_order where store = ? and version >= ? order by version, key",
  add: "insert or ignore into key_order values (?, ?, ?, ?)",
  remove: "delete from key_order where store = ? and version = ? and key = ?",
} as const;

const checksumOfStore = (store: number, { unlistedFrom, evicted, isRefusing }: EvictionRow): number =>
  checksumOf(store, unlistedFrom, evicted, Number(isRefusing));

function checkedRow(store: number, row: unknown): EvictionRow {
  const found = row as EvictionRow & { readonly checksum: number };
  if (found.checksum !== checksumOfStore(store, found)) throw damageIn("key_evictions");
  return { unlistedFrom: found.unlistedFrom, evicted: found.evicted, isRefusing: Boolean(found.isRefusing) };
}

/** Reads and writes the order of all stores. */
export class WriteOrder {
  readonly #run: Readonly<Record<keyof typeof statements, StatementSync>>;
  /** The rows that have been looked up, so that a store without one costs no search for each change. */
  readonly #stores = new Map<number, EvictionRow | undefined>();

  /** Creates the tables if they are missing. */
  constructor(sql: Sql) {
    sql.exec(`
      create table if not exists key_evictions (
        store integer primary key, unlisted_from blob, evicted integer not null, is_refusing integer not null,
        checksum integer not null
      ) strict;
      create table if not exists key_order (
        store integer not null, version integer not null, key blob not null, checksum integer not null,
        primary key (store, version, key)
      ) strict, without rowid;
    `);
    this.#run = Object.fromEntries(
      Object.entries(statements).map(([name, text]) => [name, sql.prepare(text)]),
    ) as never;
  }

  /** Undefined if the store keeps no order. The caller may change the row, and {@link save} then stores it. */
  of(store: number): EvictionRow | undefined {
    return this.#stores.getOrInsertComputed(store, () => {
      const run = this.#run;
      const row = run.store.get(store);
      return row ? checkedRow(store, row) : confirmAbsence(checkedRow, [run.storeBefore, run.storeAfter], store);
    });
  }

  /** Makes a store keep an order, which has none of its keys yet. */
  begin(store: number): EvictionRow {
    // No key begins with the byte 0.
    const row = { unlistedFrom: Uint8Array.of(0), evicted: 0, isRefusing: false };
    this.#stores.set(store, row);
    return row;
  }

  /** @returns false if the key was there already */
  add(store: number, { key, version }: Place): boolean {
    return this.#run.add.run(store, version, key, checksumOf(store, version, key)).changes > 0;
  }

  /** @returns false if the key was not there yet */
  remove(store: number, { key, version }: Place): boolean {
    return this.#run.remove.run(store, version, key).changes > 0;
  }

  /** The first key from a version on that is not among `spared`, which has each key in base64. */
  oldest(store: number, from: number, spared: ReadonlySet<string>): Place | undefined {
    for (const row of this.#run.oldest.iterate(store, from)) {
      const { key, version, checksum } = row as unknown as Place & { readonly checksum: number };
      if (checksum !== checksumOf(store, version, key)) throw damageIn("key_order");
      if (!spared.has(key.toBase64())) return { key, version };
    }
    return undefined;
  }

  save(store: number): void {
    const row = this.#stores.get(store);
    if (row === undefined) return;
    this.#run.putStore.run(store, row.unlistedFrom, row.evicted, Number(row.isRefusing), checksumOfStore(store, row));
  }

  /** The store must be empty. */
  drop(store: number): void {
    this.#stores.delete(store);
    this.#run.deleteStore.run(store);
  }

  reload(): void {
    this.#stores.clear();
  }
}
