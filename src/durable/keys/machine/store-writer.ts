/** Changes one store within one entry, and keeps its versions, counts and used space in step with its rows. */
import type { Resource } from "../../deployment/service.ts";
import { storeOfQueue } from "../../queue/model/store-name.ts";
import {
  checkedKeyRow,
  damageIn,
  hasExpired,
  isInline,
  type KeyRow,
  type LockRow,
  type StoreRow,
  type Tables,
} from "./tables.ts";
import type { Views } from "./views.ts";
import type { EvictionRow, Place, WriteOrder } from "./write-order.ts";

/**
 * A version is at least the time in microseconds. So versions keep rising even where no floor has survived, as after a
 * store was deleted or lost. The cap keeps a wrong clock from using up the safe integers.
 */
export const versionsPerMs = 1_000;
const clockVersionMax = 2 ** 52;
/** What a key takes of `maxBytes` besides its name and value. */
const keyOverheadBytes = 160;
/** One change deletes at most this many keys unasked, or as many as have this many bytes, which takes a few milliseconds. */
export const deletionsMax = 512;
const deletionsMaxBytes = 8_388_608;
/** What a row takes of the database besides its texts, and what the half-empty pages of a B-tree add. */
const rowOverheadBytes = 40;
const treeSlack = 1.5;
/**
 * Elections, shards and cron runs must write a few keys before they may start, so their stores take this much however
 * full the deployment is. It holds the keys of about 80,000 shards.
 */
const leadersReserveBytes = 16_777_216;

/** The sizes of a key. */
export type Shape = Pick<KeyRow, "key" | "valueBytes" | "expiresAt">;

/** What a key takes of `maxBytes`. */
export function budgetBytesOf(shape: Shape | undefined): number {
  return shape === undefined ? 0 : keyOverheadBytes + shape.key.length + shape.valueBytes;
}

/** About how much a key takes of the database. */
export function diskBytesOf(shape: Shape | undefined): number {
  if (shape === undefined) return 0;
  const { key, valueBytes, expiresAt } = shape;
  const inline = isInline(key.length, valueBytes) ? valueBytes : 0;
  const rows = (expiresAt === 0 ? 1 : 2) * (rowOverheadBytes + key.length) + inline;
  return Math.ceil(treeSlack * rows) + valueBytes - inline;
}

function diskBytesOfLock({ name, claim, holder, directory }: LockRow): number {
  return Math.ceil(treeSlack * (rowOverheadBytes + Buffer.byteLength(name + claim + holder + directory)));
}

function diskBytesOfPlace({ key }: Pick<Place, "key">): number {
  return Math.ceil(treeSlack * (rowOverheadBytes + key.length));
}

function holdsLeaders({ name }: Resource): boolean {
  return /^hearsay\/leaders(?:\/|$)/.test(storeOfQueue(name) ?? "");
}

/** What the stores of a deployment share. */
interface Parts {
  readonly tables: Tables;
  readonly views: Views;
  readonly order: WriteOrder;
}

/** All writes to a store pass through here. */
export class StoreWriter {
  /** The entry's time, in whole milliseconds. */
  readonly now: number;
  readonly id: number;
  readonly tables: Tables;
  readonly state: StoreRow;
  /** The earliest expiry among the keys that have been written. */
  firstExpiry: number = Number.POSITIVE_INFINITY;
  readonly #resource: Resource;
  readonly #views: Views;
  readonly #order: WriteOrder;
  #hasListed = false;
  #deleted = 0;
  #deletedBytes = 0;

  constructor({ tables, views, order }: Parts, resource: Resource, state: StoreRow, now: number) {
    this.now = Math.floor(now);
    this.id = resource.id;
    this.tables = tables;
    this.state = state;
    this.#resource = resource;
    this.#views = views;
    this.#order = order;
  }

  /** Whether this change may delete one more key that no command has named. */
  get mayDeleteMore(): boolean {
    return this.#deleted < deletionsMax && this.#deletedBytes < deletionsMaxBytes;
  }

  /** The message for `busy`. */
  get whyFull(): string {
    const { limits, diskBytes, capacityBytes } = this.#resource;
    const { keys, bytes } = this.state;
    const isAtOwnLimit = bytes / (limits.maxBytes ?? Number.POSITIVE_INFINITY) >= diskBytes / capacityBytes;
    const limit =
      limits.maxBytes !== undefined && isAtOwnLimit
        ? `maxBytes is ${limits.maxBytes}`
        : `the smallest disk among its replicas has ${Math.floor(capacityBytes)} bytes for it`;
    return `it has ${keys} keys and ${bytes} bytes, and ${limit}. Delete keys, or write them with ttlMs`;
  }

  /** A key's row, unless it is absent or has expired. An expired key is deleted. */
  read(key: Uint8Array, needsValue = false): KeyRow | undefined {
    const row = this.tables.key(this.id, key, needsValue);
    if (row === undefined || !hasExpired(row, this.now)) return row;
    this.delete(row);
    return undefined;
  }

  nextVersion(): number {
    const { state } = this;
    state.highest = Math.max(state.highest + 1, Math.min(this.now * versionsPerMs, clockVersionMax));
    return state.highest;
  }

  raiseVersions(floor: number): void {
    this.state.highest = Math.max(this.state.highest, floor);
    this.state.isErased = false;
  }

  /** @param old - the row that the key has now. @returns the version */
  write(
    key: Uint8Array,
    value: Uint8Array,
    expiresAt: number,
    old: KeyRow | undefined,
    version: number = this.nextVersion(),
  ): number {
    if (old !== undefined) this.#views.preserve(this.id, old, this.state.highest);
    this.#count(this.tables.putKey(this.id, { key, version, expiresAt }, value, old), old);
    this.state.isErased = false;
    return version;
  }

