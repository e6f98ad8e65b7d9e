/**
 * Lets an export read a store as it was at one moment, while writes go on.
 *
 * A view is the store at one version, its floor. A key with a higher version is not part of it. Before a later change
 * replaces or deletes a key that is, its row is copied to a temporary table. That table belongs to this connection
 * alone, so it is no part of the replicated state, and takes no heap. A rollback undoes the copy together with the
 * change, and the replay makes both again. A key that the export has passed is not copied.
 */
import type { StatementSync } from "node:sqlite";
import type { Sql } from "../../storage/types.ts";
import { type Page, pageOf } from "./pages.ts";
import {
  bytesAfter,
  checkedKeyRow,
  checksumOfKey,
  hasExpired,
  type KeyRow,
  keyColumns,
  type Tables,
} from "./tables.ts";

/** Temporary tables are in memory, so a view ends when writes have made it keep this much. Its export then fails. */
export const preservedMaxBytes = 268_435_456;
/** What a preserved row takes besides its key and value. */
const rowOverheadBytes = 64;

/** A store at one moment. */
export interface View {
  readonly id: number;
  readonly store: number;
  /** The store's highest version at that moment. */
  readonly floor: number;
  readonly now: number;
}

interface Progress {
  /** Where the furthest page has begun. Only that page can be asked for again. */
  from: Uint8Array;
  preservedBytes: number;
}

/** The open views of all stores. */
export class Views {
  readonly #sql: Sql;
  readonly #tables: Tables;
  /** Oldest first. */
  readonly #open = new Map<View, Progress>();
  readonly #preserve: StatementSync;
  readonly #rowsFrom: StatementSync;
  #lastId = 0;
  #hasLeftovers = false;

  constructor(sql: Sql, tables: Tables) {
    sql.exec(`
      create temp table if not exists viewed_keys (
        view integer not null, key blob not null, version integer not null, expires_at integer not null,
        value_bytes integer not null, value_id integer not null, value_checksum integer not null,
        checksum integer not null, value blob not null, primary key (view, key)
      ) strict;
      delete from temp.viewed_keys;
    `);
    this.#sql = sql;
    this.#tables = tables;
    this.#preserve = sql.prepare("insert or ignore into temp.viewed_keys values (?, ?, ?, ?, ?, 0, ?, ?, ?)");
    this.#rowsFrom = sql.prepare(`
      select ${keyColumns} from temp.viewed_keys where view = ? and key >= ?
      union all select ${keyColumns} from keys where store = ? and key >= ?
      order by key, version
    `);
  }

  open(store: number, floor: number, now: number): View {
    const view = { id: ++this.#lastId, store, floor, now };
    this.#open.set(view, { from: bytesAfter(""), preservedBytes: 0 });
    return view;
  }

  close(view: View): void {
    this.#open.delete(view);
    this.#hasLeftovers = true;
  }

  /** Ends the views of a store, because it gets keys with old versions, which they could not tell from their own. */
  closeAll(store: number): void {
    for (const view of this.#open.keys()) if (view.store === store) this.close(view);
  }

  /**
   * Call it before a row is replaced or deleted.
   *
   * @param version - that of the change. A replay repeats changes from before a view's moment, which it must ignore
   */
  preserve(store: number, row: KeyRow, version: number): void {
    for (const [view, progress] of this.#open) {
      if (view.store !== store || row.version > view.floor || version <= view.floor) continue;
      if (hasExpired(row, view.now) || Buffer.compare(row.key, progress.from) < 0) continue;
      const value = this.#tables.valueIn(store, row);
      const checksum = checksumOfKey(store, { ...row, valueId: 0 });
      this.#preserve.run(
        view.id,
        row.key,
        row.version,
        row.expiresAt,
        row.valueBytes,
        row.valueChecksum,
        checksum,
        value,
      );
      progress.preservedBytes += rowOverheadBytes + 2 * row.key.length + row.valueBytes;
      if (progress.preservedBytes > preservedMaxBytes) this.close(view);
    }
  }

  /** @returns undefined if the view has been closed, or a later page has been read */
  page(view: View, after: string | undefined, pageBytes: number): Page | undefined {
    const progress = this.#open.get(view);
    const { id, store, floor, now } = view;
    const from = bytesAfter(after ?? "");
    if (progress === undefined || Buffer.compare(from, progress.from) < 0) return undefined;
    progress.from = from;
    // A preserved row sorts before the row that has replaced it, so a page that ends between the two loses nothing.
    const rows = Iterator.from(this.#rowsFrom.iterate(id, from, store, from)).map((row) => checkedKeyRow(store, row));
    return pageOf(rows, pageBytes, (row) =>
      row.version > floor || hasExpired(row, now) ? undefined : this.#tables.valueIn(store, row),
    );
  }

  /** Deletes the rows of closed views. Call it before a commit, so that no rollback brings them back. */
  tidy(): void {
    if (!this.#hasLeftovers) return;
    this.#hasLeftovers = false;
    const [oldest] = this.#open.keys();
    this.#sql.prepare("delete from temp.viewed_keys where view < ?").run(oldest?.id ?? this.#lastId + 1);
  }
}
