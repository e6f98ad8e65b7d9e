/** Checks that a schedule has one run for each of its times. */
import { hadEnding } from "../common/checks/conditions.ts";
import { type Violation, violation } from "../common/checks/violation.ts";
import { type CallRecord, type HandlerRun, type History, isBefore, type LineOf } from "../common/history.ts";
import { farMs } from "./client.ts";
import { dueTimesOf } from "./clocks.ts";
import { mayHaveForgotten } from "./conditions.ts";
import { auditOf, callsOf, jobsOf, mayActBetween } from "./jobs.ts";
import { mayBeErased, mustKnow } from "./knowledge.ts";
import { sentFromMs } from "./model/intervals.ts";
import { isSingleServer } from "./model/periods.ts";

function callsFor(history: History, kind: "schedule" | "unschedule", name: string | undefined): CallRecord[] {
  return callsOf(history, kind).filter(({ plan }) => plan.key === name);
}

/** The first attempt of each run, in the order of their due times. */
function scheduledRuns(history: History): HandlerRun[] {
  return jobsOf(history)
    .flatMap(({ runs }) => (runs[0]?.began.due ? runs[0] : []))
    .sort((one, other) => one.began.due!.at - other.began.due!.at);
}

/** Consecutive runs of a schedule, where the leader that made the second must have known of the first. */
function* informedPairs(history: History): Iterable<readonly [HandlerRun, HandlerRun]> {
  const latest = new Map<string | undefined, HandlerRun>();
  for (const next of scheduledRuns(history)) {
    const name = next.call.plan.key;
    const run = latest.get(name);
    latest.set(name, next);
    if (run === undefined) continue;
    const [from, to] = [run.began, isBefore(run.began, next.began) ? next.began : run.began];
    // A removal may come while the run is still on its way to the worker.
    const isRemoved = (call: CallRecord): boolean =>
      mayActBetween(call, run.call.called, to) && mayOutlast(call, dueTimesOf(history, from).earliestMs);
    const isRenewed =
      run.call !== next.call &&
      (mayBeErased(history, from, to) || callsFor(history, "unschedule", name).some(isRemoved));
    if (!isRenewed && (isSingleServer(history, run.call.called, to) || !mayHaveForgotten(history, from, to.at)))
      yield [run, next];
  }
}

function mayOutlast({ settled }: CallRecord, atMs: number): boolean {
  return settled?.code !== "resolved" || settled.at >= atMs;
}

/** A run is due at the first of the schedule's times after the start of the previous run. */
export function* oneRunEachTime(history: History): Iterable<Violation> {
  for (const [run, next] of informedPairs(history)) {
    const { began, call } = run;
    const everyMs = call.plan.everyMs!;
    const gapMs = next.began.due!.at - began.due!.at;
    const { earliestMs, latestMs } = dueTimesOf(history, began);
    const text = `the schedule ${call.plan.key} of ${everyMs} ms has runs that are ${gapMs} ms apart`;
    // A worker that ends may hand a run back. That run has then started earlier than its handler shows.
    const isMadeUp = latestMs + gapMs < sentFromMs(history, run) && !hadEnding(history, earliestMs, began.at);
    if (gapMs < everyMs || isMadeUp) yield violation("no run doubled", text, began, next.began);
    else if (
      gapMs > everyMs &&
      earliestMs + gapMs - everyMs > previousStartMs(history, run, next) &&
      !hasUnseenFailure(history, call) &&
      !mayHaveJumped(history, run, next)
    )
      yield violation("no run skipped", text, began, next.began);
  }
}

/**
 * When the run before `next` started. That is usually the run with the previous due time. But a leader whose clock is
 * behind its predecessor's may run a skipped time after a later one.
 */
function previousStartMs(history: History, run: HandlerRun, next: HandlerRun): number {
  const earlier = scheduledRuns(history).filter(
    ({ call, began }) =>
      call.plan.key === run.call.plan.key && began.due!.at <= run.began.due!.at && isBefore(began, next.began),
  );
  return Math.max(run.began.at, ...earlier.map(({ began }) => began.at));
}

/**
 * Whether a clock step may explain a skipped run. A cron schedule follows its machine's clock, and does not make up the
 * times that a step passes over.
 */
function mayHaveJumped({ outages, plan }: History, { began, call }: HandlerRun, next: HandlerRun): boolean {
  const [fromMs, toMs] = [Math.min(began.at, next.began.at), Math.max(began.at, next.began.at)];
  const isStep = ({ at, outage }: LineOf<"outage">): boolean =>
    outage.do === "clock" && plan.slots[outage.slot]!.store !== undefined && at <= toMs && fromMs <= at + outage.forMs;
  return call.plan.isCron === true && outages.some(isStep);
}

/** Whether a run of a schedule has failed without reaching a handler, because crashes have used up its attempts. */
function hasUnseenFailure(history: History, { called, runs }: CallRecord): boolean {
  const failed = auditOf(history)?.failed ?? [];
  return failed.some(({ call, job }) => call === called.call && runs.every(({ began }) => began.job !== job));
}

/** No run starts before its time, and none becomes due after `unschedule`. */
export function* runsAreDue(history: History): Iterable<Violation> {
  for (const { began, call } of scheduledRuns(history)) {
    const { earliestMs } = dueTimesOf(history, began);
    if (began.at < earliestMs)
      yield violation("no early start", `job ${began.job} started before its time`, call.called, began);
    for (const removal of callsFor(history, "unschedule", call.plan.key)) {
      const { called, settled } = removal;
      if (!settled?.isFound || mayActBetween(call, called, began) || earliestMs <= settled.at) continue;
      if (mustKnow(history, removal, began) && !mayHaveForgotten(history, call.called, settled.at))
        yield violation("commands take effect", `job ${began.job} became due after unschedule`, settled, began);
    }
  }
}

/** After the faults, each schedule is still listed. */
export function* schedulesSurvive(history: History): Iterable<Violation> {
  const listing = callsOf(history, "schedules").at(-1)?.settled;
  if (listing?.schedules === undefined) return;
  for (const { plan, called, settled } of callsOf(history, "schedule")) {
    if (settled?.code !== "resolved" || listing.schedules.includes(plan.key!)) continue;
    const mayBeRemoved = callsFor(history, "unschedule", plan.key).some(
      (call) =>
        isBefore(call.called, listing) &&
        (mayActBetween(call, called, listing) || mayHaveForgotten(history, call.called, settled.at)),
    );
    if (!mayBeRemoved && !mayBeErased(history, called, listing))
      yield violation("no run skipped", `the schedule ${plan.key} is gone`, settled, listing);
  }
}

/** Each schedule that is listed after the faults runs again. No fault excuses that. */
export function* schedulesGoOn(history: History): Iterable<Violation> {
  const listing = callsOf(history, "schedules").at(-1)?.settled;
  for (const name of listing?.schedules?.filter((one) => listing.intervalsMs![one]! < farMs) ?? []) {
    const runs = callsFor(history, "schedule", name).flatMap((call) => call.runs);
    if (!runs.some(({ began }) => began.attempt === 1 && isBefore(listing, began)))
      yield violation("no run skipped", `the schedule ${name} has stopped`, listing!, history.last);
  }
}
