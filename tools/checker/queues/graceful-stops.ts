/** Checks that a graceful stop costs a job nothing. */
import { endedAbruptly, hadEnding, hadOutage } from "../common/checks/conditions.ts";
import { type Violation, violation } from "../common/checks/violation.ts";
import { type HandlerRun, type History, isBefore, type ProcessRecord } from "../common/history.ts";
import { copiesOf, drainMsOf, mayHaveDiverged, replicasOf, steadyReplicas, transitMs } from "./conditions.ts";
import { isSuccess, jobsOf } from "./jobs.ts";
import { isDamaged, volumeOf, volumesAt } from "./volumes.ts";

/** Whether the timeout of its worker's drain has cut a run short. */
export function wasInterrupted({ process, ended, call }: HandlerRun): boolean {
  const { ending, killed, closed } = process;
  if (ending?.how !== "drain" || killed !== undefined || closed === undefined || call.plan.timeoutMs) return false;
  return ended === undefined || (ended.isAborted === true && ended.at >= ending.at + drainMsOf(process) / 2);
}

/** A job that a draining worker gives up has not failed. It runs again, with the same attempt number. */
export function* interruptionIsFree(history: History): Iterable<Violation> {
  const isKilled = ({ ending, killed }: ProcessRecord): boolean => killed !== undefined || ending!.how !== "drain";
  for (const { name, runs, failed, retries } of jobsOf(history)) {
    for (const [index, run] of runs.entries()) {
      if (!wasInterrupted(run) || retries.length > 0) continue;
      const [closed, next] = [run.process.closed!, runs[index + 1]];
      const [fromMs, toMs] = [run.began.at, next?.began.at ?? closed.at];
      const wasHeard = steadyReplicas(history, closed.at - transitMs(history), closed.at).length > 0;
      if (!wasHeard || hadEnding(history, fromMs, toMs, isKilled) || mayHaveDiverged(history, fromMs, toMs)) continue;
      if (next === undefined ? failed !== undefined : next.began.attempt !== run.began.attempt)
        yield violation("attempts count", `a drain has cost ${name} an attempt`, run.began, next?.began ?? closed);
    }
  }
}

/**
 * If all replicas have files and all drains resolve, no finished job runs again, even after all processes have stopped.
 * A leader can know of a completion only once the file that has it is back, so earlier starts are excused.
 */
export function* gracefulStopRepeatsNothing(history: History): Iterable<Violation> {
  if (replicasOf(history).some(({ slot }) => slot.store !== "directory")) return;
  for (const { name, runs } of jobsOf(history)) {
    const run = runs.find(isSuccess);
    const next = runs.find(({ began }) => isBefore(run?.ended, began));
    if (run === undefined || next === undefined) continue;
    const toMs = next.began.at;
    const hadFault =
      hadOutage(history, 0, toMs) || hadEnding(history, 0, toMs, (one) => endedAbruptly(one) || isDamaged(one));
    if (hadFault || mayHaveDiverged(history, runs[0]!.began.at, run.ended!.at)) continue;
    const volumes = new Set(volumesAt(history, toMs));
    const back = steadyReplicas(history, toMs - transitMs(history), toMs).filter(
      (one) =>
        next.process.memberEvents.some(
          ({ subject, at }) => subject === one.started!.name && at <= toMs - transitMs(history),
        ) || one === next.process,
    );
    if (volumes.size <= copiesOf(history).min || new Set(back.map(volumeOf)).size === volumes.size)
      yield violation("no job repeated", `${name} ran again after a graceful stop`, run.began, next.began);
  }
}
