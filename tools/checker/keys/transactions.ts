/** The checks of the plans in which some writes are transactions, each of which also adds a job to a group. */
import { type Violation, violation } from "../common/checks/violation.ts";
import { type HandlerRun, type History, isBefore, type LineOf } from "../common/history.ts";
import { outagesOf, overlaps } from "../directories/conditions.ts";
import { callsOf, type KeyCallRecord, resultOf, type StoreRun } from "./conditions.ts";
import { Versions } from "./versions.ts";

/** The calls that are transactions, in the order of their starts. */
function transactionsOf(history: History): KeyCallRecord[] {
  return callsOf(history, "set").filter(({ plan }) => plan.group !== undefined);
}

/** Whether the last calls have found the queue empty, so that each job which was ever added has run. */
export function hasRunAll(history: History): boolean {
  return callsOf(history, "count").some(({ settled }) => settled?.count === 0);
}

/**
 * What its job tells of a transaction without a result: the line before which it has taken effect, or that it never has.
 * Undefined if that is unknown.
 */
export function evidenceOf({ history, splits }: StoreRun, call: KeyCallRecord): LineOf | "never" | undefined {
  const began = call.runs[0]?.began;
  if (call.plan.group === undefined || overlaps(splits, [call.called.at, (began ?? history.last).at])) return undefined;
  return began ?? (hasRunAll(history) ? "never" : undefined);
}

/** The job of a confirmed transaction runs, under the ID that the call has returned. That of a refused one does not. */
export function* jobsFollowTransactions(run: StoreRun): Iterable<Violation> {
  const { history, splits } = run;
  for (const call of transactionsOf(history)) {
    const { name, called, settled, runs } = call;
    const result = resultOf(run, call);
    const isRefused = result === undefined ? settled?.code === "busy" : result.version === undefined;
    const other = runs.find(({ began }) => began.job !== (result?.job ?? runs[0]!.began.job));
    if (isRefused && runs.length > 0 && !overlaps(splits, [called.at, settled!.at]))
      yield violation("all or nothing", `${name} is refused, but its job runs`, settled!, runs[0]!.began);
    else if (other !== undefined) yield violation("all or nothing", `${name} has two jobs`, called, other.began);
    else if (result?.version !== undefined && runs.length === 0 && hasRunAll(history))
      yield violation("all or nothing", `${name} is confirmed, but its job never runs`, result, history.last);
  }
}

/**
 * The versions of the transactions give the order in which their jobs were added. When a job first starts, the one before
 * it has had its last attempt. Another attempt of that job can be under way, or still start, only at a worker that an
 * outage has kept from hearing that it has lost the job.
 */
export function* groupsKeepTheirOrder(run: StoreRun): Iterable<Violation> {
  const { history, splits } = run;
  const versions = new Versions(run);
  const outages = outagesOf(history, "freeze", "partition", "cut", "delete");
  const versionOf = ({ plan }: KeyCallRecord): number | undefined => versions.of(plan.key!, plan.value!)[0];
  const added = transactionsOf(history).filter((call) => versionOf(call) !== undefined);
  for (const calls of Map.groupBy(added, ({ plan }) => plan.group).values()) {
    calls.sort((one, other) => versionOf(one)! - versionOf(other)!);
    for (const [at, next] of calls.entries()) {
      const [earlier, start] = [calls[at - 1], next.runs[0]?.began];
      if (earlier === undefined || start === undefined) continue;
      const sinceMs = Math.min(earlier.called.at, next.called.at);
      const isLast = ({ began, ended }: HandlerRun): boolean =>
        isBefore(ended, start) && (ended!.event === "returned" || began.attempt! > (earlier.plan.throws ?? 0));
      const isLate = ({ began, ended, process }: HandlerRun): boolean =>
        !isBefore(ended ?? process.ending, start) &&
        !overlaps(splits, [sinceMs, began.at]) &&
        !(isBefore(process.spawned, start) && overlaps(outages, [sinceMs, start.at]));
      if (overlaps(splits, [sinceMs, start.at])) continue;
      const late = earlier.runs.find(isLate);
      const message = `the job of ${next.name} starts before that of ${earlier.name} has finished`;
      if (late !== undefined || !earlier.runs.some(isLast))
        yield violation("groups keep their order", message, late?.began ?? earlier.called, start);
    }
  }
}
