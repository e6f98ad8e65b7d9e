/**
 * Keeps one pending run for each schedule. That run is an ordinary delayed job, so it survives whatever jobs survive,
 * and happens late, but once, after an outage. The next one is created when it starts.
 *
 * Intervals advance here. The times of a cron expression depend on the runtime's time zones, so the leader's server
 * computes them, and proposes each as a {@link CronPlan}. BullMQ's workers compute the times of their own schedules.
 */
import {
  contentBytes,
  durationMaxMs,
  idOf,
  type JobKey,
  type JobRecord,
  runKeyOf,
  settingsOf,
} from "../model/records.ts";
import { isCronSchedule, runRecordOf, type ScheduleEntry, type Timing, templateOf } from "../model/schedule-entry.ts";
import type { ArgsOf, CommandContext, CommandResult, ResultOf } from "../protocol/commands.ts";
import { evictForAdded, makeSpace, whyFull } from "./capacity.ts";
import type { CronPlan } from "./changes.ts";
import { type Job, jobOf, lists } from "./job.ts";
import type { Queue } from "./queue.ts";
import type { Step } from "./step.ts";

const isSame = (one: unknown, other: unknown): boolean => JSON.stringify(one) === JSON.stringify(other);

/** The next run of a schedule, unless it has started or is gone. */
export function pendingRunOf(queue: Queue, schedule: ScheduleEntry | undefined): Job | undefined {
  const job = schedule && queue.get(schedule.run);
  return job?.isPending ? job : undefined;
}

/** The schedule whose next run a job is. */
export function scheduleOfNextRun(queue: Queue, job: Job): ScheduleEntry | undefined {
  const schedule = queue.state.schedules === 0 ? undefined : queue.entries.schedule(job.schedule);
  return schedule?.run.seq === job.seq && schedule.run.producer === job.producer ? schedule : undefined;
}

/** Whether a run's due time was set by its schedule alone. */
export function isAsPlanned(job: Job): boolean {
  return !job.isMoved && job.version + job.attempts + job.claims === 0;
}

/** The error message if a job must not be removed. Only the worker of a BullMQ run can compute the next time. */
export function whyNeeded(queue: Queue, job: Job): string | undefined {
  const schedule = scheduleOfNextRun(queue, job);
  if (schedule === undefined || schedule.timing !== undefined || !job.isPending) return undefined;
  return `the job is the next run of BullMQ's scheduler ${JSON.stringify(job.schedule)}, which would end with it: remove the scheduler instead`;
}

/**
 * Creates or changes a schedule. Every process sets its schedules when it starts, which must neither drop an overdue
 * run nor restart an interval.
 */
export function setSchedule(
  step: Step,
  name: string,
  timing: Timing,
  context: CommandContext,
): ResultOf<"setSchedule"> {
  const { queue, state } = step;
  const now = nowOf(step, timing);
  const cron = step.head.crons?.[context.number];
  const first = "everyMs" in timing ? (timing.everyMs > 0 ? now + timing.everyMs : undefined) : cron?.first;
  if (first === undefined) return { refusal: "bad-option", reason: "the interval is not positive" };
  const template = templateOf(context.records[0] as JobRecord);
  const stored = queue.entries.schedule(name);
  const old = isSame(stored?.timing, timing) ? stored : undefined;
  const run = old && queue.get(old.run);
  // The run has just been taken, and the plan for the next one is on its way.
  const isUnplanned = old !== undefined && state.unplanned.includes(name) && typeof first === "number";
  if ((run?.isPending || isUnplanned) && isSame(old!.template, template)) return {};
  if (isUnplanned) return store(step, name, { ...old, template }) ?? {};
  const keepsTime = run?.isPending || (run?.list === lists.doubtful && old!.nextAt > now);
  const kept = !keepsTime ? undefined : cron?.kept?.run === idOf(old!.run) ? cron.kept.plan : old;
  const nextAt = kept?.nextAt ?? first;
  if (typeof nextAt === "string") return { refusal: "bad-option", reason: nextAt };
  const next = runOf(step, firstRun(step, context.member), nextAt - now);
  return define(step, name, { timing, template, nextAt, history: kept?.history, run: next });
}

