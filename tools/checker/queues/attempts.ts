/** Checks of when a job runs, and how often. */

import { computedMs, detectionMs, endedAbruptly, hadEnding } from "../common/checks/conditions.ts";
import { type Violation, violation } from "../common/checks/violation.ts";
import {
  type CallRecord,
  type HandlerRun,
  type History,
  isBefore,
  type LineOf,
  type ProcessRecord,
} from "../common/history.ts";
import { stalledError, stallsMax } from "./claiming-worker.ts";
import { isLastAttempt, retriesOf } from "./client.ts";
import { earlinessMs } from "./clocks.ts";
import { mayHaveDiverged, mayHaveForgotten, steadyReplicas, transitMs, wasDisturbed } from "./conditions.ts";
import { auditOf, isSuccess, type JobRecord, jobsOf, mayActBetween } from "./jobs.ts";
import { mayBeContested } from "./keys.ts";
import { isSingleServer } from "./model/periods.ts";

/** Jitter shortens a backoff to this share at most. */
const jitterMin = 0.75;
/** The documented default of the option `maxCrashes`. */
const maxCrashes = 5;

/** Consecutive runs of a job, where the leader that started the second must have known of the first. */
function* informedPairs(history: History): Iterable<readonly [JobRecord, HandlerRun, HandlerRun]> {
  for (const job of jobsOf(history)) {
    for (const [index, next] of job.runs.slice(1).entries()) {
      const run = job.runs[index]!;
      const endMs = (run.ended ?? next.began).at;
      const replicatedMs = Math.min(next.began.at, endMs + detectionMs);
      if (
        wasDisturbed(history, job.runs[0]!.began.at, replicatedMs) ||
        mayHaveForgotten(history, run.began, next.began.at)
      )
        continue;
      // A worker that leaves while no replica runs can't report its result.
      const { closed } = run.process;
      if (
        isBefore(closed, next.began) &&
        !run.process.slot.store &&
        steadyReplicas(history, endMs - transitMs(history), closed!.at).length === 0
      )
        continue;
      yield [job, run, next];
    }
  }
}

function mayBeRetried({ retries }: JobRecord, run: HandlerRun, next: HandlerRun): boolean {
  return retries.some((retry) => mayActBetween(retry, run.began, next.began));
}

function newDelaysOf({ updates }: JobRecord): CallRecord[] {
  return updates.filter(({ plan }) => plan.delayMs !== undefined);
}

/** Without faults, and in graceful rollouts, a job runs again only after it has failed. A stale file does not change that. */
export function* noJobRepeated(history: History): Iterable<Violation> {
  for (const [{ name }, run, next] of informedPairs(history)) {
    if (isSuccess(run) || isBefore(next.began, run.ended))
      yield violation("no job repeated", `${name} ran twice`, run.began, next.began);
  }
  for (const { name, runs, settled, plan } of history.calls.values()) {
    if (plan.kind === "schedule") continue;
    const id = ((plan.dedupeKey ?? plan.key) === undefined ? settled?.job : undefined) ?? runs[0]?.began.job;
    const other = runs.find(({ began }) => began.job !== id);
    if (other) yield violation("no job repeated", `${name} has two ids`, settled ?? runs[0]!.began, other.began);
  }
}

/** No job starts before its delay or its backoff is over. */
export function* noEarlyStart(history: History): Iterable<Violation> {
  for (const job of jobsOf(history)) {
    for (const { call, began, process } of job.runs) {
      // The simulator records a line at the time of its turn, whereas the process's clock has advanced by its computations.
      const earlierRuns = process.runs.filter((run) => isBefore(run.began, began));
      const aheadMs = computedMs([{ ...process, runs: earlierRuns }], began.at, began.at);
      const isOver = ({ called, plan }: CallRecord): boolean =>
        began.at + aheadMs + earlinessMs(history, called.at, began.at) >= called.at + (plan.delayMs ?? 0);
      // Retrying a doubtful job ends its delay too.
      if (![call, ...job.retries, ...newDelaysOf(job)].some(isOver))
        yield violation("no early start", `${job.name} started during its delay`, call.called, began);
    }
  }
  for (const [job, run, next] of informedPairs(history)) {
    if (run.ended?.event !== "threw" || mayBeRetried(job, run, next)) continue;
    if (newDelaysOf(job).some((update) => mayActBetween(update, run.began, next.began))) continue;
    const { initialMs, maxMs } = retriesOf(run.call.plan).backoff;
    if (
      next.began.at + earlinessMs(history, run.ended.at, next.began.at) <
      run.ended.at + jitterMin * Math.min(maxMs, initialMs * 2 ** (run.began.attempt! - 1))
    )
      yield violation("no early start", `${job.name} started during its backoff`, run.ended, next.began);
  }
}

