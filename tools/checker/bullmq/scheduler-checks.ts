/** Checks of BullMQ's job schedulers. A plan never changes the interval of one. */
import { type Violation, violation } from "../common/checks/violation.ts";
import { type History, isBefore, type LineOf } from "../common/history.ts";
import { asGuaranteed, isSingleServer } from "./conditions.ts";
import { firstUnexplained, type Model } from "./linearize.ts";
import { byKey, type Confirmed, isConfirmed, type Operation, operationsOf } from "./operations.ts";

/** Whether the scheduler exists. An advance that names a run has found it. */
const existence: Model<boolean> = {
  initial: false,
  next(exists, { kind, answer }) {
    if (kind === "schedule") return [true];
    if (kind === "advance") return exists || !answer?.run ? [exists] : [];
    if (answer !== undefined && answer.isRefused === exists) return [];
    return [kind === "scheduler" && exists];
  },
};

const dueAtOf = ({ answer }: Confirmed): number => answer.run!.dueAtMs;

function callsByScheduler(history: History): Map<string, Operation[]> {
  return byKey(history, "schedule", "unschedule", "scheduler", "advance");
}

/** The claims of a scheduler's runs, by their due time. */
function startsOf(history: History, name: string): Confirmed[] {
  return operationsOf(history)
    .filter(isConfirmed)
    .filter(({ kind, answer }) => kind === "claim" && answer.run?.scheduler === name)
    .sort((one, other) => dueAtOf(one) - dueAtOf(other));
}

/** Whether a removal of the scheduler had been asked for at this line. */
export function wasRemovedBefore(history: History, name: string, line: LineOf): boolean {
  return isBefore(byKey(history, "unschedule").get(name)?.[0]?.called, line);
}

/** Upserts and removals take effect once, and reads show them. */
export function* schedulersFollowTheModel(history: History): Iterable<Violation> {
  if (!isSingleServer(history)) return;
  for (const [name, calls] of callsByScheduler(history)) {
    const relevant = calls
      .map((call) => asGuaranteed(history, call))
      .filter(({ kind, answer }) => answer || kind === "schedule" || kind === "unschedule");
    const stuck = firstUnexplained(existence, relevant);
    if (stuck === undefined) continue;
    const message = `no order of the calls on the scheduler ${name} explains the result of ${stuck.name}`;
    yield violation("commands take effect", message, stuck.called, stuck.settled);
  }
}

/** Runs are at least an interval apart. A time is left out only if it had passed when the next run was first planned. */
export function* runsKeepTheirInterval(history: History): Iterable<Violation> {
  if (!isSingleServer(history)) return;
  for (const [name, calls] of callsByScheduler(history)) {
    const everyMs = calls.find(({ kind }) => kind === "schedule")?.everyMs ?? 0;
    const plans = calls.filter(isConfirmed).filter(({ answer }) => answer.run);
    const removedAtMs = calls.find(({ kind }) => kind === "unschedule")?.called.at ?? Number.POSITIVE_INFINITY;
    const starts = startsOf(history, name);
    for (const [index, start] of starts.entries()) {
      const previous = starts[index - 1];
      if (previous === undefined || dueAtOf(previous) === dueAtOf(start)) continue;
      // A removal also deletes a run that is overdue, and a slow upsert may then plan any earlier time. But a run that
      // starts after the removal, because it had stalled, still has its place between the others.
      if (Math.max(previous.settled.at, start.settled.at) >= removedAtMs) continue;
      const text = `the scheduler ${name} runs every ${everyMs} ms, but at ${dueAtOf(previous)} and ${dueAtOf(start)}`;
      // A slow upsert may replace a planned run with an earlier one, so plans from before that one's start don't count.
      const later = plans.filter(
        (plan) => dueAtOf(plan) > dueAtOf(previous) && isBefore(previous.called, plan.settled),
      );
      const plannedByMs = Math.min(...[start, ...later].map(({ settled }) => settled.at));
      const leftOutMs = dueAtOf(start) - everyMs;
      if (leftOutMs < dueAtOf(previous)) yield violation("no run doubled", text, previous.settled, start.settled);
      else if (leftOutMs > dueAtOf(previous) && leftOutMs > plannedByMs)
        yield violation("no run skipped", text, previous.settled, start.settled);
    }
  }
}

/** No run is due after a removal, unless an upsert may have followed that. */
export function* removedSchedulersStop(history: History): Iterable<Violation> {
  if (!isSingleServer(history)) return;
  for (const [name, calls] of callsByScheduler(history)) {
    const starts = startsOf(history, name);
    for (const removal of calls.filter(isConfirmed).filter(({ kind }) => kind === "unschedule")) {
      const upsert = calls.find(
        (call) => call.kind === "schedule" && !(isConfirmed(call) && isBefore(call.settled, removal.called)),
      );
      const late = starts.find(
        (start) => dueAtOf(start) > removal.settled.at && isBefore(start.settled, upsert?.called),
      );
      if (late !== undefined)
        yield violation("commands take effect", `the removed scheduler ${name} runs`, removal.settled, late.settled);
    }
  }
}

/** A scheduler must start another run if its last read found it, or if it was set and never removed. */
export function* schedulersGoOn(history: History): Iterable<Violation> {
  for (const [name, calls] of callsByScheduler(history)) {
    const read = calls.filter(isConfirmed).findLast(({ kind }) => kind === "scheduler");
    if (read === undefined) continue;
    const isSet = calls.some((call) => call.kind === "schedule" && isConfirmed(call));
    const mustRun = !read.answer.isRefused || (isSet && !wasRemovedBefore(history, name, read.settled));
    if (mustRun && !startsOf(history, name).some((start) => dueAtOf(start) > read.settled.at))
      yield violation("no run skipped", `the scheduler ${name} has stopped`, read.settled, history.last);
  }
}
