/** The checks of a finished history of the workload `machines`. */
import { type Violation, violation } from "../common/checks/violation.ts";
import type { CallRecord, HandlerRun, History } from "../common/history.ts";
import { repairMs, transitMs } from "../queues/conditions.ts";
import { callsOf, isSuccess } from "../queues/jobs.ts";
import { resultIn } from "../queues/model/intervals.ts";
import { jobSubjects } from "../queues/model/job-subjects.ts";
import type { Period } from "../queues/model/periods.ts";
import { registerSubject, registersOf } from "../queues/model/registers.ts";
import type { Coverage } from "../queues/model/single-server.ts";
import type { Subject } from "../queues/model/subject.ts";
import type { Deployment } from "./deployment.ts";
import { monthMs } from "./load.ts";

/** A wrong clock excuses no early start. A leader learns the queue's time from messages, which take a while. */
function earlyMsOf({ plan }: History): number {
  return 2 + 2 * plan.latencyMaxMs;
}

function subjectsIn(history: History, period: Period): Subject[] {
  return [
    ...jobSubjects(history, period, { earlyMs: earlyMsOf(history) }),
    ...registersOf(history).map((register) => registerSubject(history, period, register)),
  ];
}

/** The calls, reads and starts of each key and schedule follow the sequential model of the workload `queues`. */
export function likeASingleServer({ cluster: { history }, excuses }: Deployment): Violation[] {
  return excuses.periods.flatMap((period) => subjectsIn(history, period)).flatMap((subject) => subject.check() ?? []);
}

/** Counts the calls that {@link likeASingleServer} has checked. */
export function coverageOf({ cluster: { history }, excuses }: Deployment): Coverage {
  const checked = excuses.periods.flatMap((period) =>
    subjectsIn(history, period).flatMap(({ calls }) => calls.filter((call) => resultIn(history, period, call))),
  );
  const confirmed = [...history.calls.values()].filter(({ settled }) => settled?.code === "resolved");
  return { confirmed: confirmed.length, checked: new Set(checked).size };
}

/** The jobs that no other call changes. Unlike the model, their checks also span merges and recoveries. */
function undisputedJobs(history: History): CallRecord[] {
  return callsOf(history, "add").filter(({ plan }) => plan.key!.startsWith("job-"));
}

/** The accepted jobs that no recovery may have lost. */
export function owedJobs({ cluster, excuses }: Deployment): CallRecord[] {
  return undisputedJobs(cluster.history).filter(
    ({ plan, called, settled }) =>
      settled?.code === "resolved" && !excuses.forKeys([plan.key!]).covers("loss", called.at, settled.at),
  );
}

/** A job with a long delay still waits at the last read, and has kept its date. */
export function* delayedJobsStay(deployment: Deployment): Iterable<Violation> {
  const { history } = deployment.cluster;
  const reads = callsOf(history, "get").filter(
    ({ called }) => called.index > (history.phases.probe?.index ?? Infinity),
  );
  for (const { plan, called, settled } of owedJobs(deployment).filter((job) => job.plan.delayMs === monthMs)) {
    const read = reads.find((one) => one.plan.key === plan.key)?.settled;
    if (read?.code !== "resolved") continue;
    if (read.sighting?.state !== "delayed") {
      yield violation("no job lost", `${plan.key} is ${read.sighting?.state ?? "gone"}`, settled!, read);
      continue;
    }
    let addedMs = read.at + read.sighting.dueInMs! - monthMs;
    for (const { at, outage } of history.outages) if (outage.do === "skip" && at > called.at) addedMs += outage.byMs;
    if (addedMs < called.at - transitMs(history) || addedMs > settled!.at + transitMs(history))
      yield violation("dates are kept", `${plan.key} has moved by ${addedMs - called.at} ms`, settled!, read);
  }
}

/** No job starts before its delay is over. */
export function* noEarlyStart({ cluster: { history } }: Deployment): Iterable<Violation> {
  for (const { plan, called, runs } of undisputedJobs(history))
    if (runs[0] && runs[0].began.at < called.at + plan.delayMs! - earlyMsOf(history))
      yield violation("no early start", `${plan.key} has started early`, called, runs[0].began);
}

/** How long no process ran between two times. Nothing is repaired meanwhile. */
function downtimeMs({ processes }: History, fromMs: number, toMs: number): number {
  let [downMs, upUntilMs] = [0, fromMs];
  for (const { spawned, exited } of processes) {
    downMs += Math.max(0, Math.min(spawned.at, toMs) - upUntilMs);
    upUntilMs = Math.max(upUntilMs, exited?.at ?? toMs);
  }
  return downMs;
}

/** A job, or a time of a schedule, runs again after a success only if a fault came before the result was stored. */
export function* noRepeats({ cluster: { history }, excuses }: Deployment): Iterable<Violation> {
  const successes = new Map<unknown, HandlerRun>();
  for (const run of history.runs.values()) {
    const { job, due, at } = run.began;
    const before = successes.get(due?.at ?? job);
    if (isSuccess(run)) successes.set(due?.at ?? job, run);
    if (before === undefined || excuses.covers("order", before.began.at, at)) continue;
    if (before.began.job !== job) yield violation("no run doubled", "one time has two runs", before.began, run.began);
    else if (!excuses.covers("repeats", at - repairMs - downtimeMs(history, before.began.at, at), at))
      yield violation("no job repeated", `job ${job} has run again`, before.ended!, run.began);
  }
}
