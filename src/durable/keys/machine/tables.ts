/**
 * The tables of all stores, which are a stored format. Each row has a checksum, and this is the only code that reads or
 * writes them. A value has a checksum of its own in the row of its key, so that a write need not load the old value.
 */
import type { StatementSync } from "node:sqlite";
import { crc32 } from "node:zlib";
import { asBuffer } from "../../queue/protocol/codec.ts";
import { checksumOf, DamageError } from "../../storage/damage.ts";
import type { Sql } from "../../storage/types.ts";

/**
 * SQLite loads a whole row to compare its key if the row does not fit into a quarter of a page. So a value that would
 * make its row longer than this is in `key_values`, where no search passes it.
 */
const rowMaxBytes = 900;

/** Creates the tables that are missing. */
export function createTables(sql: Sql): void {
  sql.exec(`
    create table if not exists key_stores (
      store integer primary key, highest integer not null, keys integer not null, locks integer not null,
      bytes integer not null, is_erased integer not null, checksum integer not null
    ) strict;
    create table if not exists keys (
      store integer not null, key blob not null, version integer not null, expires_at integer not null,
      value_bytes integer not null, value_id integer not null, value_checksum integer not null,
      checksum integer not null, value blob, primary key (store, key)
    ) strict, without rowid;
    create index if not exists keys_by_expiry on keys (store, expires_at) where expires_at > 0;
    create table if not exists key_values (id integer primary key, value blob not null) strict;
    create table if not exists locks (
      store integer not null, name blob not null, token integer not null, claim text not null, holder text not null,
      directory text not null, ttl_ms integer not null, left_ms integer not null, checksum integer not null,
      primary key (store, name)
    ) strict, without rowid;
  `);
}

/**
 * The bytes under which a key is stored. They sort as JavaScript sorts strings. UTF-8 would too, except that it puts
 * U+E000 to U+FFFF before the characters beyond them. So their first bytes, 0xEE and 0xEF, become 0xFE and 0xFF.
 */
export function bytesOfKey(key: string): Buffer {
  const bytes = Buffer.from(key);
  if (bytes.length > key.length) for (let i = 0; i < bytes.length; i++) if (bytes[i]! >> 1 === 0x77) bytes[i]! += 0x10;
  return bytes;
}

/** The lowest bytes that sort after a key. */
export function bytesAfter(key: string): Buffer {
  return bytesOfKey(`${key}\0`);
}

/** The reverse of {@link bytesOfKey}. */
export function keyOfBytes(bytes: Uint8Array): string {
  const isMoved = (byte: number): boolean => byte >= 0xfe;
  return asBuffer(bytes.some(isMoved) ? bytes.map((byte) => (isMoved(byte) ? byte - 0x10 : byte)) : bytes).toString();
}

/** What is stored about a store as a whole. */
export interface StoreRow {
  /** The highest version or fencing token so far. Each change of a key raises it, also a deletion. */
  highest: number;
  /** Includes the keys that have expired, until they are deleted. */
  keys: number;
  locks: number;
  /** What the keys take of `maxBytes`. */
  bytes: number;
  /** Whether the store has been deleted, and has not been written since. */
  isErased: boolean;
}

/** A stored key. */
export interface KeyRow {
  /** See {@link bytesOfKey}. */
  readonly key: Uint8Array;
  readonly version: number;
  /** By the deployment's clock. 0 if the key never expires. */
  readonly expiresAt: number;
  readonly valueBytes: number;
  /** The row of `key_values`, or 0 if the value is in this one. */
  readonly valueId: number;
  readonly valueChecksum: number;
  /** Unchecked, so use `Tables.valueIn`. Null if it is in `key_values`, and undefined if it was not loaded. */
  readonly value?: Uint8Array | null;
}

/** Whether a key's time is over. */
export function hasExpired({ expiresAt }: Pick<KeyRow, "expiresAt">, now: number): boolean {
  return expiresAt !== 0 && expiresAt <= now;
}

/** A held lock. */
export interface LockRow {
  readonly name: string;
  readonly token: number;
  /** Identifies one call of `lock`. */
  readonly claim: string;
  /** The name under which the holder's process sends commands. */
  readonly holder: string;
  /** The ID of the holder's data directory. Empty if it has none, or if that is unknown. */
  readonly directory: string;
  readonly ttlMs: number;
  /** The lease that a new leader gives the holder: `ttlMs`, or what was left at the last checkpoint. */
  readonly leftMs: number;
}