  /** Gives a key another expiry. That counts as a write. @returns the version */
  setExpiry(old: KeyRow, expiresAt: number): number {
    const row = { ...old, version: this.nextVersion(), expiresAt };
    this.#views.preserve(this.id, old, row.version);
    this.tables.putExpiry(this.id, row);
    this.#count(row, old);
    return row.version;
  }

  delete(row: KeyRow): void {
    this.#views.preserve(this.id, row, ++this.state.highest);
    this.tables.deleteKey(this.id, row);
    this.#count(undefined, row);
  }

  /** Deletes the first of these keys, as many as one change may. @returns whether it has deleted all */
  deleteSome(rows: readonly KeyRow[]): boolean {
    for (const row of rows) {
      if (!this.mayDeleteMore) return false;
      this.#deleted++;
      this.#deletedBytes += row.valueBytes;
      this.delete(row);
    }
    return true;
  }

  /** @returns whether no expired key is left */
  deleteExpired(): boolean {
    return this.deleteSome(this.tables.expired(this.id, this.now, deletionsMax - this.#deleted + 1));
  }

  /** Whether the store may grow by this much. A write that frees space always fits, so that a full store can shrink. */
  fits(bytes: number, diskBytes: number): boolean {
    const resource = this.#resource;
    const total = this.state.bytes + bytes;
    if (bytes <= 0) return true;
    const fitsOwnLimit = total <= (resource.limits.maxBytes ?? Number.POSITIVE_INFINITY);
    if (fitsOwnLimit && resource.diskBytes + diskBytes <= resource.capacityBytes) return true;
    return total <= leadersReserveBytes && holdsLeaders(resource);
  }

  /**
   * Call it for each write with `evict`, whether the store is full or not. It makes the store keep the order of its writes,
   * and once in a change adds as many of the earlier keys to it as a change can evict.
   */
  prepareEviction(): EvictionRow {
    const { id } = this;
    const eviction = this.#order.of(id) ?? this.#order.begin(id);
    eviction.isRefusing = false;
    if (eviction.unlistedFrom === null || this.#hasListed) return eviction;
    this.#hasListed = true;
    const found = Iterator.from(this.tables.uncheckedKeysFrom(id, eviction.unlistedFrom)).take(deletionsMax + 1);
    const rows = Array.from(found, (row) => checkedKeyRow(id, row));
    for (const row of rows.slice(0, deletionsMax)) this.#list(row);
    eviction.unlistedFrom = rows[deletionsMax]?.key ?? null;
    return eviction;
  }

  /**
   * Deletes the least recently written keys until the store may grow by this much. It deletes nothing for a write that
   * would not fit even then.
   *
   * @param spared - the keys that the write replaces or depends on
   * @returns whether the write fits. Undefined if it needs more deletions than one change may make
   */
  evict(bytes: number, diskBytes: number, spared: readonly KeyRow[]): boolean | undefined {
    const eviction = this.prepareEviction();
    const { limits, capacityBytes } = this.#resource;
    const leastBytes = spared.reduce((sum, row) => sum + budgetBytesOf(row), bytes);
    const leastDiskBytes = spared.reduce((sum, row) => sum + diskBytesOf(row) + diskBytesOfPlace(row), diskBytes);
    if (leastBytes > (limits.maxBytes ?? Number.POSITIVE_INFINITY) || leastDiskBytes > capacityBytes) return false;
    const sparedKeys = new Set(spared.map(({ key }) => key.toBase64()));
    for (let oldest: Place | undefined; !this.fits(bytes, diskBytes);) {
      oldest = this.#order.oldest(this.id, oldest?.version ?? 0, sparedKeys);
      if (oldest === undefined) return eviction.unlistedFrom === null ? false : undefined;
      const row = this.tables.key(this.id, oldest.key);
      if (row?.version !== oldest.version) throw damageIn("key_order");
      if (!this.deleteSome([row])) return undefined;
      eviction.evicted++;
    }
    return true;
  }

  /** Notes that the store has refused a write without `evict`, so that operators are told that it is full. */
  noteRefusal(): void {
    const eviction = this.#order.of(this.id);
    if (eviction !== undefined) eviction.isRefusing = true;
  }

  /** @param old - the row that the lock has now */
  putLock(lock: LockRow, old: LockRow | undefined): void {
    this.tables.putLock(this.id, lock);
    if (old !== undefined) return;
    this.state.locks++;
    this.state.isErased = false;
    this.#resource.grow(diskBytesOfLock(lock));
  }

  deleteLock(lock: LockRow): void {
    this.tables.deleteLock(this.id, lock.name);
    this.state.locks--;
    this.#resource.grow(-diskBytesOfLock(lock));
  }

  #count(row: KeyRow | undefined, old: KeyRow | undefined): void {
    this.state.keys += Number(row !== undefined) - Number(old !== undefined);
    this.state.bytes += budgetBytesOf(row) - budgetBytesOf(old);
    this.#resource.grow(diskBytesOf(row) - diskBytesOf(old));
    if (row?.expiresAt) this.firstExpiry = Math.min(this.firstExpiry, row.expiresAt);
    if (this.#order.of(this.id) === undefined) return;
    if (old !== undefined && this.#order.remove(this.id, old)) this.#resource.grow(-diskBytesOfPlace(old));
    if (row !== undefined) this.#list(row);
  }

  #list(row: KeyRow): void {
    if (this.#order.add(this.id, row)) this.#resource.grow(diskBytesOfPlace(row));
  }
}
