/** Checks that finished jobs are kept as the settings say: no more of them, and no fewer. */
import { detectionMs, hadEnding } from "../common/checks/conditions.ts";
import { type Violation, violation } from "../common/checks/violation.ts";
import type { History, LineOf } from "../common/history.ts";
import { isLastAttempt } from "./client.ts";
import { earlinessMs } from "./clocks.ts";
import { lagBeforeMs, maxJobsOf, wasDisturbed } from "./conditions.ts";
import { auditOf, callsOf, isSuccess, type JobRecord, jobsOf } from "./jobs.ts";
import { isConfigured, mayBeErased } from "./knowledge.ts";

const never = Number.POSITIVE_INFINITY;
const wrong = (text: string, one: LineOf, other: LineOf): Violation => violation("retention holds", text, one, other);

/** Whether a job may have failed, and then have been deleted by the age or count limit of `keepFailed`. */
export function mayBeTrimmed(history: History, job: JobRecord): boolean {
  const { count, ageMs } = history.plan.features?.settings.keepFailed ?? {};
  if (count === undefined) return ageMs !== undefined && job.runs.some((run) => !isSuccess(run) && isLastAttempt(run));
  // A crash may use up an attempt before it reaches a handler, and a claimed job fails by crashes alone.
  const mayHaveFailed = ({ adds, runs, failed }: JobRecord): boolean =>
    failed !== undefined ||
    runs.some((run) => !isSuccess(run) && isLastAttempt(run)) ||
    (!runs.some(isSuccess) &&
      (runs.length > 0 || adds[0]?.plan.attempts !== undefined) &&
      wasDisturbed(history, (runs.at(-1)?.began ?? adds[0]!.called).at, (history.phases.probe ?? history.last).at));
  return mayHaveFailed(job) && jobsOf(history).filter(mayHaveFailed).length > count;
}

/** The final lists are within their limits, and each completed job has the result of one of its runs. */
export function* retentionIsBounded(history: History): Iterable<Violation> {
  const [audit, { called, settled } = {}] = [auditOf(history), callsOf(history, "completed").at(-1)];
  if (audit === undefined || called === undefined || settled?.completed === undefined) return;
  const { keepCompleted = { count: 0 }, keepFailed } = history.plan.features!.settings;
  // All replicas have converged by now, so only the loss of the settings is an excuse.
  const isInForce = callsOf(history, "configure").some(
    (call) => call.settled?.code === "resolved" && !mayBeErased(history, call.called, audit),
  );
  if (isInForce && settled.completed.length > (keepCompleted.count ?? never))
    yield wrong(`${settled.completed.length} completed jobs are kept`, called, settled);
  if (isInForce && audit.failed!.filter(({ isDoubtful }) => !isDoubtful).length > (keepFailed?.count ?? never))
    yield wrong("too many failed jobs are kept", called, audit);
  const jobs = new Map(jobsOf(history).map((job) => [job.id, job]));
  for (const { job, run } of settled.completed) {
    const successes = jobs.get(job)?.runs.filter(isSuccess) ?? [];
    if (!successes.some(({ began }) => (run === undefined ? !isConfigured(history, began) : began.run === run))) {
      yield wrong(`job ${job} is completed with the result ${run}`, successes[0]?.began ?? called, settled);
      continue;
    }
    const ended = successes.at(-1)!.ended!;
    const ageMs = called.at - recordedByMs(history, ended) - earlinessMs(history, ended.at, called.at);
    if (isInForce && ageMs > (keepCompleted.ageMs ?? never)) yield wrong(`job ${job} has not expired`, ended, settled);
  }
}

/** A completed job is listed until it is too old, or enough later ones have taken its place. */
export function* completedJobsAreKept(history: History): Iterable<Violation> {
  const rule = history.plan.features?.settings.keepCompleted;
  const listing = callsOf(history, "completed").at(-1)?.settled;
  const jobs = jobsOf(history);
  if (rule === undefined || listing?.completed === undefined || jobs.length >= maxJobsOf(history)) return;
  const recordedBy = jobs.flatMap(({ runs }) =>
    runs.filter(isSuccess).map(({ ended }) => recordedByMs(history, ended!)),
  );
  for (const { name, id, runs, removes, displacers, failed } of jobs) {
    const run = runs.find(isSuccess);
    if (run === undefined || failed || removes.length + displacers.length > 0) continue;
    if (listing.completed.some(({ job }) => job === id)) continue;
    const { began, ended, call } = run;
    const sinceMs = ended!.at - earlinessMs(history, began.at, listing.at);
    if (listing.at - sinceMs >= (rule.ageMs ?? never)) continue;
    if (recordedBy.filter((atMs) => atMs >= sinceMs).length > (rule.count ?? never)) continue;
    // A merge deletes the completed job that has lost its key.
    if (call.plan.key !== undefined && wasDisturbed(history, 0, listing.at)) continue;
    // A leader that lacks the job or the settings records only the completion, and retains nothing.
    if (wasDisturbed(history, began.at, ended!.at + detectionMs) || !isConfigured(history, began)) continue;
    if (!mayBeErased(history, began, listing)) yield wrong(`the completed ${name} is gone`, ended!, listing);
  }
}

/** The latest time at which a leader has recorded the end of a run. A fault or a rollout can delay the result. */
function recordedByMs(history: History, ended: LineOf): number {
  const atMs = ended.at + lagBeforeMs(history, ended);
  const mayBeHeld = wasDisturbed(history, ended.at, atMs) || hadEnding(history, ended.at, atMs);
  return mayBeHeld ? Math.max(atMs, history.phases.probe!.at) : atMs;
}
