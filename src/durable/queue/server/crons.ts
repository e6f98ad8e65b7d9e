/**
 * Computes the times of cron schedules, which the state machine can't, because they depend on the runtime.
 *
 * A job is due by the deployment's clock, but a cron expression names times on the machine's. So whenever the two clocks
 * have moved apart, the leader also moves the pending runs.
 */
import type { Batch } from "../machine/batches.ts";
import type { CronPlan, CronStart } from "../machine/changes.ts";
import { shortNameOf } from "../machine/entries.ts";
import { isAsPlanned, pendingRunOf } from "../machine/schedules.ts";
import { steadySkewMs } from "../machine/step.ts";
import { idOf } from "../model/records.ts";
import { type CronSchedule, type CronTiming, isCronSchedule, type ScheduleEntry } from "../model/schedule-entry.ts";
import type { ArgsOf } from "../protocol/commands.ts";
import { planAfterRun, planForClock, planForNewRun } from "../schedules/cron-plan.ts";
import { nextDueAt } from "../schedules/timing.ts";
import type { Host } from "./host.ts";

/** The clocks of two leaders always differ a little. A run that is off by less is moved only if it would start early. */
const driftMaxMs = 500;
/** Computing a time takes up to a millisecond, so one change covers only this many schedules. */
const schedulesPerChange = 32;
/** The resolution of a cron expression. */
const checkIntervalMs = 1_000;

function whyNotComputable(timing: CronTiming, error: unknown): string {
  return `the leader cannot compute the times of ${JSON.stringify(timing)}: ${(error as Error).message}. Run the same versions of the runtime and of Hearsay on all replicas, or use another time zone or expression`;
}

/** The cron schedules of one server. */
export class Crons {
  readonly #host: Host;
  /** By schedule, the timing that this process has failed to compute, as JSON. */
  readonly #stopped = new Map<string, string>();
  /** While the runs are being moved: the skew for which that is done, and the last schedule so far. */
  #alignment: { readonly skewMs: number; after: string | undefined } | undefined;

  #isWatching = false;

  constructor(host: Host) {
    this.#host = host;
  }

  /** What the state machine must know to run the `setSchedule` commands of a batch. */
  startsFor({ commands }: Batch): Record<number, CronStart> | undefined {
    let starts: Record<number, CronStart> | undefined;
    for (const { name, number, args } of commands) {
      const { timing, name: schedule } = args as ArgsOf<"setSchedule">;
      if (name !== "setSchedule" || "everyMs" in timing) continue;
      starts ??= {};
      starts[number] = this.#startOf(schedule, timing);
    }
    return starts;
  }

  /** The plans that are due. The caller must propose them, and wait until they are applied before it asks again. */
  takePlans(): { plans: CronPlan[]; cronSkewMs?: number } | undefined {
    const { queue, now } = this.#host;
    const { state, entries } = queue;
    this.#watchClock();
    if (state.crons === 0) return undefined;
    const plans: CronPlan[] = [];
    for (const name of state.unplanned) {
      const schedule = entries.schedule(name) as CronSchedule;
      const plan = this.#compute(name, schedule, () => ({ plan: planAfterRun(schedule, this.#wallMs) }));
      if (plan !== undefined) plans.push({ name, run: idOf(schedule.run), action: "advance", ...plan });
      if (plans.length === schedulesPerChange) break;
    }
    if (plans.length > 0) return { plans };
    if (this.#isAligned && this.#alignment === undefined) return undefined;
    this.#alignment ??= { skewMs: now - this.#wallMs, after: undefined };
    const { skewMs, after } = this.#alignment;
    const page = Iterator.from(entries.ofKind("schedule", after)).take(schedulesPerChange).toArray();
    for (const entry of page) plans.push(...this.#align(shortNameOf(entry), JSON.parse(entry.value)));
    this.#alignment = page.length < schedulesPerChange ? undefined : { skewMs, after: shortNameOf(page.at(-1)!) };
    return this.#alignment === undefined ? { plans, cronSkewMs: skewMs } : { plans };
  }

  /** An idle leader would miss the times of a clock that was set back, so it looks as long as it has cron schedules. */
  #watchClock(): void {
    const { context, queue } = this.#host;
    if (this.#isWatching || queue.state.crons === 0 || !context.mayClockStep) return;
    this.#isWatching = true;
    context.after(checkIntervalMs, () => {
      this.#isWatching = false;
      if (this.#isAligned) this.#watchClock();
      else this.#host.review();
    });
  }

  get #isAligned(): boolean {
    const { context, queue } = this.#host;
    const { cronSkewMs } = queue.state;
    return cronSkewMs !== null && steadySkewMs(context.now, context.wallMs, cronSkewMs) === cronSkewMs;
  }

  get #wallMs(): number {
    return Math.floor(this.#host.context.wallMs);
  }

  #startOf(name: string, timing: CronTiming): CronStart {
    const { queue, now } = this.#host;
    const wallMs = this.#wallMs;
    const old = queue.entries.schedule(name);
    try {
      const first = nextDueAt(timing, wallMs, wallMs) ?? "the cron expression matches no future time";
      if (old === undefined || JSON.stringify(old.timing) !== JSON.stringify(timing)) return { first };
      return { first, kept: { run: idOf(old.run), plan: planForNewRun(old as CronSchedule, wallMs, now) } };
    } catch (error) {
      return { first: whyNotComputable(timing, error) };
    }
  }

  /** Makes the pending run of a cron schedule agree with the machine's clock, unless an application has moved it. */
  #align(name: string, schedule: ScheduleEntry): CronPlan[] {
    const { queue, now } = this.#host;
    const wallMs = this.#wallMs;
    const job = pendingRunOf(queue, schedule);
    if (!isCronSchedule(schedule) || job === undefined || !isAsPlanned(job)) return [];
    const run = idOf(job);
    const plan = this.#compute(name, schedule, () => planForClock(schedule, wallMs, now));
    if (plan !== undefined) return [{ name, run, action: "replace", plan }];
    const driftMs = Math.max(0, job.at - now) - Math.max(0, schedule.nextAt - wallMs);
    return Math.abs(driftMs) > driftMaxMs ? [{ name, run, action: "retime" }] : [];
  }

  /**
   * Another replica may have accepted a time zone or an expression that this process does not support, and the error
   * must stop only that schedule.
   *
   * @returns undefined, after one warning, if the computation throws
   */
  #compute<Value>(name: string, { timing }: CronSchedule, compute: () => Value): Value | undefined {
    const { context, resource } = this.#host;
    if (this.#stopped.get(name) === JSON.stringify(timing)) return undefined;
    try {
      return compute();
    } catch (error) {
      this.#stopped.set(name, JSON.stringify(timing));
      const subject = `the schedule ${JSON.stringify(name)} of the queue ${JSON.stringify(resource.name)}`;
      const reason = whyNotComputable(timing, error);
      context.report("schedule-stopped", `${subject} gets no further runs while this replica leads, because ${reason}`);
      return undefined;
    }
  }
}
