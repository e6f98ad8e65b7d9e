/** Checks that accepted jobs are not lost. */

import { detectionMs, hadEnding, hadOutage } from "../common/checks/conditions.ts";
import { type Violation, violation } from "../common/checks/violation.ts";
import { type History, isBefore, type LineOf, type ProcessRecord } from "../common/history.ts";
import { drainMsOf, handoverTargetsOf, mayHaveLostAllCopies, replicasOf, transitMs } from "./conditions.ts";
import { auditOf, callsOf, isSuccess, type JobRecord, jobsOf } from "./jobs.ts";
import { mayBeTrimmed } from "./retention.ts";

/** What became of the accepted jobs of some runs. */
export interface JobTally {
  accepted: number;
  /** The jobs whose loss would have been excused, because faults may have destroyed all their copies. */
  atRisk: number;
  /** The jobs at risk that were lost, and that no drain has named. */
  excused: number;
  /** The jobs that were lost, and that a drain has named. */
  reported: number;
  /** The jobs that have succeeded more than once. */
  repeated: number;
}

/** The jobs that must be accounted for when the failed list is read. */
function acceptedJobs(history: History): JobRecord[] {
  const audit = auditOf(history);
  return audit === undefined ? [] : jobsOf(history).filter(({ adds }) => isBefore(adds[0]?.called, audit));
}

function isLost(history: History, job: JobRecord): boolean {
  const { runs, removes, displacers, failed } = job;
  return (
    !runs.some(isSuccess) &&
    removes.length + displacers.length === 0 &&
    failed === undefined &&
    !mayBeTrimmed(history, job)
  );
}

/** The accepted jobs that are gone without a result, whatever the cause. */
function lostJobsOf(history: History): JobRecord[] {
  return acceptedJobs(history).filter((job) => isLost(history, job));
}

function isReported({ processes }: History, { id }: JobRecord, before?: LineOf): boolean {
  return processes.some(({ storageEvents }) =>
    storageEvents.some((line) => isBefore(line, before) && line.unsaved.includes(id)),
  );
}

function isAtRisk(history: History, job: JobRecord, audit: LineOf): boolean {
  const [from, to] = [job.adds[0]!.called, job.runs.find(isSuccess)?.ended ?? audit];
  return mayHaveLostAllCopies(history, from, to, (process) => crashedWhileStranded(history, process, job));
}

/**
 * Whether a job has crashed the last replica in memory, which was right to start it during its drain. Such a replica
 * can't know that a successor will come, nor that a job is poison. But a job that has met a crash must not put one at
 * risk that has not.
 */
function crashedWhileStranded(history: History, process: ProcessRecord, atRisk: JobRecord): boolean {
  const { slot, ending, killed, runs } = process;
  if (slot.store !== "memory" || ending?.how !== "drain" || killed?.how !== "poison") return false;
  if (handoverTargetsOf(history, process).length > 0) return false;
  return runs.some(({ call, began, ended }) => {
    if (!call.plan.crashes || ended !== undefined || !isBefore(ending, began)) return false;
    const hadMetCrash = (id: string | undefined): boolean =>
      history.processes.some(
        (one) => isBefore(one.exited, began) && one.runs.some((run) => run.began.job === id && run.ended === undefined),
      );
    return !hadMetCrash(began.job) || hadMetCrash(atRisk.id);
  });
}

/**
 * An accepted job succeeds, is removed, or ends in the failed list. Only a report of its loss excuses it, or faults that
 * were enough to destroy `copies` of it.
 */
export function* noJobLost(history: History): Iterable<Violation> {
  const audit = auditOf(history)!;
  for (const job of lostJobsOf(history)) {
    const { called, settled } = job.adds[0]!;
    if (!isReported(history, job, audit) && !isAtRisk(history, job, audit))
      yield violation("no job lost", `${job.name} is gone after ${job.runs.length} runs`, called, settled!);
  }
}

/** Counts what became of the accepted jobs, which shows how much {@link noJobLost} has excused. */
export function tallyJobs(history: History): JobTally {
  const [jobs, audit] = [acceptedJobs(history), auditOf(history)!];
  const atRisk = jobs.filter((job) => isAtRisk(history, job, audit));
  return {
    accepted: jobs.length,
    atRisk: atRisk.length,
    excused: atRisk.filter((job) => isLost(history, job) && !isReported(history, job, audit)).length,
    reported: jobs.filter((job) => isLost(history, job) && isReported(history, job, audit)).length,
    repeated: jobs.filter(({ runs }) => runs.filter(isSuccess).length > 1).length,
  };
}

