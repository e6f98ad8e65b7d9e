/** Checks of files that are stale, shared, or from another network. */
import { computedMs, detectionMs } from "../common/checks/conditions.js";
import { type Violation, violation } from "../common/checks/violation.js";
import { type History, isBefore } from "../common/history.js";
import { mayHaveForgotten, transitMs, wasDisturbed } from "./conditions.js";
import { auditOf, isSuccess, jobsOf } from "./jobs.js";
import { takeoversOf } from "./volumes.js";

/** However old a returning file is, a finished job is never listed as an ordinary failure, which operators retry. */
export function* finishedStaysFinished(history: History): Iterable<Violation> {
  for (const { name, runs, failed } of jobsOf(history)) {
    const [audit, last] = [auditOf(history)!, runs.at(-1)];
    if (failed === undefined || failed.isDoubtful || last === undefined || !isSuccess(last)) continue;
    if (wasDisturbed(history, runs[0]!.began.at, last.ended!.at + detectionMs)) continue;
    if (!mayHaveForgotten(history, last.began, audit.at - 1))
      yield violation("no job repeated", `the finished ${name} is listed as failed`, last.ended!, audit);
  }
}

/** The file of another network is refused, and a process whose file was taken over starts no job on its own. */
export function* fileHasOneOwner(history: History): Iterable<Violation> {
  const { processes } = history;
  for (const { number, spawned, adopted } of processes) {
    const isForeign = processes.some(
      (one) => one.slot.isForeign && one.spawned.volume === spawned.volume && isBefore(one.ready, spawned),
    );
    if (adopted !== undefined && isForeign)
      yield violation(
        "a file has one owner",
        `peer ${number} has opened the file of another network`,
        spawned,
        adopted,
      );
  }
  for (const [first, { ready, ending }] of takeoversOf(history)) {
    // A former owner that knows other peers may get its jobs from the new owner.
    if (ready === undefined || first.memberEvents.length > 0) continue;
    const late = first.runs.find(
      ({ began }) =>
        began.at > ready.at + transitMs(history) + computedMs([first], ready.at, began.at) && isBefore(began, ending),
    );
    if (late !== undefined)
      yield violation("a file has one owner", `peer ${first.number} starts jobs without its lock`, ready, late.began);
  }
}
