/**
 * The records of a key-value store.
 *
 * Specification: docs/internals/protocol/stores.md.
 */

/**
 * One version of a key. The type says where the record stands:
 *
 * - `value`: a write in the log.
 * - `storedValue`: a key in the snapshot of a file.
 * - `stagedValue`: a key in a transfer, which has no effect before the transfer's end.
 */
export interface ValueRecord {
  readonly type: "value" | "storedValue" | "stagedValue";
  readonly key: string;
  /** Higher than that of every earlier write to any key of the store. */
  readonly version: number;
  /** By the queue's clock. 0 if the key never expires. */
  readonly expiresAt: number;
  /** JSON, or empty for a deletion. */
  readonly value: string;
}

/** A `value` record as a replica sees it, which stores and serves the UTF-8 of the JSON without decoding it. */
export interface RawValueRecord extends Omit<ValueRecord, "type" | "value"> {
  readonly type: "rawValue";
  readonly value: Uint8Array;
}

/** Identifies a founding of a store. Two stores of one name differ in it. */
export interface KeyOrigin {
  /** The lineage of the store's voter list. */
  readonly lineage: string;
  /** The store's first version. Versions follow the clock, so the older store has the lower one. */
  readonly since: number;
}

/** A state of a store: a version, and the term that wrote it. Two leaders may give one version to different writes. */
export interface KeyPosition {
  /** Empty if the store has never been written, or if its file was damaged. */
  readonly writer: string;
  readonly version: number;
}

/** How a copy has come to its state. */
export interface KeyLineage {
  readonly origin: KeyOrigin | undefined;
  /** The last position in each of the latest terms that wrote, oldest first. The last one is the copy's own. */
  readonly positions: readonly KeyPosition[];
}

/** What a vote says of a copy's keys. */
export interface KeyHead extends KeyPosition {
  readonly origin: KeyOrigin | undefined;
  /** The highest version that the copy has heard of. */
  readonly highest: number;
}

/** A record about the store as a whole. */
export type KeysRecord = {
  readonly type: "keys";
} /** Precedes the first write of a term, and takes a version itself. */ & (
  | ({ readonly step: "writer"; readonly origin: KeyOrigin } & KeyPosition)
  /** No later write gets this version or a lower one, even if the write that had it was discarded. */
  | { readonly step: "floor"; readonly version: number }
  /** Precedes the keys in the snapshot of a file. */
  | { readonly step: "snapshot"; readonly lineage: KeyLineage }
  /** Begins a transfer: of the changes since `base`, or without that of all keys. */
  | { readonly step: "begin"; readonly base?: KeyPosition | undefined }
  /** Applies the transfer. `setsAside`: the copy that it replaces may have confirmed writes, so its file is kept. */
  | { readonly step: "end"; readonly lineage: KeyLineage; readonly setsAside?: boolean | undefined }
);

/** The position of a store that has never been written. */
export const unwritten: KeyPosition = { writer: "", version: 0 };

/** Whether two copies are known to have the same keys. */
export function isSamePosition(one: KeyPosition, other: KeyPosition): boolean {
  return one.version === other.version && one.writer === other.writer && (one.writer !== "" || one.version === 0);
}

/** Whether a copy with this lineage is known to have had every write of a copy at this position. */
export function hasPassed({ positions }: KeyLineage, { writer, version }: KeyPosition): boolean {
  return version === 0 || (writer !== "" && positions.some((one) => one.writer === writer && one.version >= version));
}

/** A lock is stored as a key that begins with this character, which the keys of applications can't. */
export const lockPrefix = "\0";

/** The value of a lock's key. Its version is the fencing token. */
export interface LockValue {
  /** Identifies one call of `lock`. */
  readonly claim: string;
  readonly ttlMs: number;
}