/** Attempts are numbered consecutively up to their limit, also if each one kills its process. */
export function* attemptsCount(history: History): Iterable<Violation> {
  for (const { call, began } of history.runs.values()) {
    if (began.attempt! > retriesOf(call.plan).attempts)
      yield violation("attempts count", `job ${began.job} has too many attempts`, call.called, began);
  }
  for (const [job, run, next] of informedPairs(history)) {
    const isInOrder = isLastAttempt(run)
      ? next.began.attempt === 1 && mayBeRetried(job, run, next)
      : next.began.attempt === run.began.attempt! + 1;
    if (run.ended?.event === "threw" && !isInOrder)
      yield violation(
        "attempts count",
        `${job.name} has attempt ${next.began.attempt} after ${run.began.attempt}`,
        run.began,
        next.began,
      );
  }
  for (const { name, runs, retries } of jobsOf(history).filter((job) => job.runs.length > 0)) {
    const [{ call, began }, last] = [runs[0]!, runs.at(-1)!.began];
    if (began.attempt !== 1 && !wasDisturbed(history, call.called.at, began.at))
      yield violation("attempts count", `${name} begins with attempt ${began.attempt}`, call.called, began);
    // A lost claim uses no attempt, and has a limit of its own.
    const stalls = history.plan.features?.claims ? Math.min(stallsMax, runs.filter(({ ended }) => !ended).length) : 0;
    if (
      runs.length <= (retriesOf(call.plan).attempts + stalls) * (1 + retries.length) ||
      mayHaveDiverged(history, began.at, last.at)
    )
      continue;
    // A crash with another cause, such as another poison job, may kill the worker and the leader with its count.
    const isVictim = (one: ProcessRecord): boolean =>
      one.ending!.how === "poison" && one.runs.every((run) => run.call === call || !run.call.plan.crashes);
    if (!hadEnding(history, began.at, last.at, (one) => endedAbruptly(one) && !isVictim(one)))
      yield violation("attempts count", `${name} ran ${runs.length} times`, call.called, last);
  }
}

/**
 * Whether a job may rightly be doubtful. A merge marks it so if its completion record may have expired, or if another
 * leader has given its key to another job.
 */
function mayBeDoubtful(history: History, { plan, called, settled }: CallRecord, audit: LineOf): boolean {
  if (history.outages.some(({ outage }) => outage.do === "skip")) return true;
  const key = plan.key ?? plan.dedupeKey;
  if (key === undefined) return false;
  if (settled?.code !== "resolved") return true;
  return !isSingleServer(history, called, audit) && mayBeContested(history, key, audit.at - 1);
}

/** The failed list has only jobs that have used their attempts, once each, with the last error. */
export function* failedListIsTrue(history: History): Iterable<Violation> {
  const audit = auditOf(history)!;
  for (const { name, id, failed, runs } of jobsOf(history)) {
    if (failed === undefined) continue;
    const [{ plan, called }, last] = [history.calls.get(failed.call)!, runs.at(-1)];
    const wrong = (text: string): Violation =>
      violation("attempts count", `${name} is listed as failed ${text}`, called, last?.began ?? called);
    if (audit.failed!.filter(({ job }) => job === id).length > 1) yield wrong("twice");
    if (failed.isDoubtful) {
      if (!mayBeDoubtful(history, history.calls.get(failed.call)!, audit))
        yield wrong("and doubtful, although no record has expired");
      continue;
    }
    const hasUsedCrashes =
      failed.error === stalledError || (failed.error.includes("crashed") && failed.attempts >= maxCrashes);
    if (!plan.refuses && !hasUsedCrashes && failed.attempts !== retriesOf(plan).attempts)
      yield wrong(`after ${failed.attempts} attempts`);
    if (wasDisturbed(history, called.at, audit.at - 1)) continue;
    if (last?.ended?.event !== "threw" || !isLastAttempt(last)) yield wrong("although its last attempt has not failed");
    else if (plan.timeoutMs === undefined && failed.error !== `error of run ${last.began.run}`)
      yield wrong(`with "${failed.error}"`);
  }
}
