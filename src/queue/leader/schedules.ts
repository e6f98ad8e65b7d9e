/**
 * Keeps one pending run for each schedule. That run is an ordinary delayed job, so it survives whatever jobs survive,
 * and happens late, but once, after an outage. The next one is created when it starts.
 *
 * Advancing a schedule raises only the `step` of its entry. So a new definition or a removal on one side of a partition
 * outranks any number of runs on the other, and otherwise the side with more runs wins.
 */

import type { StoredJob } from "../model/job-index.js";
import { stateOf } from "../model/job-life-cycle.js";
import {
  contentBytes,
  durationMaxMs,
  idOf,
  type JobKey,
  type JobRecord,
  runKeyOf,
  scheduleOf,
  settingsOf,
} from "../model/records.js";
import { type ScheduleEntry, templateOf } from "../model/schedule-entry.js";
import { nextDueAt, type Timing } from "../model/timing.js";
import { versionOf } from "../model/transitions.js";
import type { ArgsOf, ResultOf } from "../protocol/commands.js";
import type { JobWriter } from "./job-writer.js";
import type { Retainer } from "./retention.js";

const isSame = (one: unknown, other: unknown): boolean => JSON.stringify(one) === JSON.stringify(other);

/** The schedules of one term. */
export class Schedules {
  readonly #writer: JobWriter;
  readonly #retainer: Retainer;

  constructor(writer: JobWriter, retainer: Retainer) {
    this.#writer = writer;
    this.#retainer = retainer;
  }

  get(name: string): ScheduleEntry | undefined {
    return this.#writer.term.copy.store.entries.value("schedule", name);
  }

  /** The next run, unless it has started or is gone. */
  pendingRunOf(schedule: ScheduleEntry | undefined): StoredJob | undefined {
    const job = schedule && this.#writer.term.copy.store.get(schedule.run);
    return job !== undefined && stateOf(job) === "waiting" ? job : undefined;
  }

  /** Whether a schedule needs this job to go on. */
  isNextRun(job: JobRecord): boolean {
    const name = scheduleOf(job);
    const schedule = name === undefined ? undefined : this.get(name);
    return schedule !== undefined && idOf(schedule.run) === idOf(job);
  }

  /** For people: why a job must not be removed. The leader can't skip a run whose successor only its worker can time. */
  whyNeeded(job: StoredJob | undefined): string | undefined {
    const name = job && scheduleOf(job.record);
    const schedule = name === undefined ? undefined : this.get(name);
    if (schedule === undefined || schedule.timing !== undefined || this.pendingRunOf(schedule) !== job)
      return undefined;
    return `the job is the next run of BullMQ's scheduler ${JSON.stringify(name)}, which would end with it: remove the scheduler instead`;
  }

  /** Every process sets its schedules when it starts. That must neither drop an overdue run nor restart an interval. */
  set(name: string, timing: Timing, job: JobRecord): ResultOf<"setSchedule"> {
    const old = this.get(name);
    const template = templateOf(job);
    const keepsTime = old !== undefined && this.pendingRunOf(old) !== undefined && isSame(old.timing, timing);
    if (keepsTime && isSame(old.template, template)) return {};
    const now = this.#nowOf(timing);
    const nextAt = keepsTime ? old.nextAt : nextDueAt(timing, now, now);
    if (nextAt === undefined) return { refusal: "bad-option", reason: "the cron expression matches no future time" };
    // The machine's clock may have been set since the run was made, so a kept time is read from the queue's clock.
    const delayMs = keepsTime ? old.run.dueAt - this.#writer.term.copy.now : nextAt - now;
    return this.#define(name, { timing, template, nextAt, run: this.#runOf(this.#firstRun(), delayMs) });
  }

  /** Sets or advances a schedule whose caller computes the times, unless it has changed since the caller read it. */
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

