/** Checks of what a replica receives when it joins, and of what it reports when it leaves. */
import { hadOutage } from "../common/checks/conditions.ts";
import { type Violation, violation } from "../common/checks/violation.ts";
import { type CallRecord, type History, isBefore, type ProcessRecord } from "../common/history.ts";
import { replicasOf, transitMs, wasDisturbed } from "./conditions.ts";
import { copiesOfJob } from "./copies.ts";
import { callsOf } from "./jobs.ts";

/** Generous allowances: for each job's other fields, states and message headers, and for each session. */
const overheadBytes = 2_000;
const sessionBytes = 20_000;
/** A job that is added during a rollout may be sent to each leader in turn, and then be replicated. */
const resendsMax = 5;

/** Without faults, a new replica receives each job of the backlog once, however many old replicas leave. */
export function* eachJobIsSentOnce(history: History): Iterable<Violation> {
  const replicas = replicasOf(history);
  const adds = [...callsOf(history, "add"), ...callsOf(history, "update")];
  const scheduledRuns = callsOf(history, "schedule").flatMap(({ runs }) => runs).length;
  for (const replica of replicas) {
    const { number, spawned, holdings, runs } = replica;
    const last = holdings.findLast((line) => isBefore(line, history.phases.shutdown));
    if (last === undefined || wasDisturbed(history, spawned.at, last.at)) continue;
    const bytesOf = ({ plan }: CallRecord): number => (plan.bytes ?? 0) + overheadBytes;
    // A standby that has dropped its copy needs it again when it becomes a follower.
    const timesOf = ({ settled }: CallRecord): number =>
      settled?.job !== undefined && isBefore(settled, spawned) ? timesStored(replica, settled.job) : resendsMax;
    const listed = new Set(replica.calls.flatMap(({ settled }) => settled?.completed?.map(({ job }) => job) ?? []));
    const read = replica.calls.flatMap(({ settled }) => history.calls.get(settled?.sighting?.writer ?? "") ?? []);
    const allowedBytes =
      read.reduce((sum, writer) => sum + bytesOf(writer), 0) +
      adds.reduce((sum, add) => sum + (listed.has(add.settled?.job ?? "") ? bytesOf(add) : 0), 0) +
      adds.reduce((sum, add) => sum + timesOf(add) * bytesOf(add), 0) +
      runs.reduce((sum, { call }) => sum + bytesOf(call), 0) +
      scheduledRuns * resendsMax * overheadBytes +
      replicas.length * sessionBytes;
    // Reading the failed list fetches payloads too.
    if (last.receivedBytes > 1.5 * allowedBytes && !replica.calls.some(({ plan }) => plan.kind === "retry"))
      yield violation(
        "each job is sent once",
        `peer ${number} has received ${last.receivedBytes} bytes, and needed at most ${allowedBytes}`,
        spawned,
        last,
      );
  }
}

function timesStored({ holdings }: ProcessRecord, id: string): number {
  return Math.max(1, holdings.filter(({ stored }) => stored.includes(id)).length);
}

/** Operators add the jobs of a loss report again, so a report must name no job that a reachable replica keeps. */
export function* reportNamesOnlyLosses(history: History): Iterable<Violation> {
  for (const process of replicasOf(history)) {
    for (const report of process.storageEvents.filter(({ unsaved }) => unsaved.length > 0)) {
      const sinceMs = report.at - transitMs(history);
      if (hadOutage(history, sinceMs, report.at)) continue;
      const kept = report.unsaved
        .flatMap((id) => copiesOfJob(history, id))
        .find(
          ({ holder, from, until }) =>
            from.at <= sinceMs &&
            isBefore(report, until) &&
            isBefore(report, holder.ending) &&
            process.memberEvents.some(({ subject, at }) => subject === holder.started!.name && at <= sinceMs),
        );
      if (kept !== undefined)
        yield violation(
          "drain reports losses",
          `peer ${process.number} reports a job as lost that peer ${kept.holder.number} keeps`,
          kept.from,
          report,
        );
    }
  }
}
