/**
 * When a leader must know a setting or a schedule. Both last for a whole run, so one early fault must not excuse every
 * later violation.
 */
import { type CallRecord, type History, isBefore, type LineOf } from "../common/history.ts";
import {
  copiesOf,
  handoverTargetsOf,
  isMergedAt,
  lagBeforeMs,
  mayHaveForgotten,
  mayHaveLostAllCopies,
  replicasOf,
  transitMs,
} from "./conditions.ts";
import { callsOf } from "./jobs.ts";
import { sentFrom } from "./model/intervals.ts";
import { isSingleServer } from "./model/periods.ts";
import { isDamaged, isDeletedWith } from "./volumes.ts";

/** Whether all copies may have ended between two lines, by faults or because the last replica had no successor. */
export function mayBeErased(history: History, from: LineOf, to: LineOf): boolean {
  const leavers = replicasOf(history).filter(
    ({ ending, exited }) => ending?.how === "drain" && isBefore(ending, to) && isBefore(from, exited),
  );
  return (
    mayHaveLostAllCopies(history, from, to) ||
    leavers.some(
      (one) =>
        (one.slot.store === "memory" || isDamaged(one) || isDeletedWith(history, one)) &&
        handoverTargetsOf(history, one).length === 0,
    )
  );
}

/** Whether the leader that started a job must have known of a call. */
export function mustKnow(history: History, call: CallRecord, line: LineOf<"began">): boolean {
  const { called, settled } = call;
  if (settled?.code !== "resolved" || settled.at + lagBeforeMs(history, line) >= line.at) return false;
  if (isSingleServer(history, called, line) && isBefore(settled, sentFrom(history, history.runs.get(line.run)!)))
    return true;
  if (mayBeErased(history, called, line)) return false;
  return (
    !mayHaveForgotten(history, called, line.at) || isMergedAt(history, line.at) || isEverywhere(history, call, line)
  );
}

/** Whether the plan's settings were in force when a job started. */
export function isConfigured(history: History, line: LineOf<"began">): boolean {
  return callsOf(history, "configure").some((call) => mustKnow(history, call, line));
}

/**
 * Whether every replica has stored a call, so that each side of a later partition knows it. That is certain only
 * without standbys and restarts.
 */
function isEverywhere(history: History, { called, settled }: CallRecord, line: LineOf): boolean {
  const replicas = replicasOf(history).filter(({ started }) => isBefore(started, line));
  return (
    replicas.length <= copiesOf(history).min + 1 &&
    replicas.every(({ ready }) => isBefore(ready, called)) &&
    !mayHaveForgotten(history, called, settled!.at + transitMs(history))
  );
}
