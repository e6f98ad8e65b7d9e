/** Reads the keys of a store in pages, from any database that has the tables. */
import type { RawValueRecord } from "../../queue/model/key-records.ts";
import { pageMaxBytes } from "../../queue/model/pages.ts";
import { recordBytes } from "../../queue/model/records.ts";
import { DamageError } from "../../storage/damage.ts";
import type { Sql } from "../../storage/types.ts";
import type { Restore } from "./changes.ts";
import { bytesOfKey, checkedKeyRow, type KeyRow, keyOfBytes, Tables } from "./tables.ts";

const noValue = new Uint8Array(0);

/** Some keys, in order. */
export interface Page {
  readonly records: RawValueRecord[];
  /** The key after which the next page begins. Undefined if this is the last page. */
  readonly after: string | undefined;
}

/** A key as it is sent. */
export function recordOf(key: string, { version, expiresAt }: KeyRow, value: Uint8Array): RawValueRecord {
  return { type: "rawValue", key, version, expiresAt, value };
}

/**
 * Takes the rows that fit into a page, and at least one. Those that are left out count too, so that the work for a page
 * is bounded.
 *
 * @param valueIn - returns undefined to leave a row out
 */
export function pageOf(
  rows: Iterable<KeyRow>,
  pageBytes: number,
  valueIn: (row: KeyRow) => Uint8Array | undefined,
): Page {
  const records: RawValueRecord[] = [];
  let last: string | undefined;
  let bytes = 0;
  for (const row of rows) {
    const key = keyOfBytes(row.key);
    bytes += recordBytes(recordOf(key, row, noValue)) + row.valueBytes;
    if (bytes > pageBytes && last !== undefined) return { records, after: last };
    const value = valueIn(row);
    if (value !== undefined) records.push(recordOf(key, row, value));
    last = key;
  }
  return { records, after: undefined };
}

/** Options of {@link pagesOfStore}. */
export interface PagingOptions {
  /** Default: 256 KiB. A larger value has a page to itself. */
  readonly pageBytes?: number | undefined;
  /** If set, a damaged row is left out and passed here. Otherwise it throws. */
  readonly onDamage?: ((error: DamageError) => void) | undefined;
}

/**
 * All keys of a store as changes that bring them into another, for a database that was set aside. There is at least one
 * page, which has the floor. No statement stays open between two pages.
 *
 * @param store - the ID of its resource in that database
 */
export function* pagesOfStore(sql: Sql, store: number, options: PagingOptions = {}): Generator<Restore, void, void> {
  const { pageBytes = pageMaxBytes, onDamage } = options;
  const tables = new Tables(sql);
  function unlessDamaged<Value>(read: () => Value): Value | undefined {
    try {
      return read();
    } catch (error) {
      if (onDamage === undefined || !(error instanceof DamageError)) throw error;
      onDamage(error);
      return undefined;
    }
  }
  const floor = unlessDamaged(() => tables.store(store).highest) ?? 0;
  // A page ends at the first row that does not fit. The next one begins there, so that no damage is reported twice.
  let from: Uint8Array = bytesOfKey("");
  function* rows(): Iterable<KeyRow> {
    for (const found of tables.uncheckedKeysFrom(store, from)) {
      const row = unlessDamaged(() => checkedKeyRow(store, found));
      if (row === undefined) continue;
      from = row.key;
      yield row;
    }
  }
  for (;;) {
    const { records, after } = pageOf(rows(), pageBytes, (row) => unlessDamaged(() => tables.valueIn(store, row)));
    yield { op: "restore", floor, records };
    if (after === undefined) return;
  }
}
