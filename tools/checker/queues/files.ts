/** Checks of files that are stale, or from another network. */
import { detectionMs } from "../common/checks/conditions.ts";
import { type Violation, violation } from "../common/checks/violation.ts";
import { type History, isBefore } from "../common/history.ts";
import { mayHaveForgotten, wasDisturbed } from "./conditions.ts";
import { auditOf, isSuccess, jobsOf } from "./jobs.ts";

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

/** The file of another network is refused. */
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
}
