/**
 * Moves a job scheduler with its next run. `upsertJobScheduler` would start an interval at once, drop an overdue run, and
 * count towards `limit` from zero, so this calls the backend directly.
 */
import type { JobJson, JobSchedulerJson, MinimalJob, RepeatStrategy } from "bullmq";
import { runKeyOf } from "../../../durable/queue/internal.ts";
import { isSameJson } from "./copies.ts";
import { type Full, moveJobs, type Outcome, type Route, refusalOf, whyActive } from "./jobs.ts";
import { haveSameTimes, type Plan, planOf, type RunOptions, type Scheduler } from "./scheduler-plan.ts";
import { isFull, isPending, isRefusal, type Side } from "./side.ts";
import type { Skip } from "./types.ts";

/**
 * A field of the source's metadata, about the scheduler that is moving. The steps of a plan change what it was decided
 * from, so a repeated move could not always make it again.
 */
export const planField = "hearsay-move-plan";

/** Why a scheduler without a pending or active run stays. */
export const noNextRun: Skip = { code: "no-next-run", message: "it has ended, or its next run has been deleted" };

/** A run whose due time is closer than this to the time in its ID has not been given another delay. */
const dueToleranceMs = 100;

interface SavedPlan extends Pick<Plan, "keepsRun"> {
  readonly runId: string;
  /** The target's own scheduler, if the plan replaces it. */
  readonly replaced: Scheduler | undefined;
}

/** A plan, with the target's scheduler from which it was made. */
type Decision = Plan & { readonly own: Scheduler | undefined };

async function savedPlanOf({ backend }: Side): Promise<SavedPlan | undefined> {
  return JSON.parse((await backend.getQueueMetaField(planField)) ?? "null") ?? undefined;
}

/**
 * Removes the runs that an interrupted move from `side` to `other` has left without their scheduler.
 *
 * @returns the key of a scheduler that is half moved
 */
export async function settleScheduler(side: Side, other: Side): Promise<string | undefined> {
  const saved = await savedPlanOf(side);
  const replaced = saved?.replaced?.run;
  if (replaced && isPending(await other.backend.getState(replaced.id)) && !(await other.isNextRun(replaced)))
    await other.remove(replaced);
  const run = saved && (await side.read(saved.runId));
  if (saved === undefined || run === undefined || run.finishedOn) return undefined;
  if (await side.isNextRun(run))
    return saved.replaced || (await ownScheduler(other, run.repeatJobKey!)) ? run.repeatJobKey : undefined;
  if (!saved.keepsRun) await side.remove(run);
  return undefined;
}

/** Moves a scheduler. If the target already runs one with its ID, that definition stays. */
export async function moveScheduler(route: Route, listed: JobSchedulerJson): Promise<Outcome> {
  const { source, target } = route;
  const { key, next = 0, template, iterationCount = 1, ...rule } = listed;
  const stored = { rule, next, iterations: iterationCount, data: JSON.stringify(template?.data ?? {}) };
  const scheduler = await withRun(source, key, { ...stored, opts: template?.opts ?? {} });
  const { run, state } = scheduler;
  if (run === undefined || !(isPending(state) || state === "active")) return noNextRun;
  // The worker is about to plan the following run, unless this is the last.
  const whyStays = state === "active" ? await whyActive(source, run) : undefined;
  if (whyStays !== undefined) return whyStays;
  const dueAt = state === "delayed" ? await source.storage.dueTimeOf(run) : undefined;
  const times = { dueAt, followingAt: await followingTimeOf(scheduler, target) };
  const saved = await savedPlanOf(source).then((plan) => (plan?.runId === run.id ? plan : undefined));

  async function decide(): Promise<Decision> {
    // A target whose scheduler was being replaced has been paused since.
    const own = saved?.replaced ?? (await ownScheduler(target, key));
    const plan = { ...planOf(scheduler, times, own, Date.now()), own };
    const isFromSavedPlan = saved && !saved.replaced && own && haveSameTimes(scheduler, own);
    return isFromSavedPlan ? { ...plan, keepsRun: saved.keepsRun } : plan;
  }

  const first = await decide();
  // A worker must start neither a run that is being replaced, nor one that still lacks its data.
  const mustPause = first.replaces || (first.editsRunAt !== undefined && !isSameJson(run.data, scheduler.data));
  const done = await (mustPause
    ? target.whilePaused(async () => changeTarget(route, key, scheduler, dueAt, await decide()))
    : changeTarget(route, key, scheduler, dueAt, first));
  // The pause ends first. A full target rejects the run, and only its workers can make space for the next call.
  const outcome = "keepsRun" in done ? await releaseRun(route, scheduler, done) : done;
  // A scheduler that stays in the source must not also run in the target.
  if (first.own === undefined && isRefused(outcome)) await removeOwn(target, key);
  await source.backend.removeQueueMetaFields([planField]);
  return outcome;
}

function isRefused(outcome: Outcome): boolean {
  return typeof outcome === "object" && ("whyFull" in outcome || ("code" in outcome && outcome.code === "refused"));
}

/**
 * The time after a pattern's overdue run. On Redis and PostgreSQL, the upsert that follows a move at startup would drop
 * that run, unless it is a job of its own. Undefined if that is not needed, or if the target's strategy does not lead to
 * the run's own time, and so is not the application's.
 */