/** Sets or advances a BullMQ schedule. Nothing happens if the schedule has changed since the caller has read it. */
export function planRun(step: Step, args: ArgsOf<"planRun">, { member, records }: CommandContext): ResultOf<"planRun"> {
  const { name, ifRun, ifPending, nextAt, adapter, isAdvance } = args;
  const { queue } = step;
  const job = records[0] as JobRecord;
  const old = queue.entries.schedule(name);
  const pending = pendingRunOf(queue, old);
  if ((old && idOf(old.run)) !== ifRun || (!isAdvance && ifPending !== (pending !== undefined)))
    return { value: "changed" };
  const rival = queue.find(runKeyOf(name, nextAt));
  if (rival !== undefined && (isAdvance || rival !== pending)) {
    if (isAdvance) step.emit({ type: "duplicated" }, rival);
    return { value: "taken" };
  }
  const key = isAdvance ? runAfter(queue, old!.run) : firstRun(step, member);
  const schedule = { template: templateOf(job), nextAt, adapter, run: runOf(step, key, job.dueAt) };
  if (!isAdvance) return { ...define(step, name, schedule), value: "planned" };
  advanceTo(step, name, schedule);
  return { value: "planned" };
}

/** Deletes a schedule. A run that already waits for a worker still happens. @returns false if there is no such schedule */
export function removeSchedule(step: Step, name: string): boolean {
  const old = step.queue.entries.schedule(name);
  if (old === undefined) return false;
  const pending = pendingRunOf(step.queue, old);
  deleteSchedule(step, name);
  if (pending?.isDelayed) step.remove(pending);
  return true;
}

/** Deletes only the entry of a schedule. */
export function deleteSchedule(step: Step, name: string): void {
  step.queue.entries.delete("schedule", name);
  markPlanned(step, name);
}

/** Advances the schedules whose next runs have started, finished or been removed. */
export function advanceSchedules(step: Step): void {
  for (let job = step.takenRuns.shift(); job !== undefined; job = step.takenRuns.shift()) {
    const schedule = scheduleOfNextRun(step.queue, job);
    if (schedule !== undefined) advance(step, job.schedule!, schedule);
  }
}

/** Gives an imported schedule its run, or advances it past a run that is over. */
export function resumeSchedule(step: Step, name: string, schedule: ScheduleEntry): void {
  const job = step.queue.get(schedule.run);
  if (isCronSchedule(schedule)) step.state.cronSkewMs = null;
  if (!step.queue.knows(schedule.run) && step.queue.find(runKeyOf(name, schedule.nextAt)) === undefined)
    addRun(step, name, schedule);
  else if (job === undefined || !(job.isPending || job.list === lists.doubtful)) advance(step, name, schedule);
}

/** Applies what the leader has computed for a cron schedule, unless the schedule has changed since. */
export function applyPlan(step: Step, { name, run, action, plan }: CronPlan): void {
  const { queue, state, wallMs } = step;
  const schedule = queue.entries.schedule(name);
  if (schedule === undefined || idOf(schedule.run) !== run) return;
  const job = pendingRunOf(queue, schedule);
  if (action === "advance" ? !state.unplanned.includes(name) : job === undefined || !isAsPlanned(job)) return;
  if (action === "retime") retime(step, schedule, job!);
  else if (plan === undefined) deleteSchedule(step, name);
  else {
    if (action === "replace") step.discard(job!);
    advanceTo(step, name, {
      ...schedule,
      ...plan,
      run: runOf(step, runAfter(queue, schedule.run), plan.nextAt - wallMs),
    });
  }
}

/** Delays a due job if it is a cron run whose time has not come on the machine's clock. @returns whether it did */
export function holdsBack(step: Step, job: Job): boolean {
  const schedule = step.state.crons > 0 && isAsPlanned(job) ? scheduleOfNextRun(step.queue, job) : undefined;
  if (schedule === undefined || !isCronSchedule(schedule) || schedule.nextAt <= step.wallMs) return false;
  retime(step, schedule, job);
  return true;
}

