/** Reads the stores of a database that no replica continues. */
import type { Rescuer } from "../../deployment/rescue/rescuer.ts";
import { type LeaseChange, proposalOf } from "../../keys/machine/changes.ts";
import { pagesOfStore } from "../../keys/machine/pages.ts";
import { checkedKeyRow, hasExpired, keyOfBytes, type LockRow, Tables } from "../../keys/machine/tables.ts";
import { queueOfStore } from "../../queue/model/store-name.ts";
import { DamageError } from "../../storage/damage.ts";
import type { Sql } from "../../storage/types.ts";
import { encodeCommand } from "./commands.ts";

/** How many locks one change brings or ends. */
const locksPerChange = 256;

function unlessDamaged<Value>(read: () => Value, onDamage?: (error: DamageError) => void): Value | undefined {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof DamageError)) throw error;
    onDamage?.(error);
    return undefined;
  }
}

/** The intact locks of a store, in pages. */
function* locksOf(sql: Sql, store: number, onDamage?: (error: DamageError) => void): Iterable<LockRow[]> {
  const tables = new Tables(sql);
  const names = sql.prepare("select name from locks where store = ?").all(store);
  for (let at = 0; at < names.length; at += locksPerChange)
    yield names
      .slice(at, at + locksPerChange)
      .flatMap(({ name }) => unlessDamaged(() => tables.lock(store, keyOfBytes(name as Uint8Array)), onDamage) ?? []);
}

/** The {@link Rescuer} of stores. */
export const storeRescuer: Rescuer = {
  /**
   * Keys are never merged: of a store that both histories had before the split, only the floor of its versions is
   * imported. The mark is a version.
   */
  *commandsOf(sql, { id, isNew, mark, now, pageBytes, onDamage }) {
    let floor = 0;
    for (const page of pagesOfStore(sql, id, { pageBytes, onDamage })) {
      floor = page.records.reduce((most, { version }) => Math.max(most, version), Math.max(floor, page.floor));
      if (!isNew) break;
      // The command takes the time that a key has left, because the two histories may have different clocks.
      const records = page.records
        .filter((record) => record.version > mark && !hasExpired(record, now))
        .map((record) => ({ ...record, expiresAt: record.expiresAt && record.expiresAt - now }));
      const args = { floor, overwrites: false };
      yield records.length === 0 ? undefined : encodeCommand({ name: "importKeys", args, records });
    }
    yield encodeCommand({ name: "importKeys", args: { floor, overwrites: false }, records: [] });
    return floor;
  },

  *salvage(sql, id, onDamage) {
    // Any change would bring back a store that was deleted.
    if (unlessDamaged(() => new Tables(sql).store(id).isErased)) return;
    for (const page of pagesOfStore(sql, id, { onDamage })) yield proposalOf(page).bytes;
    for (const locks of locksOf(sql, id, onDamage))
      yield proposalOf({ op: "restore", floor: 0, locks, records: [] }).bytes;
  },

  idsIn(sql) {
    const tables = new Tables(sql);
    // A damaged ID may be too large for a number.
    const ids = sql.prepare("select distinct store from keys where store between 1 and 4294967295").all();
    const hasIntactKey = (id: number): boolean =>
      Iterator.from(tables.uncheckedKeysFrom(id, new Uint8Array())).some((row) =>
        unlessDamaged(() => checkedKeyRow(id, row)),
      );
    return ids.map(({ store }) => store as number).filter(hasIntactKey);
  },

  nameOfOrphan: (id) => queueOfStore(`lost+found/${id}`),

  *releases(sql, id) {
    for (const locks of locksOf(sql, id))
      yield proposalOf({ op: "upkeep", leases: locks.map(({ name, token }): LeaseChange => [name, token, 0]) }).bytes;
  },
};
