/** Checks that a key names one job. */
import { type Violation, violation } from "../common/checks/violation.ts";
import { type History, isBefore, type LineOf } from "../common/history.ts";
import { defies } from "./commands.ts";
import { isMergedAt, mayHaveForgotten, repairMs } from "./conditions.ts";
import { callsOf, type JobRecord, jobsOf } from "./jobs.ts";

const wrong = (text: string, one: LineOf, other: LineOf): Violation =>
  violation("a key names one job", text, one, other);

/** Whether two leaders may each have stored a job with this key by this time. */
export function mayBeContested(history: History, key: string | undefined, toMs: number): boolean {
  const adds = callsOf(history, "add").filter(({ plan }) => key !== undefined && (plan.key ?? plan.dedupeKey) === key);
  return adds.length > 1 && mayHaveForgotten(history, adds[0]!.called, toMs);
}

function keyedJobs(history: History): JobRecord[] {
  return jobsOf(history).filter(({ adds }) => adds[0]?.plan.key !== undefined);
}

/** While a job is unfinished, `add` and `get` with its key find it. After a replacement or a removal, it does not start. */
export function* keysFindTheirJobs(history: History): Iterable<Violation> {
  const lookups = [...callsOf(history, "add"), ...callsOf(history, "get")];
  for (const { name, id, adds, runs, removes, displacers } of keyedJobs(history)) {
    const first = adds[0]!;
    const { key } = first.plan;
    const isInformed = (called: LineOf, settled: LineOf<"settled"> | undefined): boolean =>
      settled?.code === "resolved" &&
      isBefore(first.settled, called) &&
      !mayHaveForgotten(history, first.called, settled.at) &&
      !mayBeContested(history, key, settled.at);
    for (const { plan, called, settled } of runs.length > 0 ? lookups : []) {
      if (plan.key !== key || !isBefore(settled, runs[0]!.ended ?? runs[0]!.began) || !isInformed(called, settled))
        continue;
      if ([...removes, ...displacers].some((call) => isBefore(call.called, settled))) continue;
      if ((settled!.job ?? settled!.sighting?.job) !== id)
        yield wrong(`${plan.kind} has missed ${name}`, first.settled!, settled!);
    }
    for (const call of displacers.filter(
      ({ plan, called, settled }) => plan.key === key && isInformed(called, settled),
    )) {
      const late = runs.find((run) => defies(history, run, call));
      if (late) yield wrong(`${name} started after ${call.name} took its key`, call.settled!, late.began);
    }
  }
}

/** If two jobs with one key are still waiting when the replicas have merged, only one of them starts. */
export function* conflictsHaveOneWinner(history: History): Iterable<Violation> {
  const jobs = keyedJobs(history).filter(({ runs }) => runs[0]?.began.attempt === 1);
  for (const one of jobs) {
    const { began } = one.runs[0]!;
    const hasWaited = ({ adds }: JobRecord): boolean => adds[0]!.settled!.at + repairMs < began.at;
    const rival = jobs.find(
      (other) =>
        other.adds[0]!.plan.key === one.adds[0]!.plan.key && isBefore(began, other.runs[0]!.began) && hasWaited(other),
    );
    if (rival === undefined || !hasWaited(one) || !isMergedAt(history, began.at)) continue;
    if (!mayHaveForgotten(history, began, rival.runs[0]!.began.at))
      yield wrong(`${one.name} and ${rival.name} have both kept one key`, began, rival.runs[0]!.began);
  }
}
