/**
 * Moves a job scheduler with its next run. `upsertJobScheduler` would start an interval at once, drop an overdue run, and
 * count towards `limit` from zero, so this calls the backend directly.
 */
import type { IQueueBackend, JobJson, JobSchedulerJson, JobsOptions, RepeatOptions } from "bullmq";
import { runKeyOf } from "../../queue/internal.js";
import { isRefusal, removeJob } from "./backends.js";
import { copyRun, type Outcome, readJob } from "./jobs.js";
import type { MovableQueue } from "./types.js";

/** A worker plans the following run from these options of the run that it starts. */
type RunOptions = JobsOptions & { repeat?: RepeatOptions & { count?: number } };

/** Moves a scheduler. If the target already runs one with its ID, that definition stays. */
export async function moveScheduler(
  source: MovableQueue,
  target: IQueueBackend,
  scheduler: JobSchedulerJson,
): Promise<Outcome> {
  const from = source.getBackend();
  const { key, next = 0 } = scheduler;
  const run = await readJob(from, runKeyOf(key, next));
  if (run === undefined || run.attemptsStarted > 0)
    return { code: "no-next-run", message: "it has ended, or its next run has been deleted" };
  try {
    await copyScheduler(target, scheduler, run);
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return { code: "refused", message: error.message };
  }
  await from.removeJobScheduler(key);
  // Removing a scheduler leaves a run that is already waiting.
  await removeJob(source, run);
  return "moved";
}

async function copyScheduler(target: IQueueBackend, scheduler: JobSchedulerJson, run: JobJson): Promise<void> {
  const { key, next = 0, every, limit = Number.POSITIVE_INFINITY, endDate = Number.POSITIVE_INFINITY } = scheduler;
  const exists = await isRunning(target, key);
  const count = (run.opts as RunOptions).repeat?.count ?? 1;
  const lateMs = Date.now() - next;
  if (!exists && (lateMs < 0 || !every)) return create(target, scheduler, run, next, count);
  // No backend starts an interval in the past, and starting it now would shift all its runs. So an overdue run is
  // copied as a separate job. The same applies if the target has already planned a later one.
  if (lateMs >= 0) await copyRun(target, run);
  if (exists || !every || count >= limit || Date.now() > endDate) return;
  await create(target, scheduler, run, next + (Math.floor(lateMs / every) + 1) * every, count + 1);
}

/** A scheduler stays listed after its last run, and must then not displace one that still has runs. */
async function isRunning(backend: IQueueBackend, key: string): Promise<boolean> {
  const [, next] = await backend.getJobScheduler(key);
  return (
    Boolean(next) && !["completed", "failed", "unknown"].includes(await backend.getState(runKeyOf(key, Number(next))))
  );
}

/** @param count - the number of the run at `nextAt`, from 1 */
async function create(
  target: IQueueBackend,
  scheduler: JobSchedulerJson,
  run: JobJson,
  nextAt: number,
  count: number,
): Promise<void> {
  const { key, template, next: _next, iterationCount: _count, ...rule } = scheduler;
  const now = Date.now();
  const runOptions: RunOptions = {
    ...run.opts,
    jobId: runKeyOf(key, nextAt),
    timestamp: now,
    delay: Math.max(0, nextAt - now),
    repeat: { ...(run.opts as RunOptions).repeat, count },
  };
  // For an interval, backends ignore the given time, and begin at `startDate`.
  const repeat = rule.every ? { ...rule, startDate: nextAt } : rule;
  await target.addJobScheduler(
    key,
    nextAt,
    JSON.stringify(template?.data ?? {}),
    template?.opts ?? {},
    repeat,
    runOptions,
  );
}
