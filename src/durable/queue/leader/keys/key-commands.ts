/** The commands for the keys of a store. */

import { budgetBytesOf } from "../../model/key-index.ts";
import { lockPrefix, type ValueRecord } from "../../model/key-records.ts";
import { recordBytes } from "../../model/records.ts";
import type { CommandResult, Handlers, KeyCommandName } from "../../protocol/commands.ts";
import type { Term } from "../../replication/term.ts";
import type { Capacity } from "../capacity.ts";
import type { KeyWriter } from "./key-writer.ts";

/** The lowest key that an application can have. Locks sort before it. */
export const firstKey: string = String.fromCharCode(lockPrefix.charCodeAt(0) + 1);

/** The result of a write whose `ifVersion` does not match, or that has nothing to delete. */
const unchanged = { value: null } as const;

/** The handlers of the commands for keys, bound to one leader's parts. */
export function keyCommands(term: Term, writer: KeyWriter, capacity: Capacity): Handlers<KeyCommandName> {
  const { copy, group } = term;

  /** A write that frees space is never refused, so that a store beyond its budget can shrink. */
  function refusalOf(key: string, value: string, old: ValueRecord | undefined): CommandResult<never> | undefined {
    const bytes = budgetBytesOf({ key, value }) - (old === undefined ? 0 : budgetBytesOf(old));
    const fits = (): boolean => capacity.fits({ jobs: 0, bytes, heapBytes: bytes });
    if (bytes <= 0 || fits()) return undefined;
    writer.expireSome();
    return fits() ? undefined : { refusal: "busy", reason: capacity.whyStoreIsFull };
  }

  const matches = (old: ValueRecord | undefined, ifVersion: number | undefined): boolean =>
    ifVersion === undefined || ifVersion === (old?.version ?? 0);
  const expiryIn = (ttlMs: number | undefined): number => (ttlMs === undefined ? 0 : copy.now + ttlMs);

  return {
    getKey({ key, isBare }) {
      const record = writer.read(key);
      if (record === undefined || isBare) return { value: record?.version ?? 0 };
      return { value: record.expiresAt === 0 ? undefined : record.expiresAt - copy.now, records: [record] };
    },

    listKeys({ prefix, after }) {
      const records: ValueRecord[] = [];
      const expired: ValueRecord[] = [];
      let last: string | undefined;
      let bytes = 0;
      let hasMore = false;
      for (const record of copy.store.keys.index.from([firstKey, prefix, after ?? ""].sort()[2]!)) {
        if (record.key === after) continue;
        if (!record.key.startsWith(prefix)) break;
        bytes += recordBytes(record);
        hasMore = bytes > group.pageBytes && last !== undefined;
        if (hasMore) break;
        (writer.hasExpired(record) ? expired : records).push(record);
        last = record.key;
      }
      const { now } = copy;
      for (const record of expired) writer.expire(record);
      return { value: { now, after: hasMore ? last : undefined }, records };
    },

    setKey({ ifVersion, ttlMs }, { records }) {
      const { key, value } = records[0] as ValueRecord;
      const old = writer.read(key);
      if (!matches(old, ifVersion)) return unchanged;
      return refusalOf(key, value, old) ?? { value: writer.write(key, value, expiryIn(ttlMs)) };
    },

    deleteKey({ key, ifVersion }) {
      const old = writer.read(key);
      if (!matches(old, ifVersion)) return unchanged;
      if (old !== undefined) writer.write(key, "");
      return { value: old !== undefined };
    },

    incrementKey({ key, by, ifVersion, ttlMs }) {
      const old = writer.read(key);
      if (!matches(old, ifVersion)) return unchanged;
      const before = old === undefined ? 0 : Number(old.value);
      const sum = before + by;
      if (!Number.isSafeInteger(before) || !Number.isSafeInteger(sum)) {
        const what = Number.isSafeInteger(before) ? "sum for" : "value of";
        return { refusal: "bad-option", reason: `the ${what} the key ${JSON.stringify(key)} is not a safe integer` };
      }
      const refusal = refusalOf(key, String(sum), old);
      if (refusal === undefined) writer.write(key, String(sum), old?.expiresAt ?? expiryIn(ttlMs));
      return refusal ?? { value: sum };
    },
  };
}
