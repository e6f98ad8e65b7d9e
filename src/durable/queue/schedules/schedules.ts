/**
 * Keeps one pending run for each schedule. That run is an ordinary delayed job, so it survives whatever jobs survive,
 * and happens late, but once, after an outage. The next one is created when it starts.
 *
 * Advancing a schedule raises only the `step` of its entry. So a new definition or a removal on one side of a partition
 * outranks any number of runs on the other, and otherwise the side with more runs wins.
 *
 * A job is due by the queue's clock, but a cron expression names times on the machine's. So whenever the two clocks
 * have moved apart, the leader moves the pending runs of cron schedules.
 */

import type { Group } from "../group/group.ts";
import { footprintOf, footprintOfText } from "../model/footprint.ts";
import { dueAtOf, type StoredJob } from "../model/job-index.ts";
import { stateOf } from "../model/job-life-cycle.ts";
import {
  contentBytes,
  durationMaxMs,
  idOf,
  type JobKey,
  type JobRecord,
  runKeyOf,
  scheduleOf,
  settingsOf,
} from "../model/records.ts";
import {
  type CronSchedule,
  isCronSchedule,
  type ScheduleEntry,
  type Timing,
  templateOf,
} from "../model/schedule-entry.ts";
import { versionOf } from "../model/transitions.ts";
import type { ArgsOf, ResultOf } from "../protocol/commands.ts";
import { ClockWatch } from "./clock-watch.ts";
import { type Plan, planAfterRun, planForClock, planForNewRun } from "./cron-plan.ts";
import type { RunSpace, RunWriter } from "./run-writer.ts";
import { isAsPlanned, isMissedRun, isRetimedAhead, isUntouched, isUnused, retimed, spared } from "./schedule-runs.ts";
import { nextDueAt } from "./timing.ts";

/**
 * The clocks of two leaders always differ a little. If a run's due time is off by less than this, it is corrected only
 * if the run would start early.
 */
const driftMaxMs = 500;

/**
 * By schedule name, the timings that a process has warned of. They outlive its terms, so that a new term does not warn
 * again.
 */
const warnings = new WeakMap<Group, Map<string, Timing | undefined>>();

const isSame = (one: unknown, other: unknown): boolean => JSON.stringify(one) === JSON.stringify(other);

function whyNotComputable(timing: Timing | undefined, error: unknown): string {
  return `the leader cannot compute the times of ${JSON.stringify(timing)}: ${(error as Error).message}. Run the same versions of the runtime and of Hearsay on all replicas, or use another time zone or expression`;
}

/** Defines, advances and repairs the schedules of a queue, for one leader. */
export class Schedules {
  readonly #writer: RunWriter;
  readonly #capacity: RunSpace;
  readonly #watch: ClockWatch;

  constructor(writer: RunWriter, capacity: RunSpace) {
    this.#writer = writer;
    this.#capacity = capacity;
    this.#watch = new ClockWatch(writer);
  }

  get(name: string): ScheduleEntry | undefined {
    return this.#writer.term.copy.store.entries.value("schedule", name);
  }

  /** The next run, unless it has started or is gone. */
  pendingRunOf(schedule: ScheduleEntry | undefined): StoredJob | undefined {
    const job = schedule && this.#writer.term.copy.store.get(schedule.run);
    return job !== undefined && stateOf(job) === "waiting" ? job : undefined;
  }

  /** Whether this job is the next run of a schedule, which the schedule needs in order to continue. */
  isNextRun(job: JobRecord): boolean {
    const name = scheduleOf(job);
    const schedule = name === undefined ? undefined : this.get(name);
    return schedule !== undefined && idOf(schedule.run) === idOf(job);
  }

  /**
   * The error message if a job must not be removed. Only the worker of a BullMQ run computes the next time, so the
   * leader can't skip that run.
   */
  whyNeeded(job: StoredJob | undefined): string | undefined {
    const name = job && scheduleOf(job.record);
    const schedule = name === undefined ? undefined : this.get(name);
    if (schedule === undefined || schedule.timing !== undefined || this.pendingRunOf(schedule) !== job)
      return undefined;
    return `the job is the next run of BullMQ's scheduler ${JSON.stringify(name)}, which would end with it: remove the scheduler instead`;
  }

