/**
 * The records of a key-value store.
 *
 * Specification: docs/internals/protocol/stores.md.
 */

/** One version of a key. */
export interface ValueRecord {
  readonly type: "value";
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

/** A lock is stored as a key that begins with this character, which the keys of applications can't. */
export const lockPrefix = "\0";
