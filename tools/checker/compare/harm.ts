/** Counts what an application has suffered in a run, whether or not a fault excuses it. */
import { type CallRecord, type History, isBefore, type LineOf, type ProcessRecord } from "../common/history.js";
import { isKind, isSubscribed, messageKinds, modelOf } from "../common/plan.js";
import { lostJobsOf } from "../queues/durability.js";
import { isSuccess, jobsOf } from "../queues/jobs.js";

/** The kinds of harm. `docs/internals/checker.md` defines each. */
export const measures = ["failedCalls", "gaps", "lostMessages", "falseDeaths", "repeatedJobs", "lostJobs"] as const;

/** The name of one kind of harm. */
export type Measure = (typeof measures)[number];

/** The counts of one run, or of several. */
export type Harm = Readonly<Record<Measure, number>>;

/**
 * Counts the harm in a run. Undefined if the run has stalled or crashed before its shutdown, because it would then seem
 * to have done less harm.
 */
export function harmOf(history: History): Harm | undefined {
  const { plan, phases, failures, processes } = history;
  if (phases.shutdown === undefined || failures.length > 0) return undefined;
  const calls = [...history.calls.values()];
  const isQueue = plan.queue !== undefined;
  const jobs = isQueue ? jobsOf(history) : calls.filter((call) => call.plan.kind === "job");
  const failedDrains = processes.filter(({ closed }) => closed !== undefined && closed.code !== "resolved");
  return {
    failedCalls: calls.filter(hasFailed).length + failedDrains.length,
    gaps: processes.flatMap(({ gaps }) => gaps).length,
    lostMessages: calls.flatMap((call) => readersWithout(history, call)).length,
    falseDeaths: history.lines.filter((line) => isFalseDeath(history, line)).length,
    repeatedJobs: jobs.filter(({ runs }) => runs.filter(isSuccess).length > 1).length,
    lostJobs: isQueue ? lostJobsOf(history).length : 0,
  };
}

/** Whether a call was rejected, other than with the error that its handler's script asks for. */
function hasFailed({ plan, settled }: CallRecord): boolean {
  return settled !== undefined && settled.code !== "resolved" && settled.code !== modelOf(plan).outcome;
}

function isFalseDeath({ byName }: History, line: LineOf): boolean {
  const subject = line.event === "dead" ? byName.get(line.subject) : undefined;
  return subject !== undefined && isBefore(line, subject.ending);
}

/** The processes that have missed a confirmed message, although they listened from before it until the shutdown. */
function readersWithout({ processes, phases }: History, { plan, called, settled, runs }: CallRecord): ProcessRecord[] {
  if (!isKind(plan, ...messageKinds) || settled?.code !== "resolved") return [];
  return processes.filter(
    (one) =>
      isSubscribed(one.slot, plan) &&
      (called.to === undefined || called.to === one.started?.name) &&
      isBefore(one.ready, called) &&
      isBefore(phases.shutdown, one.ending) &&
      !runs.some(({ process, began }) => process === one && began.reader === "listener"),
  );
}
