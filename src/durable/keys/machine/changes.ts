/**
 * The changes of a store that the log holds. Each has the form of a message, so that a client's request becomes an
 * entry as it is, and its values are neither decoded nor copied.
 */
import type { Proposal } from "../../deployment/service.ts";
import type { Batch } from "../../queue/machine/batches.ts";
import type { RawValueRecord } from "../../queue/model/key-records.ts";
import { asBuffer, decodeRawValues } from "../../queue/protocol/codec.ts";
import type { CommandResult } from "../../queue/protocol/commands.ts";
import { decodeMessage, encodeMessage } from "../../queue/protocol/messages.ts";
import type { LockRow } from "./tables.ts";

/** A client's commands. */
export type Commands = Batch & {
  /** The numbers of the `takeLock` commands that must not get a free lock, because another caller has waited longer. */
  readonly behind?: readonly number[] | undefined;
  /** The queues that lack copies, so that no transaction may add to them. */
  readonly shortages?: readonly (readonly [queue: string, reason: string])[] | undefined;
};

/** What the lease of the lock with this name and token has left. At 0, the lock ends. */
export type LeaseChange = readonly [name: string, token: number, leftMs: number];

/** What the leader proposes as time passes. It also deletes some of the keys that have expired. */
export interface Upkeep {
  readonly op: "upkeep";
  readonly leases: readonly LeaseChange[];
}

/**
 * Brings in a page of another copy of the store, such as the files of an earlier release, with its versions and expiry
 * times unchanged. A key replaces only a lower version, so it is safe to repeat. No limit applies, since the keys are
 * stored data already.
 */
export interface Restore {
  readonly op: "restore";
  /** The highest version or token of that copy. All later ones are higher. */
  readonly floor: number;
  /** Whether a key that the store has stays, whatever its version. */
  readonly onlyMissing?: boolean | undefined;
  /** Each is stored unless its name is taken. Its lease begins when the leader first looks at it. */
  readonly locks?: readonly Omit<LockRow, "directory" | "leftMs">[] | undefined;
  readonly records: readonly RawValueRecord[];
}

/** Any change of a store. */
export type KeyChange = Commands | Upkeep | Restore;

/** What applying a change has given. */
export interface KeyOutcome {
  /** The time of its entry. */
  readonly now: number;
  /** The results of the first commands of a batch. */
  readonly results: readonly CommandResult[];
  /** The earliest expiry among the keys that it has written. Infinity if there is none. */
  readonly firstExpiry: number;
}

/** Decodes a change or a request. Its values share the memory of the bytes. @returns undefined if it is malformed */
export function decodeChange(bytes: Uint8Array): KeyChange | undefined {
  return decodeMessage<KeyChange>(asBuffer(bytes), decodeRawValues);
}

/** A change with its bytes. */
export function proposalOf(change: KeyChange): Proposal<KeyChange> {
  return { bytes: encodeMessage(change), change };
}