/**
 * A drain gives up jobs only if it can't save them, and then it rejects. If no replica has a file, the final drains
 * name every job that is left.
 */
export function* drainReportsLosses(history: History): Iterable<Violation> {
  const replicas = replicasOf(history);
  for (const process of replicas) {
    const { number, slot, ending, closed, storageEvents } = process;
    const report = storageEvents.find(({ unsaved }) => unsaved.length > 0);
    if (ending?.how !== "drain" || closed === undefined || report === undefined) continue;
    const hasFile = slot.store === "directory" && !hadOutage(history, ending.at, closed.at);
    if (closed.code === "resolved")
      yield violation(
        "drain reports losses",
        `the drain of peer ${number} resolved despite unsaved jobs`,
        report,
        closed,
      );
    else if (hasFile || handoverTargetsOf(history, process).length > 0)
      yield violation("drain reports losses", `peer ${number} gave up jobs that it could have saved`, ending, report);
    else if (hasLeftEarly(history, process))
      yield violation("drain reports losses", `peer ${number} did not wait for its replacement`, ending, report);
  }
  const { shutdown } = history.phases;
  if (shutdown === undefined || replicas.some(({ slot, exited }) => slot.store === "directory" || !exited)) return;
  const parked = callsOf(history, "add").at(-1)!;
  const keepsFailed = history.plan.features?.settings.keepFailed?.ageMs === undefined;
  for (const job of jobsOf(history).filter(({ failed, adds }) => (failed && keepsFailed) || adds.includes(parked))) {
    if (!isReported(history, job))
      yield violation("drain reports losses", `no drain has named ${job.name}`, shutdown, history.last);
  }
}

/** Whether a drain has ended before its timeout, although it knew other peers and a replica was still to come in time. */
function hasLeftEarly(history: History, process: ProcessRecord): boolean {
  const { ending, closed, memberEvents } = process;
  const deadlineMs = ending!.at + drainMsOf(process) - transitMs(history);
  return (
    closed!.at < deadlineMs &&
    !hadOutage(history, ending!.at, closed!.at) &&
    memberEvents.some((line) => line.event === "join" && isBefore(line, ending)) &&
    replicasOf(history).some(({ ready }) => ready !== undefined && isBefore(closed, ready) && ready.at < deadlineMs)
  );
}

/** A drain that resolves has finished its handlers and calls. A drain that times out needs a cause. */
export function* drainFinishes(history: History): Iterable<Violation> {
  for (const process of history.processes) {
    const { number, ending, closed, runs, calls, slot } = process;
    if (ending?.how !== "drain" || closed === undefined || slot.isBystander) continue;
    const cutOff = calls.find(({ plan, settled }) => plan.kind === "add" && (settled?.code ?? "closed") === "closed");
    const unfinished = runs.find(({ ended }) => isBefore(closed, ended))?.call ?? cutOff;
    if (closed.code === "resolved" && unfinished)
      yield violation(
        "graceful shutdown",
        `peer ${number} drained before the end of ${unfinished.name}`,
        unfinished.called,
        closed,
      );
    if (closed.code === "resolved" || closed.code === "storage" || hadOutage(history, ending.at, closed.at)) continue;
    // If another replica has ended, the process's calls and results may have waited for missing copies.
    const hadShortage = hadEnding(history, ending.at, closed.at, (one) => one.slot.store !== undefined);
    const leavesNoTime = ({ at }: { at: number }): boolean => at + transitMs(history) >= ending.at + drainMsOf(process);
    const hadCalls = calls.some(
      ({ settled }) => isBefore(ending, settled) && (settled?.code !== "resolved" || leavesNoTime(settled)),
    );
    const hadLongJob = runs.some(({ ended }) => leavesNoTime(ended ?? closed));
    // A process that has just started needs some seconds to find the others, which a short timeout does not allow.
    const wasJoining = closed.at - (process.ready ?? closed).at < detectionMs;
    if ((hadShortage && hadCalls) || hadLongJob || (wasJoining && isBefore(ending, process.ready))) continue;
    yield violation("graceful shutdown", `the drain of peer ${number} failed without a cause`, ending, closed);
  }
}