type Checked<Row> = Row & { readonly checksum: number };
type StoredLock = Checked<Omit<LockRow, "name"> & { readonly name: Uint8Array }>;

const storeColumns = "highest, keys, locks, bytes, is_erased as isErased, checksum";
const headColumns = `version, expires_at as expiresAt, value_bytes as valueBytes, value_id as valueId,
  value_checksum as valueChecksum, checksum`;
/** The columns of a {@link KeyRow} with its value. */
export const keyColumns = `key, ${headColumns}, value`;
const lockColumns = "name, token, claim, holder, directory, ttl_ms as ttlMs, left_ms as leftMs, checksum";

const numbers = new DataView(new ArrayBuffer(48));

/** The checksum of a row of `keys`. Each call needs one or two, and `checksumOf` would take three times as long. */
export function checksumOfKey(store: number, row: KeyRow): number {
  numbers.setFloat64(0, store);
  numbers.setFloat64(8, row.version);
  numbers.setFloat64(16, row.expiresAt);
  numbers.setFloat64(24, row.valueBytes);
  numbers.setFloat64(32, row.valueId);
  numbers.setFloat64(40, row.valueChecksum);
  return crc32(row.key, crc32(numbers));
}

const checksumOfStore = (store: number, { highest, keys, locks, bytes, isErased }: StoreRow): number =>
  checksumOf(store, highest, keys, locks, bytes, Number(isErased));
const checksumOfLock = (store: number, { name, token, claim, holder, directory, ttlMs, leftMs }: LockRow): number =>
  checksumOf(store, name, token, claim, holder, directory, ttlMs, leftMs);

/** The error for a row that fails its checksum. */
export const damageIn = (table: string): DamageError => new DamageError(`a row of the table ${table} is damaged`);

/** @throws DamageError */
export function checkedKeyRow(store: number, row: unknown): KeyRow {
  const found = row as Checked<KeyRow>;
  if (!(found.key instanceof Uint8Array) || found.checksum !== checksumOfKey(store, found)) throw damageIn("keys");
  return found;
}

function checkedStoreRow(store: number, row: unknown): StoreRow {
  const found = row as Checked<StoreRow>;
  if (found.checksum !== checksumOfStore(store, found)) throw damageIn("key_stores");
  const { highest, keys, locks, bytes, isErased } = found;
  return { highest, keys, locks, bytes, isErased: Boolean(isErased) };
}

function checkedLockRow(store: number, row: unknown): LockRow {
  const { name, token, claim, holder, directory, ttlMs, leftMs, checksum } = row as StoredLock;
  if (!(name instanceof Uint8Array)) throw damageIn("locks");
  const lock = { name: keyOfBytes(name), token, claim, holder, directory, ttlMs, leftMs };
  if (checksum !== checksumOfLock(store, lock)) throw damageIn("locks");
  return lock;
}

/**
 * A row whose key is damaged is not found, and misleads the search for other rows. Either way, the search ends next to
 * it. So a row counts as absent only if the rows on both sides of its place pass their checksums.
 */
export function confirmAbsence(
  check: (store: number, row: unknown) => unknown,
  neighbors: readonly StatementSync[],
  ...place: readonly (number | Uint8Array)[]
): undefined {
  for (const statement of neighbors) {
    const row = statement.get(...place);
    if (row !== undefined) check(row.store as number, row);
  }
}

/** Whether a value is kept in the row of its key. */
export function isInline(keyBytes: number, valueBytes: number): boolean {
  return keyBytes + valueBytes <= rowMaxBytes;
}

