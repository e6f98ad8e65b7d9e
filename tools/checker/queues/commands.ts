/** Checks of `retry`, `remove`, `pause` and deduplication, and of the errors of all calls. */

import { computedMs, detectionMs, hadOutage } from "../common/checks/conditions.ts";
import { type Violation, violation } from "../common/checks/violation.ts";
import { type CallRecord, type HandlerRun, type History, isBefore, type LineOf } from "../common/history.ts";
import {
  copiesOf,
  maxJobsOf,
  mayHaveForgotten,
  replicasOf,
  steadyReplicas,
  transitMs,
  wasDisturbed,
} from "./conditions.ts";
import { auditOf, callsOf, isSuccess, jobsOf, mayActBetween } from "./jobs.ts";
import { mayLackMajority } from "./majorities.ts";
import { isSingleServer } from "./model/periods.ts";
import { mayBeTrimmed } from "./retention.ts";

const wrong = (text: string, one: LineOf, other: LineOf): Violation =>
  violation("commands take effect", text, one, other);

/**
 * Whether a run has started in spite of a resolved call: its leader must have known of the call, and can't have sent
 * the job before.
 */
export function defies(history: History, { began }: HandlerRun, { called, settled }: CallRecord): boolean {
  const lateMs = began.at - settled!.at - transitMs(history);
  return (
    lateMs > 0 &&
    lateMs > computedMs(history.processes, called.at, began.at) &&
    !mayHaveForgotten(history, called, began.at)
  );
}

/** A removed job neither starts nor appears in the failed list, and a retried job runs again. */
export function* retryAndRemove(history: History): Iterable<Violation> {
  const audit = auditOf(history);
  if (audit === undefined) return;
  for (const job of jobsOf(history)) {
    const { name, runs, removes, displacers, retries, failed } = job;
    for (const remove of removes.filter(({ settled }) => settled?.code === "resolved")) {
      const { called, settled } = remove;
      if (!settled!.isFound && wasDisturbed(history, 0, settled!.at)) continue;
      const late = runs.find((run) => defies(history, run, remove));
      if (late) yield wrong(`${name} started after its removal`, settled!, late.began);
      if (failed && !failed.isDoubtful && !mayHaveForgotten(history, called, audit.at - 1))
        yield wrong(`${name} is listed after its removal`, called, settled!);
    }
    for (const { called, settled } of removes.length + displacers.length === 0 ? retries : []) {
      if (called.job === undefined) continue;
      if (settled?.code !== "resolved" || (!settled.isFound && (retries.length > 1 || mayBeTrimmed(history, job))))
        continue;
      if (!runs.some(({ began }) => isBefore(called, began)) && !wasDisturbed(history, called.at, audit.at - 1))
        yield wrong(`${name} did not run after its retry`, called, settled);
    }
  }
}

/** No job starts between `pause` and `resume`. */
export function* pauseHolds(history: History): Iterable<Violation> {
  const resumes = callsOf(history, "resume");
  for (const pause of callsOf(history, "pause").filter(({ settled }) => settled?.code === "resolved")) {
    const late = [...history.runs.values()].find(
      (run) => !resumes.some((resume) => mayActBetween(resume, pause.called, run.began)) && defies(history, run, pause),
    );
    if (late) yield wrong(`job ${late.began.job} started during a pause`, pause.settled!, late.began);
  }
}

/** At the end, the queue is paused only if a `pause` may have come last. */
export function* resumeHolds(history: History): Iterable<Violation> {
  const { survivors, last } = history;
  const state = survivors.find((one) => one.state?.queue?.status?.isPaused)?.state;
  const resumes = callsOf(history, "resume").filter(({ settled }) => settled?.code === "resolved");
  const mayBeLast = (pause: CallRecord): boolean =>
    resumes.every(({ called }) => mayActBetween(pause, called, last)) ||
    (!isSingleServer(history, pause.called, last) && mayHaveForgotten(history, pause.called, last.at));
  if (state && !callsOf(history, "pause").some(mayBeLast))
    yield wrong("the queue is still paused", resumes.at(-1)?.called ?? state, state);
}

