/** What each change does to a store. All of it depends only on the rows and the entry. */
import type { RawValueRecord } from "../../queue/model/key-records.ts";
import { asBuffer } from "../../queue/protocol/codec.ts";
import type { CommandResult, Handlers, KeyImportCounts, ResultOf } from "../../queue/protocol/commands.ts";
import type { Restore, Upkeep } from "./changes.ts";
import { budgetBytesOf, deletionsMax, diskBytesOf, type Shape, type StoreWriter } from "./store-writer.ts";
import { bytesOfKey, hasExpired, type KeyRow, keyOfBytes } from "./tables.ts";

/** A full store must not stop elections, so locks have this limit instead of the store's capacity. */
const locksMax = 50_000;

/** The result of a write whose `ifVersion` does not match. */
export const unchanged = { value: null } as const;
/** The sender repeats the command in its next request, and that entry deletes more keys. */
const deferred = { refusal: "deferred" } as const;

type Names =
  | "setKey"
  | "deleteKey"
  | "incrementKey"
  | "expireKey"
  | "clearKeys"
  | "importKeys"
  | "takeLock"
  | "releaseLock"
  | "erase";

/** Whether a key has the version that a write asks for. */
export function matches(old: KeyRow | undefined, ifVersion: number | undefined): boolean {
  return ifVersion === undefined || ifVersion === (old?.version ?? 0);
}

/** When a key that is written now expires. 0 for never. */
export function expiryIn({ now }: StoreWriter, ttlMs: number | undefined): number {
  return ttlMs === undefined ? 0 : now + ttlMs;
}

/** How much a store grows, toward `maxBytes` and on the disk, if some keys replace others. */
function growthOf(written: readonly Shape[], replaced: readonly KeyRow[]): [bytes: number, diskBytes: number] {
  const change = (bytesOf: (shape: Shape) => number): number => sumOf(written, bytesOf) - sumOf(replaced, bytesOf);
  return [change(budgetBytesOf), change(diskBytesOf)];
}

function sumOf(shapes: readonly Shape[], bytesOf: (shape: Shape) => number): number {
  return shapes.reduce((sum, shape) => sum + bytesOf(shape), 0);
}

/**
 * Expired keys give up their space before a write evicts others, or is refused.
 *
 * @param spared - the keys that must not be evicted
 * @returns undefined if the keys may be written
 */
export function refusalOf(
  store: StoreWriter,
  written: readonly Shape[],
  replaced: readonly KeyRow[],
  evicts = false,
  spared = replaced,
): CommandResult<never> | undefined {
  const growth = growthOf(written, replaced);
  if (evicts) store.prepareEviction();
  if (store.fits(...growth)) return undefined;
  const isSwept = store.deleteExpired();
  if (store.fits(...growth)) return undefined;
  if (!isSwept) return deferred;
  if (!evicts) {
    store.noteRefusal();
    return { refusal: "busy", reason: store.whyFull };
  }
  const hasRoom = store.evict(...growth, spared);
  if (hasRoom === undefined) return deferred;
  if (hasRoom) return undefined;
  const bytes = sumOf(written, budgetBytesOf);
  return { refusal: "busy", reason: `no eviction makes room for ${bytes} bytes: ${store.whyFull}` };
}

/** Deletes as many keys with a prefix as one change may. @returns where to go on, or null after the last key */
function clear(store: StoreWriter, prefix: string, after?: string): string | null {
  for (const row of store.tables
    .keysUnder(store.id, prefix, after)
    .take(deletionsMax + 1)
    .toArray()) {
    if (!store.deleteSome([row])) return after ?? "";
    after = keyOfBytes(row.key);
  }
  return null;
}

/** @param records - each has its old version, and in `expiresAt` the time that it has left */
function importKeys(
  store: StoreWriter,
  floor: number,
  overwrites: boolean,
  records: readonly RawValueRecord[],
): ResultOf<"importKeys"> {
  const keys = records.map(({ key, value, version, expiresAt: ttlMs }) => {
    const expiresAt = ttlMs === 0 ? 0 : store.now + ttlMs;
    return { key: bytesOfKey(key), value, valueBytes: value.length, version, expiresAt };
  });
  // A page that was put off halfway would count its first keys as present the next time, so the space is freed first.
  if (!store.fits(...growthOf(keys, [])) && !store.deleteExpired()) return deferred;
  const imported: KeyImportCounts = { written: 0, present: 0, differing: 0 };
  store.raiseVersions(floor);
  for (const one of keys) {
    const { key, value, version, expiresAt } = one;
    const old = store.read(key, true);
    const oldValue = old && store.tables.valueIn(store.id, old);
    const isSame = oldValue !== undefined && Buffer.compare(oldValue, value) === 0;
    if (old !== undefined && (isSame || !overwrites)) {
      // A store that was begun anew under a slow clock has given the key a lower version than it once had.
      if (old.version < version) store.write(key, oldValue!, old.expiresAt, old);
      imported[isSame ? "present" : "differing"]++;
    } else if (store.fits(...growthOf([one], old ? [old] : []))) {
      store.write(key, value, expiresAt, old);
      imported.written++;
    } else return { value: { imported, whyFull: store.whyFull } };
  }
  return { value: { imported, whyFull: undefined } };
}

