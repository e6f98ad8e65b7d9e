/** What a merge needs of the leader into whose copy it writes. */
import type { VoterList } from "../consensus/voter-list.ts";
import type { Group } from "../group/group.ts";
import type { History } from "../model/history.ts";
import type { QueueRecord } from "../model/records.ts";
import type { Store } from "../model/store.ts";

/** The leader's copy, and the methods that change it. */
export interface MergeTarget {
  readonly group: Group;
  readonly copy: { readonly store: Store; readonly now: number };
  /** @returns false if the record is outdated */
  write(record: QueueRecord): boolean;
  /** Makes the records that `change` writes one group. */
  atomically<Value>(change: () => Value): Value;
}

/** How far the leader's log has come. */
export interface MergedLog {
  readonly history: History;
  /** Undefined until the leader is elected. */
  readonly begunAt: number | undefined;
  /** The list of the leader's own copy when the term was proposed. */
  readonly firstList: VoterList;
  /** Whether the leader's own copy had been handed over when the term was proposed: see `wasHandedOver`. */
  readonly wasHandedOver: boolean;
  /** Whether a copy with this list can't have diverged from the leader's. */
  isOneWith(list: VoterList): boolean;
}