/** `add` returns the id of an unfinished job with the same key, and never that of any other job. */
export function* deduplication(history: History): Iterable<Violation> {
  const keyed = callsOf(history, "add").filter(({ plan, settled }) => plan.dedupeKey && settled?.job);
  const jobs = jobsOf(history);
  const retried = new Set(jobs.flatMap(({ id, retries }) => (retries.length > 0 ? id : [])));
  for (const { name, id, adds, runs, removes } of jobs.filter((job) => job.adds.length > 0)) {
    const first = runs[0]?.call ?? adds[0]!;
    const key = first.plan.dedupeKey;
    // A retained job keeps its `key`, but not its `dedupeKey`.
    const keepsKey = first.plan.key !== undefined && history.plan.features?.settings.keepCompleted !== undefined;
    const success = keepsKey ? undefined : runs.find(isSuccess)?.ended;
    for (const { plan, called, settled } of adds.filter((add) => add !== first)) {
      if ((key ?? first.plan.key) === undefined || plan.dedupeKey !== key || plan.key !== first.plan.key)
        yield wrong(`unrelated calls have added ${name}`, first.called, settled!);
      else if (success && success.at + detectionMs < called.at && !wasDisturbed(history, success.at, settled!.at))
        yield wrong(`the finished ${name} still holds its key`, success, settled!);
    }
    const last = runs.at(-1);
    if (key === undefined || last === undefined || retried.has(id) || removes.length > 0) continue;
    for (const { plan, called, settled } of keyed) {
      if (plan.dedupeKey !== key || settled!.job === id || retried.has(settled!.job!)) continue;
      if (
        isBefore(adds[0]!.settled, called) &&
        isBefore(settled, last.ended) &&
        !wasDisturbed(history, 0, (last.ended ?? history.last).at)
      )
        yield wrong(`job ${settled!.job} has the key of the unfinished ${name}`, adds[0]!.settled!, settled!);
    }
  }
}

/** Each rejection is explained by a fault or a limit. */
export function* errorsHaveCauses(history: History): Iterable<Violation> {
  for (const call of history.calls.values()) {
    const { name, called, settled } = call;
    if (settled !== undefined && settled.code !== "resolved" && !hasCause(history, call, settled))
      yield violation("result or stated error", `${name} failed with ${settled.code} without a cause`, called, settled);
  }
}

function hasCause(history: History, { plan, caller, called }: CallRecord, settled: LineOf<"settled">): boolean {
  // A recovery is refused while a majority is in reach.
  if (plan.kind === "recover") return settled.code === "failed";
  if (settled.code === "busy") return unfinishedMax(history, called, settled) > maxJobsOf(history);
  if (settled.code === "closed") return isBefore(caller.ending, settled);
  if (settled.code !== "timeout") return false;
  const sinceMs = settled.at - detectionMs;
  return (
    hadOutage(history, called.at, settled.at) ||
    mayLackMajority(history, sinceMs, settled.at) ||
    steadyReplicas(history, sinceMs, settled.at).length < copiesOf(history).max ||
    replicasOf(history).some(({ killed }) => isBefore(killed, settled) && killed!.at >= sinceMs)
  );
}

/** The most jobs that may have counted toward `maxJobs` during a call. Completed jobs never do, even if retained. */
function unfinishedMax(history: History, called: LineOf, settled: LineOf): number {
  const calls = [...callsOf(history, "add"), ...callsOf(history, "schedule")].filter((call) =>
    isBefore(call.called, settled),
  );
  const jobs = jobsOf(history).filter(({ runs }) => isBefore(runs[0]?.began, settled));
  const completed = jobs.filter(({ runs }) => {
    const ended = runs.find(isSuccess)?.ended;
    return ended && ended.at + detectionMs < called.at && !wasDisturbed(history, ended.at, settled.at);
  });
  return calls.length + jobs.filter(({ runs }) => runs[0]!.began.due).length - completed.length;
}