const statements = {
  store: `select ${storeColumns} from key_stores where store = ?`,
  storeBefore: `select store, ${storeColumns} from key_stores where store < ? order by store desc limit 1`,
  storeAfter: `select store, ${storeColumns} from key_stores where store > ? order by store limit 1`,
  anyStore: "select min(store) from key_stores",
  putStore: "replace into key_stores values (?, ?, ?, ?, ?, ?, ?)",
  deleteStore: "delete from key_stores where store = ?",
  key: `select ${headColumns} from keys where store = ? and key = ?`,
  keyWithValue: `select ${headColumns}, value from keys where store = ? and key = ?`,
  keyBefore: `select store, key, ${headColumns} from keys
    where (store, key) < (?, ?) order by store desc, key desc limit 1`,
  keyAfter: `select store, key, ${headColumns} from keys where (store, key) > (?, ?) order by store, key limit 1`,
  inlineValue: "select value from keys where store = ? and key = ?",
  keysFrom: `select ${keyColumns} from keys where store = ? and key >= ? order by key`,
  expired: `select key, ${headColumns} from keys indexed by keys_by_expiry
    where store = ? and expires_at > 0 and expires_at <= ? order by expires_at, key limit +?`,
  nextExpiry: "select min(expires_at) as at from keys indexed by keys_by_expiry where store = ? and expires_at > 0",
  insertKey: `insert into keys (version, expires_at, value_bytes, value_id, value_checksum, checksum, value, store, key)
    values (?, ?, ?, ?, ?, ?, ?, ?, ?)`,
  updateKey: `update keys set version = ?, expires_at = ?, value_bytes = ?, value_id = ?, value_checksum = ?,
    checksum = ?, value = ? where store = ? and key = ?`,
  updateExpiry: "update keys set version = ?, expires_at = ?, checksum = ? where store = ? and key = ?",
  deleteKey: "delete from keys where store = ? and key = ?",
  value: "select value from key_values where id = ?",
  lastValueId: "select max(id) as id from key_values",
  insertValue: "insert into key_values (value, id) values (?, ?)",
  updateValue: "update key_values set value = ? where id = ?",
  deleteValue: "delete from key_values where id = ?",
  lock: `select ${lockColumns} from locks where store = ? and name = ?`,
  lockBefore: `select store, ${lockColumns} from locks
    where (store, name) < (?, ?) order by store desc, name desc limit 1`,
  lockAfter: `select store, ${lockColumns} from locks where (store, name) > (?, ?) order by store, name limit 1`,
  locks: `select ${lockColumns} from locks where store = ? order by name`,
  locksFrom: `select ${lockColumns} from locks where store = ? and name >= ? order by name`,
  putLock: "replace into locks values (?, ?, ?, ?, ?, ?, ?, ?, ?)",
  deleteLock: "delete from locks where store = ? and name = ?",
} as const;

/** Reads and writes rows. Each read throws a `DamageError` rather than return a row that has changed on disk. */
export class Tables {
  readonly #run: Readonly<Record<keyof typeof statements, StatementSync>>;