/** The handlers of the commands that change a store. @param behind - see `Commands.behind` */
export function commandsOf(store: StoreWriter, behind: readonly number[] = []): Handlers<Names> {
  const { tables, id, state } = store;
  return {
    setKey({ ifVersion, ttlMs, evicts }, { records }) {
      const { key: text, value } = records[0] as RawValueRecord;
      const key = bytesOfKey(text);
      const old = store.read(key);
      if (!matches(old, ifVersion)) return unchanged;
      const expiresAt = expiryIn(store, ttlMs);
      const refusal = refusalOf(store, [{ key, valueBytes: value.length, expiresAt }], old ? [old] : [], evicts);
      return refusal ?? { value: store.write(key, value, expiresAt, old) };
    },

    deleteKey({ key, ifVersion }) {
      const old = store.read(bytesOfKey(key));
      if (!matches(old, ifVersion)) return unchanged;
      if (old !== undefined) store.delete(old);
      return { value: old !== undefined };
    },

    incrementKey({ key: text, by, ifVersion, ttlMs, evicts, withState, ifPositive }) {
      const key = bytesOfKey(text);
      const old = store.read(key, true);
      if (!matches(old, ifVersion)) return unchanged;
      const before = old === undefined ? 0 : Number(asBuffer(tables.valueIn(id, old)).toString());
      if (ifPositive && before <= 0) return unchanged;
      const sum = before + by;
      if (!Number.isSafeInteger(before) || !Number.isSafeInteger(sum)) {
        const what = Number.isSafeInteger(before) ? "sum for" : "value of";
        return { refusal: "bad-option", reason: `the ${what} the key ${JSON.stringify(text)} is not a safe integer` };
      }
      const value = Buffer.from(String(sum));
      const expiresAt = old?.expiresAt ?? expiryIn(store, ttlMs);
      const refusal = refusalOf(store, [{ key, valueBytes: value.length, expiresAt }], old ? [old] : [], evicts);
      if (refusal !== undefined) return refusal;
      const version = store.write(key, value, expiresAt, old);
      return { value: withState ? [sum, version, expiresAt && expiresAt - store.now] : sum };
    },

    expireKey({ key, ifVersion, ttlMs }) {
      const old = store.read(bytesOfKey(key));
      if (old === undefined || !matches(old, ifVersion)) return unchanged;
      return { value: store.setExpiry(old, expiryIn(store, ttlMs)) };
    },

    clearKeys: ({ prefix, after }) => ({ value: clear(store, prefix, after) }),

    importKeys: ({ floor, overwrites }, { records }) =>
      importKeys(store, floor, overwrites, records as RawValueRecord[]),

    takeLock({ name, claim, ttlMs, directory = "" }, { member, number }) {
      const held = tables.lock(id, name);
      if (held?.claim === claim) {
        // The caller counts its lease from this request, so an earlier checkpoint no longer holds.
        if (held.leftMs < held.ttlMs) store.putLock({ ...held, leftMs: held.ttlMs }, held);
        return { value: { token: held.token } };
      }
      if (held !== undefined || behind.includes(number)) return { value: {} };
      if (state.locks >= locksMax) return { refusal: "busy", reason: `it has ${locksMax} locks, which is the limit` };
      const token = store.nextVersion();
      store.putLock({ name, token, claim, holder: member, directory, ttlMs, leftMs: ttlMs }, undefined);
      return { value: { token } };
    },

    releaseLock({ name, claim }) {
      const held = tables.lock(id, name);
      if (held?.claim === claim) store.deleteLock(held);
      return {};
    },

    erase() {
      // A lock that vanished could be granted again while its holder still runs.
      if (state.locks > 0) return { refusal: "claimed" };
      clear(store, "");
      state.isErased = state.keys === 0;
      return { value: !state.isErased };
    },
  };
}

/** Applies an {@link Upkeep}. A lock that has been granted again since it was proposed has another token, and stays. */
export function keepUp(store: StoreWriter, { leases }: Upkeep): void {
  for (const [name, token, leftMs] of leases) {
    const held = store.tables.lock(store.id, name);
    if (held?.token !== token) continue;
    if (leftMs === 0) store.deleteLock(held);
    else store.putLock({ ...held, leftMs }, held);
  }
  store.deleteExpired();
}

/** Applies a {@link Restore}. */
export function restore(store: StoreWriter, { floor, onlyMissing, locks = [], records }: Restore): void {
  store.raiseVersions(floor);
  for (const record of records) {
    const { value, version, expiresAt } = record;
    store.raiseVersions(version);
    if (hasExpired(record, store.now)) continue;
    const key = bytesOfKey(record.key);
    const old = store.read(key);
    if (old === undefined || (!onlyMissing && old.version < version)) store.write(key, value, expiresAt, old, version);
  }
  for (const lock of locks) {
    store.raiseVersions(lock.token);
    if (store.tables.lock(store.id, lock.name) === undefined)
      store.putLock({ ...lock, directory: "", leftMs: lock.ttlMs }, undefined);
  }
}
