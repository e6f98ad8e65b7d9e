/** When a queue in data directories may wait for a majority, and when it may need an operator's recovery. */

import { hadOutage } from "../common/checks/conditions.ts";
import { type History, isBefore, type LineOf, type ProcessRecord } from "../common/history.ts";
import { copiesOf, repairMs, replicasOf, steadyReplicas } from "./conditions.ts";
import { isDamaged, isDeletedWith, recoveryOf } from "./volumes.ts";

const never = Number.POSITIVE_INFINITY;

/** The numbers of the slots that may vote. Next to a data directory, a replica in memory only keeps a copy. */
function votingSlotsOf({ plan: { slots } }: History): number[] {
  return [...slots.keys()].filter((slot) => slots[slot]!.store === "directory");
}

/** Whether a process has the contacts that it needs to meet the others. */
function hasContacts({ slot, spawned }: ProcessRecord): boolean {
  return spawned.at >= (slot.aloneUntilMs ?? 0);
}

/**
 * The slots that could not vote at some moment between two times. A replica must run, have contacts, and be able to
 * store its votes.
 */
function absentSlots(history: History, fromMs: number, toMs: number): number[] {
  const steady = steadyReplicas(history, fromMs, toMs).filter(hasContacts);
  const fullDisks = history.outages.filter(({ outage }) => outage.do === "full-disk");
  return votingSlotsOf(history).filter(
    (slot) =>
      !steady.some(({ spawned }) => spawned.slot === slot) ||
      hadOutage({ outages: fullDisks.filter(({ outage }) => outage.slot === slot) }, fromMs, toMs),
  );
}

/** How many directories may be absent from a queue that has had all of them. */
function toleratedOf(history: History): number {
  const { min, max } = copiesOf(history);
  return Math.max(0, Math.min(min - 1, votingSlotsOf(history).length - max));
}

/**
 * The first end of a replica that may have cost the majority for good. Its copy never comes back, and it is not certain
 * that a majority of the voters was left.
 */
export function firstFatalLossOf(history: History): LineOf<"ending"> | undefined {
  // Zeros at the end of a file may also stand for confirmed calls, so its replica must give up its vote.
  const isGone = (process: ProcessRecord): boolean =>
    process.ending!.disk === "zero-filled" || isDamaged(process) || isDeletedWith(history, process);
  const isFatal = ({ ending, exited }: ProcessRecord): boolean => {
    const [fromMs, toMs] = [ending!.at - repairMs, (exited ?? history.last).at];
    return absentSlots(history, fromMs, toMs).length > toleratedOf(history) || hadOutage(history, fromMs, toMs);
  };
  return history.processes
    .filter((one) => one.slot.store === "directory" && isBefore(one.ending, history.phases.shutdown))
    .filter((one) => isGone(one) && isFatal(one))
    .map(({ ending }) => ending!)
    .sort((one, other) => one.index - other.index)[0];
}

/** Whether the replicas that ran between two times may have lacked a majority of the voters. */
export function mayLackMajority(history: History, fromMs: number, toMs: number): boolean {
  const recovery = recoveryOf(history);
  if (recovery && fromMs <= recovery.at && (firstFatalLossOf(history)?.at ?? never) <= toMs) return true;
  const absent = absentSlots(history, fromMs, toMs);
  if (absent.length === 0) return false;
  // A replica that drains may pass its vote on, so the queue may need one that has left while another was absent.
  // A slot that has never run counts from the start, because a first start waits for all directories.
  const lastEndOf = (slot: number): number => {
    const last = replicasOf(history)
      .filter(hasContacts)
      .findLast(({ spawned, ready }) => spawned.slot === slot && (ready?.at ?? never) <= fromMs);
    return last === undefined ? 0 : (last.ending?.at ?? fromMs);
  };
  const sinceMs = Math.min(fromMs, ...absent.map(lastEndOf)) - repairMs;
  return absentSlots(history, sinceMs, toMs).length > toleratedOf(history);
}