  /** It writes nothing, so it also suits a database that is only read. */
  constructor(sql: Sql) {
    this.#run = Object.fromEntries(
      Object.entries(statements).map(([name, text]) => [name, sql.prepare(text)]),
    ) as never;
  }

  /** Outside a transaction, SQLite locks the file for each statement. This keeps one open, so that many share a lock. */
  together<Value>(read: () => Value): Value {
    const rows = this.#run.anyStore.iterate();
    try {
      rows.next();
      return read();
    } finally {
      rows.return?.();
    }
  }

  /** A store that has never been written has no row, and is empty. */
  store(store: number): StoreRow {
    const run = this.#run;
    const row = run.store.get(store);
    if (row !== undefined) return checkedStoreRow(store, row);
    confirmAbsence(checkedStoreRow, [run.storeBefore, run.storeAfter], store);
    return { highest: 0, keys: 0, locks: 0, bytes: 0, isErased: false };
  }

  putStore(store: number, row: StoreRow): void {
    const { highest, keys, locks, bytes, isErased } = row;
    this.#run.putStore.run(store, highest, keys, locks, bytes, Number(isErased), checksumOfStore(store, row));
  }

  deleteStore(store: number): void {
    this.#run.deleteStore.run(store);
  }

  /** @param needsValue - saves {@link valueIn} a second search. Loading a value costs half as much as finding its key */
  key(store: number, key: Uint8Array, needsValue = false): KeyRow | undefined {
    const run = this.#run;
    const row = (needsValue ? run.keyWithValue : run.key).get(store, key);
    if (row === undefined) return confirmAbsence(checkedKeyRow, [run.keyBefore, run.keyAfter], store, key);
    row.key = key as Uint8Array<ArrayBuffer>;
    return checkedKeyRow(store, row);
  }

  /**
   * The keys from this one on, in order. The table must not change during the iteration.
   *
   * @returns rows for {@link checkedKeyRow}, so that the caller decides whether damage ends the iteration
   */
  uncheckedKeysFrom(store: number, key: Uint8Array): Iterable<unknown> {
    // No key begins with the byte 0, and some drivers bind an empty blob as null.
    return this.#run.keysFrom.iterate(store, key.length === 0 ? Uint8Array.of(0) : key);
  }

  /** The keys with a prefix that sort after `after`, in order. The table must not change during the iteration. */
  *keysUnder(store: number, prefix: string, after = ""): Generator<KeyRow, void, void> {
    const start = bytesOfKey(prefix);
    for (const found of this.uncheckedKeysFrom(store, after < prefix ? start : bytesAfter(after))) {
      const row = checkedKeyRow(store, found);
      if (Buffer.compare(row.key.subarray(0, start.length), start) !== 0) return;
      yield row;
    }
  }

  /** The keys that have expired by this time, earliest first. */
  expired(store: number, now: number, limit: number): KeyRow[] {
    return this.#run.expired.all(store, now, limit).map((row) => checkedKeyRow(store, row));
  }

  /** Infinity if no key of the store has a TTL. */
  nextExpiry(store: number): number {
    return (this.#run.nextExpiry.get(store)!.at as number | null) ?? Number.POSITIVE_INFINITY;
  }

  valueIn(store: number, row: KeyRow): Uint8Array {
    const run = this.#run;
    const value =
      row.value ?? (row.valueId === 0 ? run.inlineValue.get(store, row.key) : run.value.get(row.valueId))?.value;
    if (value instanceof Uint8Array && crc32(value) === row.valueChecksum) return value;
    throw damageIn(row.valueId === 0 ? "keys" : "key_values");
  }

  /** @param old - the row that the key has now */
  putKey(
    store: number,
    { key, version, expiresAt }: Pick<KeyRow, "key" | "version" | "expiresAt">,
    value: Uint8Array,
    old: KeyRow | undefined,
  ): KeyRow {
    const run = this.#run;
    const oldId = old?.valueId ?? 0;
    let valueId = 0;
    if (!isInline(key.length, value.length)) {
      valueId = oldId || ((run.lastValueId.get()!.id as number | null) ?? 0) + 1;
      (oldId === 0 ? run.insertValue : run.updateValue).run(value, valueId);
    } else if (oldId !== 0) run.deleteValue.run(oldId);
    const row = { key, version, expiresAt, valueBytes: value.length, valueId, valueChecksum: crc32(value) };
    const inline = valueId === 0 ? value : null;
    const statement = old === undefined ? run.insertKey : run.updateKey;
    statement.run(
      version,
      expiresAt,
      value.length,
      valueId,
      row.valueChecksum,
      checksumOfKey(store, row),
      inline,
      store,
      key,
    );
    return row;
  }

  /** Stores the version and the expiry of a key that exists, and leaves its value alone. */
  putExpiry(store: number, row: KeyRow): void {
    this.#run.updateExpiry.run(row.version, row.expiresAt, checksumOfKey(store, row), store, row.key);
  }

  deleteKey(store: number, { key, valueId }: KeyRow): void {
    if (valueId !== 0) this.#run.deleteValue.run(valueId);
    this.#run.deleteKey.run(store, key);
  }

  lock(store: number, name: string): LockRow | undefined {
    const [run, bytes] = [this.#run, bytesOfKey(name)];
    const row = run.lock.get(store, bytes);
    if (row === undefined) return confirmAbsence(checkedLockRow, [run.lockBefore, run.lockAfter], store, bytes);
    return checkedLockRow(store, row);
  }

  locks(store: number): LockRow[] {
    return this.#run.locks.all(store).map((row) => checkedLockRow(store, row));
  }

  /** The locks whose names sort after this one, in order. The table must not change during the iteration. */
  *locksAfter(store: number, name = ""): Generator<LockRow, void, void> {
    for (const row of this.#run.locksFrom.iterate(store, bytesAfter(name))) yield checkedLockRow(store, row);
  }

  putLock(store: number, lock: LockRow): void {
    const { name, token, claim, holder, directory, ttlMs, leftMs } = lock;
    this.#run.putLock.run(
      store,
      bytesOfKey(name),
      token,
      claim,
      holder,
      directory,
      ttlMs,
      leftMs,
      checksumOfLock(store, lock),
    );
  }

  deleteLock(store: number, name: string): void {
    this.#run.deleteLock.run(store, bytesOfKey(name));
  }
}
