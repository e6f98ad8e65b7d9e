/** Checks of what a replica receives when it joins, and of what it reports when it leaves. */
import { hadOutage } from "../common/checks/conditions.ts";
import { type Violation, violation } from "../common/checks/violation.ts";
import { type CallRecord, type History, isBefore } from "../common/history.ts";
import { replicasOf, steadyReplicas, transitMs, wasDisturbed } from "./conditions.ts";
import { auditOf, callsOf, jobsOf } from "./jobs.ts";

/** Generous allowances: for each job's other fields, states and message headers, and for each session. */
const overheadBytes = 2_000;
const sessionBytes = 20_000;
/** A snapshot has a page for each table and index, even without jobs. */
const emptyDatabaseBytes = 131_072;
/** A job that is added during a rollout may be sent to each leader in turn, and then be replicated. */
const resendsMax = 5;

/** Without faults, a new replica receives each job of the backlog once, however many old replicas leave. */
export function* eachJobIsSentOnce(history: History): Iterable<Violation> {
  const replicas = replicasOf(history);
  const adds = [...callsOf(history, "add"), ...callsOf(history, "update")];
  const scheduledRuns = callsOf(history, "schedule").flatMap(({ runs }) => runs).length;
  for (const replica of replicas) {
    const { number, spawned, traffic, runs } = replica;
    const last = traffic.findLast((line) => isBefore(line, history.phases.shutdown));
    if (last === undefined || wasDisturbed(history, spawned.at, last.at)) continue;
    const bytesOf = ({ plan }: CallRecord): number => (plan.bytes ?? 0) + overheadBytes;
    const timesOf = ({ settled }: CallRecord): number => (isBefore(settled, spawned) ? 1 : resendsMax);
    const listed = new Set(replica.calls.flatMap(({ settled }) => settled?.completed?.map(({ job }) => job) ?? []));
    const read = replica.calls.flatMap(({ settled }) => history.calls.get(settled?.sighting?.writer ?? "") ?? []);
    const allowedBytes =
      read.reduce((sum, writer) => sum + bytesOf(writer), 0) +
      adds.reduce((sum, add) => sum + (listed.has(add.settled?.job ?? "") ? bytesOf(add) : 0), 0) +
      adds.reduce((sum, add) => sum + timesOf(add) * bytesOf(add), 0) +
      runs.reduce((sum, { call }) => sum + bytesOf(call), 0) +
      scheduledRuns * resendsMax * overheadBytes +
      replicas.length * sessionBytes;
    const limitBytes = emptyDatabaseBytes + 1.5 * allowedBytes;
    // Reading the failed list fetches payloads too.
    if (last.totalBytes > limitBytes && !replica.calls.some(({ plan }) => plan.kind === "retry"))
      yield violation(
        "each job is sent once",
        `peer ${number} has received ${last.totalBytes} bytes, and needed at most ${limitBytes}`,
        spawned,
        last,
      );
  }
}

/**
 * Operators add the jobs of a loss report again, so a report must name no job that a reachable replica keeps. Such a job
 * shows when it starts later, or is in the final failed list.
 */
export function* reportNamesOnlyLosses(history: History): Iterable<Violation> {
  const jobs = new Map(jobsOf(history).map((job) => [job.id, job]));
  for (const process of replicasOf(history)) {
    for (const report of process.storageEvents.filter(({ unsaved }) => unsaved.length > 0)) {
      const [sinceMs, untilMs] = [report.at - transitMs(history), report.at + transitMs(history)];
      const hasKeeper = steadyReplicas(history, sinceMs, report.at).some(({ started }) =>
        process.memberEvents.some(({ subject, at }) => subject === started!.name && at <= sinceMs),
      );
      if (!hasKeeper || hadOutage(history, sinceMs, untilMs)) continue;
      for (const { name, runs, failed } of report.unsaved.flatMap((id) => jobs.get(id) ?? [])) {
        const sign = runs.find(({ began }) => began.at > untilMs)?.began ?? (failed && auditOf(history));
        if (sign === undefined || !isBefore(report, sign)) continue;
        yield violation(
          "drain reports losses",
          `peer ${process.number} reports ${name} as lost, but it is kept`,
          report,
          sign,
        );
      }
    }
  }
}
