/** When a queue in data directories may wait for a majority, and when it may need an operator's recovery. */
import { hadOutage } from "../common/checks/conditions.js";
import { type History, isBefore, type LineOf, type ProcessRecord } from "../common/history.js";
import { copiesOf, repairMs, replicasOf, steadyReplicas } from "./conditions.js";
import { isDamaged, isDeletedWith, recoveryOf } from "./volumes.js";

const never = Number.POSITIVE_INFINITY;

/** The numbers of the slots that store the queue. Empty unless one of them has a data directory. */
function votingSlotsOf({ plan: { slots } }: History): number[] {
  if (slots.every(({ store }) => store !== "directory")) return [];
  return [...slots.keys()].filter((slot) => slots[slot]!.store !== undefined);
}

/** The slots that lacked a running replica at some moment between two times. */
function absentSlots(history: History, fromMs: number, toMs: number): number[] {
  const steady = steadyReplicas(history, fromMs, toMs).map(({ spawned }) => spawned.slot);
  return votingSlotsOf(history).filter((slot) => !steady.includes(slot));
}

/** How many replicas may be absent from a queue that has had all of them. */
function toleratedOf(history: History): number {
  const { min, max } = copiesOf(history);
  return Math.min(min - 1, votingSlotsOf(history).length - max);
}

/**
 * The first end of a replica that may have cost the majority for good. Its copy never comes back, and it is not certain
 * that a majority of the voters was left.
 */
export function firstFatalLossOf(history: History): LineOf<"ending"> | undefined {
  if (votingSlotsOf(history).length === 0) return undefined;
  // Zeros at the end of a file may also stand for confirmed calls, so its replica must give up its vote.
  const isGone = (process: ProcessRecord): boolean =>
    process.slot.store === "memory" ||
    process.ending!.disk === "zero-filled" ||
    isDamaged(process) ||
    isDeletedWith(history, process);
  const isFatal = ({ ending, exited }: ProcessRecord): boolean => {
    const [fromMs, toMs] = [ending!.at - repairMs, (exited ?? history.last).at];
    return absentSlots(history, fromMs, toMs).length > toleratedOf(history) || hadOutage(history, fromMs, toMs);
  };
  return history.processes
    .filter((one) => one.slot.store && isBefore(one.ending, history.phases.shutdown) && isGone(one) && isFatal(one))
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
  const lastEndOf = (slot: number): number =>
    replicasOf(history).findLast(({ spawned, ready }) => spawned.slot === slot && (ready?.at ?? never) <= fromMs)
      ?.ending?.at ?? 0;
  const sinceMs = Math.min(fromMs, ...absent.map(lastEndOf)) - repairMs;
  return absentSlots(history, sinceMs, toMs).length > toleratedOf(history);
}