async function followingTimeOf({ rule, next, runOptions }: Scheduler, target: Side): Promise<number | undefined> {
  if (!rule.pattern || next > Date.now() || target.storage.keepsOverdueRuns) return undefined;
  const strategy: RepeatStrategy | undefined = (await Reflect.get(target.queue, "jobScheduler"))?.repeatStrategy;
  const after = async (at: number) => strategy?.(at, { ...runOptions.repeat }, rule.name);
  return (await after(next - 1).catch(() => undefined)) === next ? after(Date.now()) : undefined;
}

async function withRun(
  side: Side,
  key: string,
  stored: Omit<Scheduler, "run" | "state" | "runOptions">,
): Promise<Scheduler> {
  const id = runKeyOf(key, stored.next);
  const run = await side.read(id);
  return { ...stored, run, runOptions: (run?.opts ?? {}) as RunOptions, state: await side.backend.getState(id) };
}

/** Reads the target's scheduler. Its template's options stay in the backend's encoding, which only that one gets back. */
async function ownScheduler(target: Side, key: string): Promise<Scheduler | undefined> {
  const [flat, next] = await target.backend.getJobScheduler(key);
  if (!flat || !next) return undefined;
  const fields: Record<string, string> = {};
  for (let index = 0; index < flat.length; index += 2) fields[flat[index]] = flat[index + 1];
  const { name = key, pattern, tz, data = "{}", opts = "{}", ic = 1 } = fields;
  const numbers = ["every", "limit", "startDate", "endDate"].filter((field) => Number(fields[field]));
  const rule = {
    name,
    ...(pattern && { pattern }),
    ...(tz && { tz }),
    ...Object.fromEntries(numbers.map((field) => [field, Number(fields[field])])),
  };
  const own = await withRun(target, key, { rule, data, opts: JSON.parse(opts), next: +next, iterations: +ic });
  // A worker may have run and deleted that job meanwhile, so that the scheduler would seem to have ended.
  const hasAdvanced = !isPending(own.state) && (await target.backend.getJobScheduler(key))[1] !== next;
  return hasAdvanced ? ownScheduler(target, key) : own;
}

/** Carries out the target's part of a plan. @returns that plan, unless the target has refused it */
async function changeTarget(
  { source, target, lock }: Route,
  key: string,
  scheduler: Scheduler,
  dueAt: number | undefined,
  plan: Decision,
): Promise<Plan | Full | Skip> {
  function save(replaced: Scheduler | undefined): Promise<unknown> {
    const saved: SavedPlan = { runId: scheduler.run!.id, keepsRun: plan.keepsRun, replaced };
    return source.backend.setQueueMeta({ [planField]: JSON.stringify(saved) });
  }

  await lock.check();
  try {
    await save(plan.replaces ? plan.own : undefined);
    if (plan.replaces) await removeOwn(target, key);
    if (plan.creates) await create(target, key, plan.creates);
    if (plan.editsRunAt !== undefined) await copyChanges(target, runKeyOf(key, plan.editsRunAt), scheduler, dueAt);
    // The new scheduler is about to run, so a repeated move must not replace it again.
    if (plan.replaces && plan.creates) await save(undefined);
  } catch (error) {
    if (!isRefusal(error) && !isFull(error)) throw error;
    return refusalOf(error);
  }
  return plan;
}

/** Moves or removes the source's run, and with it that scheduler. */
async function releaseRun(route: Route, { run, state }: Scheduler, { keepsRun }: Plan): Promise<Outcome> {
  if (keepsRun) return (await moveJobs(route, [run!], state, true))[0]!;
  await route.source.remove(run!);
  return "moved";
}

/** Removes the target's scheduler, and its next run unless that has started. */
async function removeOwn(target: Side, key: string): Promise<void> {
  const own = await ownScheduler(target, key);
  if (own === undefined) return;
  await target.backend.removeJobScheduler(key);
  if (own.run && isPending(own.state)) await target.remove(own.run);
}

async function create(
  { backend }: Side,
  key: string,
  { definition: { rule, data, opts, runOptions }, nextAt, count }: NonNullable<Plan["creates"]>,
): Promise<void> {
  const now = Date.now();
  const options: RunOptions = {
    ...runOptions,
    jobId: runKeyOf(key, nextAt),
    timestamp: now,
    delay: Math.max(0, nextAt - now),
    ...(rule.pattern && { prevMillis: nextAt }),
    repeat: { ...runOptions.repeat, count },
  };
  // For an interval, backends ignore the given time, and begin at `startDate`.
  await backend.addJobScheduler(key, nextAt, data, opts, rule.every ? { ...rule, startDate: nextAt } : rule, options);
}

/** Repeats on the target's run what has been done to the source's since it was planned. The due time comes last. */
async function copyChanges(
  { backend }: Side,
  id: string,
  { run, data, next }: Scheduler,
  dueAt: number | undefined,
): Promise<void> {
  const { data: runData, priority = 0, opts }: JobJson = run!;
  try {
    if (!isSameJson(runData, data)) await backend.updateData({ id } as MinimalJob, JSON.parse(runData));
    if (priority !== (opts.priority ?? 0)) await backend.changePriority(id, priority, false);
    if (dueAt !== undefined && Math.abs(dueAt - next) < dueToleranceMs) return;
    const delayMs = (dueAt ?? 0) - Date.now();
    await (delayMs > 0 ? backend.changeDelay(id, delayMs) : backend.promote(id));
  } catch (error) {
    // BullMQ's codes for a job that is gone, and for one that is no longer delayed.
    if (![-1, -3].includes(Object(error).code)) throw error;
  }
}