/**
 * The ID of the first run of a definition. Each definition has a producer of its own. A queue that was rebuilt from its
 * rows, or has imported runs, may have the producer of a turn already.
 */
export function firstRun({ queue }: Step, member: string): JobKey {
  for (;;) {
    const key = { producer: `${member}-s${queue.nextTurn().toString(36)}`, seq: 1 };
    if (!queue.tables.blocks.has(queue.id, key.producer)) return key;
  }
}

function retime(step: Step, schedule: ScheduleEntry, job: Job): void {
  step.requeue(job, { at: runOf(step, job, schedule.nextAt - step.wallMs).dueAt });
}

function advance(step: Step, name: string, old: ScheduleEntry): void {
  const { timing, nextAt: previous } = old;
  const { state, now } = step;
  if (timing === undefined) return;
  if (!("everyMs" in timing)) {
    if (!state.unplanned.includes(name)) state.unplanned.push(name);
    return;
  }
  // The runs that an outage has missed are not made up.
  const nextAt = previous + timing.everyMs * (Math.floor(Math.max(0, now - previous) / timing.everyMs) + 1);
  advanceTo(step, name, { ...old, nextAt, run: runOf(step, runAfter(step.queue, old.run), nextAt - now) });
}

function markPlanned({ state }: Step, name: string): void {
  state.unplanned = state.unplanned.filter((one) => one !== name);
}

/** Stores a definition. @returns the refusal if it is too large, or is new and does not fit */
function store(step: Step, name: string, schedule: ScheduleEntry): CommandResult<never> | undefined {
  const { entries } = step.queue;
  const { pageBytes } = step.limits;
  const value = JSON.stringify(schedule);
  const bytes = contentBytes({ type: "entry", name: `schedule:${name}`, at: 0, step: 0, expiresAt: 0, value });
  if (bytes > pageBytes)
    return { refusal: "too-large", reason: `the schedule takes ${bytes} bytes, and the limit is ${pageBytes}` };
  // The payload needs space twice, because it is stored in the schedule's entry and in its next run.
  const demand = { jobs: 1, bytes: 2 * bytes };
  if (entries.schedule(name) === undefined && !makeSpace(step, demand))
    return { refusal: "busy", reason: whyFull(step, demand) };
  if (step.state.crons === 0) step.state.cronSkewMs = step.state.skewMs;
  entries.set("schedule", name, schedule);
  return undefined;
}

function define(step: Step, name: string, schedule: ScheduleEntry): CommandResult<never> {
  const pending = pendingRunOf(step.queue, step.queue.entries.schedule(name));
  const refusal = store(step, name, schedule);
  if (refusal !== undefined) return refusal;
  markPlanned(step, name);
  if (pending !== undefined) step.purge(pending);
  addRun(step, name, schedule);
  return {};
}

function advanceTo(step: Step, name: string, schedule: ScheduleEntry): void {
  step.queue.entries.set("schedule", name, schedule);
  markPlanned(step, name);
  addRun(step, name, schedule);
}

/** A full queue must not end a schedule, so its run may exceed the limits. */
function addRun(step: Step, name: string, schedule: ScheduleEntry): void {
  const record = runRecordOf(name, schedule);
  const job = jobOf(record, record.addedAt, record.dueAt);
  step.add(job, settingsOf(record));
  evictForAdded(step, job);
}

/** An import may have brought later runs of the same definition. */
function runAfter(queue: Queue, { producer, seq }: JobKey): JobKey {
  const key = { producer, seq: seq + 1 };
  while (queue.knows(key)) key.seq++;
  return key;
}

function runOf({ now }: Step, { producer, seq }: JobKey, delayMs: number): ScheduleEntry["run"] {
  return { producer, seq, addedAt: now, dueAt: now + Math.min(Math.max(0, Math.ceil(delayMs)), durationMaxMs) };
}

/** An interval counts on the deployment's clock, and a cron expression names times on that of the leader's machine. */
function nowOf({ now, wallMs }: Step, timing: Timing): number {
  return "everyMs" in timing ? now : wallMs;
}