  /** A run that is already due still happens. @returns false if there is no such schedule */
  remove(name: string): boolean {
    const old = this.get(name);
    if (old === undefined) return false;
    const pending = this.pendingRunOf(old);
    this.#writer.deleteEntry("schedule", name);
    if (pending?.list === this.#writer.term.copy.store.index.delayed) this.#writer.remove(pending);
    return true;
  }

  /** A job has started, finished or been removed. */
  onTaken(job: JobRecord): void {
    if (this.isNextRun(job)) this.#advance(scheduleOf(job)!);
  }

  /** After a merge or a crash, a schedule may lack its run, or have another one from a definition that has lost. */
  repair(): void {
    const { store } = this.#writer.term.copy;
    for (const job of [...store.index.pendingRuns]) if (this.#isSurplus(job)) this.#writer.remove(job);
    for (const [name, schedule] of store.entries.values<ScheduleEntry>("schedule")) {
      const job = store.get(schedule.run);
      // An unknown run from before the horizon may have been completed and forgotten.
      if (!store.knows(schedule.run) && schedule.run.addedAt > store.horizon) this.#addRun(name, schedule);
      else if (job === undefined || (stateOf(job) !== "waiting" && stateOf(job) !== "doubtful")) this.#advance(name);
    }
  }

  #isSurplus(job: StoredJob): boolean {
    const { entries, index } = this.#writer.term.copy.store;
    const name = scheduleOf(job.record);
    // A run that has started before, or that somebody has promoted, must be finished.
    const isUntouched = versionOf(job) <= 1 && job.state?.extension?.placement !== "last";
    if (name === undefined || !isUntouched || entries.record("schedule", name) === undefined) return false;
    const schedule = this.get(name);
    return schedule === undefined ? job.list === index.delayed : schedule.run.producer !== job.record.producer;
  }

  #define(name: string, schedule: ScheduleEntry): ResultOf<"setSchedule"> {
    const { term } = this.#writer;
    const { store, now } = term.copy;
    const old = this.get(name);
    const entry = store.entries.change("schedule", name, schedule, now);
    const bytes = contentBytes(entry);
    if (bytes > term.group.pageBytes)
      return {
        refusal: "too-large",
        reason: `the schedule takes ${bytes} bytes, and the limit is ${term.group.pageBytes}`,
      };
    // The payload is stored in the entry and in the run.
    if (old === undefined && !this.#retainer.makeSpace(1, 2 * bytes))
      return { refusal: "busy", reason: this.#retainer.whyFull };
    const pending = this.pendingRunOf(old);
    term.write(entry);
    if (pending !== undefined) this.#writer.purge(pending);
    this.#addRun(name, schedule);
    return {};
  }

  #advance(name: string): void {
    const old = this.get(name)!;
    if (old.timing === undefined) return;
    const now = this.#nowOf(old.timing);
    const nextAt = nextDueAt(old.timing, old.nextAt, now);
    if (nextAt === undefined) {
      this.#writer.deleteEntry("schedule", name);
      return;
    }
    this.#step(name, { ...old, nextAt, run: this.#runOf(this.#runAfter(old.run), nextAt - now) });
  }

  /** A damaged file can lose the latest entry and keep the runs that followed it, so those that have started are skipped. */
  #runAfter({ producer, seq }: JobKey): JobKey {
    const key = { producer, seq: seq + 1 };
    const { store } = this.#writer.term.copy;
    while (store.knows(key) && (store.get(key) === undefined || versionOf(store.get(key)!) > 0)) key.seq++;
    return key;
  }

  #step(name: string, schedule: ScheduleEntry): void {
    const { term } = this.#writer;
    const entry = term.copy.store.entries.record("schedule", name)!;
    term.write({ ...entry, step: entry.step + 1, value: JSON.stringify(schedule) });
    this.#addRun(name, schedule);
  }

  /** A full queue must not end a schedule, so its run may exceed the limits. */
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
    this.#writer.add(record, settingsOf(record).isFirst);
    this.#retainer.evict();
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
    const { copy, group } = this.#writer.term;
    return "everyMs" in timing ? copy.now : Math.floor(group.schedule.clockMs());
  }
}
