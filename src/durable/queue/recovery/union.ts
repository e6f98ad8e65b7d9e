/**
 * Keeps the remaining time of delays and schedules when a leader merges a copy of another founding, whose clock
 * differs.
 */
import { dueAtOf, type StoredJob } from "../model/job-index.ts";
import { stateOf } from "../model/job-life-cycle.ts";
import type { EntryRecord } from "../model/records.ts";
import type { ScheduleEntry } from "../model/schedule-entry.ts";
import { removal } from "../model/transitions.ts";
import { isAsPlanned, retimed } from "../schedules/schedule-runs.ts";
import type { MergeTarget } from "./merge-target.ts";

/**
 * Two clocks that differ by less than this count as equal, because the difference may be only the latency of a reply.
 */
const toleranceMs = 1_000;

/** The fields of a BullMQ scheduler that matter here. `ic` counts its runs, and `previousAt` is the time of the last. */
interface SchedulerFields {
  readonly every?: number;
  readonly offset?: number;
  readonly ic?: number;
  readonly previousAt?: number;
}

/** One copy's version of a schedule, whose next run has yet to start. */
interface Pending {
  readonly entry: EntryRecord;
  readonly schedule: ScheduleEntry;
  readonly fields: SchedulerFields;
  readonly run: StoredJob;
}

/** What the application has declared. BullMQ's template and some of its fields change with each run. */
function definitionOf({ schedule: { timing, template }, fields }: Pending): string {
  if (timing !== undefined) return JSON.stringify([timing, template]);
  return JSON.stringify([{ ...fields, offset: undefined, ic: undefined, previousAt: undefined }, template.base64]);
}

/**
 * Whether a pending BullMQ run would repeat a run that the other copy has already started. For a cron pattern, that is
 * a run whose time the other copy has reached. For an interval, it is the first run.
 */
function repeats({ fields, schedule }: Pending, { fields: { previousAt } }: Pending): boolean {
  if (previousAt === undefined) return false;
  return fields.every ? fields.previousAt === undefined : schedule.nextAt <= previousAt;
}

/** Moves the other copy's times to the leader's clock, and decides between equal schedules. */
export class Union {
  readonly #term: MergeTarget;
  readonly #shiftMs: number;

  /** @param leadMs - how far the leader's clock is ahead of the other copy's */
  constructor(term: MergeTarget, leadMs: number) {
    this.#term = term;
    this.#shiftMs = Math.abs(leadMs) < toleranceMs ? 0 : leadMs;
  }

  /** Shifts a job of the other copy to the leader's clock, so that it keeps its remaining delay. */
  moveJob(job: StoredJob): void {
    if (this.#shiftMs !== 0 && stateOf(job) === "waiting" && dueAtOf(job) !== job.record.addedAt)
      this.#term.write(retimed(job, dueAtOf(job) + this.#shiftMs));
  }

  /**
   * Merges an entry of the other copy. Applications declare their schedules at each start, so simply keeping the later
   * definition would restart an interval that has nearly passed. Of two equal definitions, the one with the earlier run
   * is therefore kept, unless that run would be a repetition.
   *
   * @param own - the leader's entry, if both have a schedule of this name
   */
  mergeEntry(own: EntryRecord | undefined, listed: EntryRecord): void {
    const term = this.#term;
    const other = this.#moved(listed);
    term.write(other);
    if (own === undefined) return;
    const [first, second] = [own, other]
      .flatMap((entry) => this.#pendingOf(entry) ?? [])
      .sort((a, b) => dueAtOf(a.run) - dueAtOf(b.run));
    if (!first || !second || first.run === second.run || definitionOf(first) !== definitionOf(second)) return;
    const [kept, dropped] = repeats(first, second) ? [second, first] : [first, second];
    // A replica that is away may return with either of the two entries. So the entry that is kept gets a later time
    // than both.
    term.write({ ...kept.entry, at: Math.max(own.at, other.at) + 1 });
    if (isAsPlanned(dropped.run)) term.write(removal(dropped.run.record, term.copy.now));
  }

  /**
   * Converts an entry's times to the leader's clock. Only windows and interval schedules need that, because other
   * schedules use the machine's clock.
   */
  #moved(entry: EntryRecord): EntryRecord {
    const shiftMs = this.#shiftMs;
    const step = entry.step + 1;
    if (shiftMs === 0) return entry;
    if (entry.expiresAt !== 0) return { ...entry, step, expiresAt: entry.expiresAt + shiftMs };
    if (!entry.name.startsWith("schedule:") || entry.value === "") return entry;
    const schedule: ScheduleEntry = JSON.parse(entry.value);
    if (schedule.timing === undefined || "cron" in schedule.timing) return entry;
    return { ...entry, step, value: JSON.stringify({ ...schedule, nextAt: schedule.nextAt + shiftMs }) };
  }

  /** Cron schedules are left out: both sides have the same times, and `isMissedRun` keeps an overdue run. */
  #pendingOf(entry: EntryRecord): Pending | undefined {
    if (entry.value === "") return undefined;
    const schedule: ScheduleEntry = JSON.parse(entry.value);
    const run = this.#term.copy.store.get(schedule.run);
    if (run === undefined || stateOf(run) !== "waiting" || "cron" in (schedule.timing ?? {})) return undefined;
    return { entry, schedule, fields: schedule.adapter ?? {}, run };
  }
}
