/**
 * Chooses between two copies of a store that have diverged, as after a recovery. A mix of their keys would be a state
 * that no caller has ever written, so one copy wins whole.
 *
 * Specification: docs/internals/protocol/stores.md, "Copies that have diverged".
 */
import { compareHistories, type History } from "../model/history.ts";
import type { KeyHead } from "../model/key-records.ts";

/** What the choice needs to know of a copy. */
export interface KeyCopy {
  readonly head: KeyHead;
  /** Empty if its file was damaged. */
  readonly history: History;
}

/** Whether two copies belong to stores that were founded apart. */
export function areOfTwoOrigins({ origin: one }: KeyHead, { origin: other }: KeyHead): boolean {
  return one !== undefined && other !== undefined && one.lineage !== other.lineage;
}

/**
 * Whether the other copy replaces the own one.
 *
 * @param listTerm - the term of the voter list in force. The copy that has most of this term is the one that the
 *   operator has recovered, or that of an elected leader. Both may have a part of it, because a leader that is cut off
 *   keeps its term in a recovery
 */
export function isReplacedBy(own: KeyCopy, other: KeyCopy, listTerm: number): boolean {
  if (own.head.version === 0 || other.head.version === 0) return other.head.version > 0;
  if (areOfTwoOrigins(own.head, other.head)) return other.head.origin!.since < own.head.origin!.since;
  const reachOf = ({ history }: KeyCopy): number => history.find(({ term }) => term === listTerm)?.position ?? -1;
  const lead =
    reachOf(other) - reachOf(own) ||
    compareHistories(other.history, own.history) ||
    other.head.version - own.head.version;
  return lead > 0;
}