  /**
   * Creates or changes a schedule. Every process sets its schedules when it starts, which must neither drop an overdue
   * run nor restart an interval.
   */
  set(name: string, timing: Timing, job: JobRecord): ResultOf<"setSchedule"> {
    const now = this.#nowOf(timing);
    let firstAt: number | undefined;
    try {
      firstAt = nextDueAt(timing, now, now);
    } catch (error) {
      return { refusal: "bad-option", reason: whyNotComputable(timing, error) };
    }
    const template = templateOf(job);
    const old = this.#keptBy(name, timing, now);
    if (old !== undefined && this.pendingRunOf(old) !== undefined && isSame(old.template, template)) return {};
    const kept: Plan | undefined =
      old && isCronSchedule(old) ? planForNewRun(old, now, this.#writer.term.copy.now) : old;
    const nextAt = kept?.nextAt ?? firstAt;
    if (nextAt === undefined) return { refusal: "bad-option", reason: "the cron expression matches no future time" };
    const run = this.#runOf(this.#firstRun(), nextAt - now);
    return this.#define(name, { timing, template, nextAt, history: kept?.history, run });
  }

  /** Returns the stored schedule if redefining it with this timing must keep the time of its next run. */
  #keptBy(name: string, timing: Timing, now: number): ScheduleEntry | undefined {
    const old = this.get(name);
    if (old === undefined || !isSame(old.timing, timing)) return undefined;
    if (this.#lacksRun(old)) this.#addRun(name, old);
    const job = this.#writer.term.copy.store.get(old.run);
    const state = job && stateOf(job);
    return state === "waiting" || (state === "doubtful" && old.nextAt > now) ? old : undefined;
  }

  /**
   * Sets or advances a BullMQ schedule, whose times the caller computes. It is a compare-and-set: nothing happens if
   * the schedule has changed since the caller read it.
   */
  plan({ name, ifRun, ifPending, nextAt, adapter, isAdvance }: ArgsOf<"planRun">, job: JobRecord): ResultOf<"planRun"> {
    const old = this.get(name);
    if ((old && idOf(old.run)) !== ifRun) return { value: "changed" };
    if (!isAdvance && ifPending !== (this.pendingRunOf(old) !== undefined)) return { value: "changed" };
    const rival = this.#writer.term.copy.store.find(runKeyOf(name, nextAt));
    if (rival !== undefined && (isAdvance || rival !== this.pendingRunOf(old))) {
      if (isAdvance) this.#writer.events.emit({ type: "duplicated" }, rival.record);
      return { value: "taken" };
    }
    const key = isAdvance ? this.#runAfter(old!.run) : this.#firstRun();
    const schedule = { template: templateOf(job), nextAt, adapter, run: this.#runOf(key, job.dueAt) };
    if (!isAdvance) return { ...this.#define(name, schedule), value: "planned" };
    this.#step(name, schedule);
    return { value: "planned" };
  }

  /**
   * Deletes a schedule. A run that already waits for a worker still happens.
   *
   * @returns false if there is no such schedule
   */
  remove(name: string): boolean {
    const old = this.get(name);
    if (old === undefined) return false;
    const pending = this.pendingRunOf(old);
    this.#writer.deleteEntry("schedule", name);
    if (this.#writer.term.copy.store.index.isDelayed(pending)) this.#writer.remove(pending!);
    else if (pending !== undefined && isUntouched(pending)) this.#writer.reorder(pending, spared(pending));
    warnings.get(this.#writer.term.group)?.delete(name);
    return true;
  }

  /** Advances a schedule if this job, which has started, finished or been removed, was its next run. */
  onTaken(job: JobRecord): void {
    if (this.isNextRun(job)) this.#advance(scheduleOf(job)!);
  }

  /**
   * Creates missing runs and removes surplus ones. After a merge or a crash, a schedule may lack its run, or have a run
   * from a definition that has been replaced.
   */
  repair(): void {
    const { store } = this.#writer.term.copy;
    for (const job of [...store.index.pendingRuns]) if (this.#isSurplus(job)) this.#writer.remove(job);
    for (const [name, schedule] of store.entries.values<ScheduleEntry>("schedule")) {
      const job = store.get(schedule.run);
      if (this.#lacksRun(schedule)) this.#addRun(name, schedule);
      else if (job === undefined || (stateOf(job) !== "waiting" && stateOf(job) !== "doubtful")) this.#advance(name);
    }
    this.#alignAll();
  }

  /** Moves the runs of cron schedules if the machine's clock has been set. Otherwise it costs next to nothing. */
  followClock(): void {
    if (this.#watch.hasMoved) this.#alignAll();
  }

  /** Delays a due job if it is a cron run whose time has not come on the machine's clock. @returns whether it did */
  holdsBack(job: StoredJob): boolean {
    if (!this.isNextRun(job.record)) return false;
    const name = scheduleOf(job.record)!;
    const schedule = this.get(name)!;
    const now = this.#machineNow;
    if (!isCronSchedule(schedule) || schedule.nextAt <= now || !isAsPlanned(job)) return false;
    this.#retime(name, schedule, job, now);
    return true;
  }

  /**
   * Whether the next run must be created. An unknown run from before the horizon may have been completed and forgotten,
   * so it is not created again.
   */
  #lacksRun({ run }: ScheduleEntry): boolean {
    const { store } = this.#writer.term.copy;
    return !store.knows(run) && run.addedAt > store.horizon;
  }

  #isSurplus(job: StoredJob): boolean {
    const { entries, index } = this.#writer.term.copy.store;
    const name = scheduleOf(job.record);
    const entry = name === undefined ? undefined : entries.record("schedule", name);
    if (name === undefined || entry === undefined) return false;
    const schedule = this.get(name);
    const now = this.#machineNow;
    if (schedule?.run.producer === job.record.producer || !isUnused(job, schedule, now)) return false;
    if (schedule === undefined) return index.isDelayed(job);
    const queue = { now: this.#writer.term.copy.now, definedAt: entry.at };
    // A leader that can't compute the schedule's times leaves the run alone.
    return this.#compute(name, schedule, () => isMissedRun(job, schedule, now, queue)) === false;
  }

  #alignAll(): void {
    const all = this.#writer.term.copy.store.entries.values<ScheduleEntry>("schedule");
    const crons = all.filter((one): one is [string, CronSchedule] => isCronSchedule(one[1]));
    if (crons.length === 0) this.#watch.stop();
    else this.#watch.start();
    for (const [name, schedule] of crons) this.#align(name, schedule);
  }

  /** Makes the pending run of a cron schedule agree with the machine's clock, unless an application has moved it. */
  #align(name: string, schedule: CronSchedule): void {
    const job = this.pendingRunOf(schedule);
    if (job === undefined || !isAsPlanned(job)) return;
    const [now, queueNow] = [this.#machineNow, this.#writer.term.copy.now];
    const plan = this.#compute(name, schedule, () => planForClock(schedule, now, queueNow));
    const delayMs = Math.max(0, dueAtOf(job) - queueNow);
    if (plan !== undefined) this.#replace(name, { ...schedule, ...plan }, job, now);
    else if (Math.abs(delayMs - Math.max(0, schedule.nextAt - now)) > driftMaxMs)
      this.#retime(name, schedule, job, now);
  }

  /**
   * Moves a run to the time of its schedule. The run keeps its ID if it can, so that a removal still finds it, and an
   * attempt under an earlier leader still counts.
   */
  #retime(name: string, schedule: ScheduleEntry, job: StoredJob, now: number): void {
    const { addedAt: queueNow, dueAt } = this.#runOf(job.record, schedule.nextAt - now);
    // A merge can set the queue's clock back, and no job can be delayed to a time before it was added.
    if (dueAt > queueNow && dueAt <= job.record.addedAt) this.#replace(name, schedule, job, now);
    else this.#writer.requeue(job, retimed(job, dueAt), queueNow);
  }

  #replace(name: string, schedule: ScheduleEntry, job: StoredJob, now: number): void {
    this.#writer.discard(job);
    this.#step(name, { ...schedule, run: this.#runOf(this.#runAfter(schedule.run), schedule.nextAt - now) });
  }

  #define(name: string, schedule: ScheduleEntry): ResultOf<"setSchedule"> {
    const { term } = this.#writer;
    const { store, now } = term.copy;
    const old = this.get(name);
    const entry = store.entries.change("schedule", name, schedule, { now, term: store.term });
    const bytes = contentBytes(entry);
    if (bytes > term.group.pageBytes)
      return {
        refusal: "too-large",
        reason: `the schedule takes ${bytes} bytes, and the limit is ${term.group.pageBytes}`,
      };
    // The payload needs space twice, because it is stored in the schedule's entry and in its next run.
    if (old === undefined && !this.#capacity.makeSpace({ ...footprintOfText(2 * bytes), jobs: 1 }))
      return { refusal: "busy", reason: this.#capacity.whyFull };
    const pending = this.pendingRunOf(old);
    term.write(entry);
    if (pending !== undefined) this.#writer.purge(pending);
    this.#addRun(name, schedule);
    if (isCronSchedule(schedule)) this.#watch.ensure();
    return {};
  }

  /**
   * Creates the next run. If this process can't compute its time, the entry stays as it is, and a later leader's
   * `repair` advances it.
   */
  #advance(name: string): void {
    const old = this.get(name)!;
    const { timing } = old;
    if (timing === undefined) return;
    const now = this.#nowOf(timing);
    const plan = this.#compute(name, old, (): Plan | "ended" => {
      if (isCronSchedule(old)) return planAfterRun(old, now) ?? "ended";
      return { nextAt: nextDueAt(timing, old.nextAt, now)! };
    });
    if (plan === "ended") this.#writer.deleteEntry("schedule", name);
    else if (plan !== undefined)
      this.#step(name, { ...old, ...plan, run: this.#runOf(this.#runAfter(old.run), plan.nextAt - now) });
  }

  /**
   * Runs a computation of a schedule's times. Another replica may have accepted a time zone or an expression that this
   * process does not support, and the resulting error must stop only that schedule.
   *
   * @returns undefined, after a warning, if the computation throws
   */
  #compute<Value>(name: string, { timing }: ScheduleEntry, compute: () => Value): Value | undefined {
    try {
      return compute();
    } catch (error) {
      const { group } = this.#writer.term;
      const warned = warnings.get(group) ?? new Map<string, Timing | undefined>();
      if (isSame(warned.get(name), timing)) return undefined;
      warnings.set(group, warned.set(name, timing));
      const message = `the schedule ${JSON.stringify(name)} of the queue ${JSON.stringify(group.queue)} gets no further runs while this replica leads, because ${whyNotComputable(timing, error)}`;
      group.schedule.soon(() => group.hooks.emit({ type: "storage", code: "schedule-stopped", path: "", message }));
      return undefined;
    }
  }

  /**
   * The ID for the next run. A damaged file can lose the latest entry and keep the runs that followed it, so runs that
   * have started are skipped.
   */
  #runAfter({ producer, seq }: JobKey): JobKey {
    const key = { producer, seq: seq + 1 };
    const { store } = this.#writer.term.copy;
    const isUsed = (job: StoredJob | undefined): boolean =>
      job === undefined || (versionOf(job) > 0 && !isRetimedAhead(job, this.#machineNow));
    while (store.knows(key) && isUsed(store.get(key))) key.seq++;
    return key;
  }

  #step(name: string, schedule: ScheduleEntry): void {
    const { term } = this.#writer;
    const entry = term.copy.store.entries.record("schedule", name)!;
    term.write({ ...entry, step: entry.step + 1, value: JSON.stringify(schedule) });
    this.#addRun(name, schedule);
  }

  /** Adds the job of the next run. A full queue must not end a schedule, so the run may exceed the limits. */
  #addRun(name: string, { run, nextAt, template: { priority, settings, base64 } }: ScheduleEntry): void {
    const { term } = this.#writer;
    const { store, now } = term.copy;
    if (store.knows(run)) return;
    const payload = Buffer.from(base64, "base64").toString("latin1");
    const record: JobRecord = {
      type: "job",
      ...run,
      priority,
      dedupeKey: "",
      settings,
      payload,
      key: runKeyOf(name, nextAt),
    };
    this.#writer.add(record, settingsOf(record));
    this.#capacity.evictForAdded(footprintOf({ record }));
    for (const expiration of store.expirations(now)) term.write(expiration);
  }

  #firstRun(): JobKey {
    return { producer: this.#writer.term.group.newProducer(), seq: 1 };
  }

  #runOf({ producer, seq }: JobKey, delayMs: number): ScheduleEntry["run"] {
    const { now } = this.#writer.term.copy;
    return { producer, seq, addedAt: now, dueAt: now + Math.min(Math.max(0, delayMs), durationMaxMs) };
  }

  #nowOf(timing: Timing): number {
    return "everyMs" in timing ? this.#writer.term.copy.now : this.#machineNow;
  }

  get #machineNow(): number {
    return Math.floor(this.#writer.term.group.schedule.clockMs());
  }
}
