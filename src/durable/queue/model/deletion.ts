/**
 * Recognizes a copy that has outlived its queue. The replicas of an obliterated queue delete their files, and with them
 * the records that its jobs are gone. A copy that was away meanwhile would bring those jobs back, and wait for voters
 * that no longer exist. So each deleted file leaves a tombstone, which says how far its log had come.
 *
 * Specification: docs/internals/protocol/queues.md, "Deleting a queue".
 */
import { isBinding, noVoters, type VoterList, wasHandedOver } from "../consensus/voter-list.ts";
import { erasedLabel } from "./entries.ts";
import type { History } from "./history.ts";
import { type QueueRecord, scheduleOf } from "./records.ts";
import { recordsOf, type Store } from "./store.ts";

/** The point in its log at which an obliterated queue's file was deleted. The queue had no jobs at that point. */
export interface Deletion {
  readonly lineage: string;
  readonly term: number;
  readonly position: number;
  /**
   * When the queue was obliterated, by its own clock. The file may have gone much later. A tombstone of release 0.9 has
   * none.
   */
  readonly at?: number | undefined;
}

/** The voter list and the history of a copy, which both a store and a vote have. */
export interface CopyLog {
  readonly voters: VoterList;
  readonly history: History;
}

/** When a copy was last marked as erased, by an obliteration or because a tombstone has emptied it. */
export function markedAtOf({ entries }: Store): number | undefined {
  return entries.record("label", erasedLabel)?.at;
}

/**
 * When a copy's queue was last obliterated, by the queue's clock. Undefined if the copy knows of no obliteration.
 *
 * A tombstone may empty a copy long after the name was used again, which removes none of those jobs. So that copy's
 * mark, which has no term, does not count.
 */
export function erasedAtOf({ entries }: Store): number | undefined {
  const label = entries.record("label", erasedLabel);
  return label?.term ? label.at : undefined;
}

/** The latest of several times of obliterations. Undefined if there is none. */
export function lastErasedAt(...times: readonly (number | undefined)[]): number | undefined {
  const known = times.filter((at) => at !== undefined);
  return known.length === 0 ? undefined : Math.max(...known);
}

/** Whether two copies were founded apart. A merge then keeps the jobs of one, even if the other was obliterated. */
export function areOfTwoLineages({ voters: one }: CopyLog, { voters: other }: CopyLog): boolean {
  return one.lineage !== other.lineage && one.lineage !== "" && other.lineage !== "";
}

/** The records that leave a copy without jobs, values and voters, like a new one. */
export const emptyingRecords: readonly QueueRecord[] = [
  { type: "clear" },
  // `clear` marks the copy as a standby's, which may lack jobs. This record cancels that mark, because no jobs are
  // missing.
  { type: "horizon", at: -1 },
  { type: "resetValues" },
  { type: "replicaCount", count: 0 },
  { type: "voters", list: noVoters },
];

/** Whether these are the {@link emptyingRecords}. No other change leaves a copy without a lineage. */
export function emptiesCopy(records: readonly QueueRecord[] = []): boolean {
  return records[0]?.type === "clear" && records.some((one) => one.type === "voters" && one.list.lineage === "");
}

/**
 * The tombstone that a copy leaves if its file is deleted now. Undefined for a copy without a voter list or a history.
 */
export function deletionOf({ voters: { lineage }, history }: CopyLog): Deletion | undefined {
  const last = history.at(-1);
  return lineage === "" || last === undefined ? undefined : { lineage, term: last.term, position: last.position };
}

/**
 * The latest deletion in a lineage. A tombstone of release 0.9 has no time, so of two at the same log position the
 * one with a time is preferred: it can tell the deleted jobs from those that were added afterwards.
 */
export function lastDeletion(deletions: readonly Deletion[], lineage: string | undefined): Deletion | undefined {
  return deletions
    .filter((deletion) => deletion.lineage === lineage)
    .sort((one, other) => one.term - other.term || one.position - other.position || (one.at ?? 0) - (other.at ?? 0))
    .at(-1);
}

/**
 * Whether a copy of the deleted file's lineage knows of no change that was confirmed after the deletion. Unconfirmed
 * changes don't count, because a leader that was frozen or left alone may have written some. A copy without a history,
 * such as a standby's, is as old as its list.
 */
export function covers({ term, position }: Deletion, { voters, history }: CopyLog): boolean {
  const last = history.findLast(({ confirmed }) => confirmed > 0) ?? { term: voters.term, confirmed: 0 };
  return (last.term - term || last.confirmed - position) <= 0;
}

/**
 * Whether a copy that the deletion {@link covers} may nevertheless have newer jobs. The other side of a partition may
 * have confirmed them after the deletion, but in an earlier term. Only the deletion's time distinguishes them from the
 * deleted jobs, so such a copy is never emptied completely.
 */
export function mayHaveContinued(
  { term }: Deletion,
  { voters, history }: CopyLog,
  copyId: string | undefined,
): boolean {
  const last = history.findLast(({ confirmed }) => confirmed > 0);
  return last !== undefined && last.term < term && canContinueAlone(voters, copyId);
}

function canContinueAlone(voters: VoterList, copyId: string | undefined): boolean {
  return !isBinding(voters) && !wasHandedOver(voters, copyId);
}

/**
 * The jobs and entries that a copy has got since the `erase`. Under an open list, the other side of a partition may have
 * confirmed them in an earlier term. The runs of schedules are left out, because a schedule creates its own.
 */
export function recordsAfter({ at = Number.POSITIVE_INFINITY }: Deletion, store: Store): QueueRecord[] {
  if (!canContinueAlone(store.voters, store.vote.copyId)) return [];
  const jobs = store.jobs().filter(({ record }) => record.addedAt > at && scheduleOf(record) === undefined);
  return [...jobs.flatMap(recordsOf), ...[...store.entries.records()].filter((entry) => entry.at > at)];
}
