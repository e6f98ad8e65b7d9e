/** The checks of a finished run with a store. */
import { type Violation, violation } from "../common/checks/violation.ts";
import { databasesAreIdentical } from "../common/databases.ts";
import { type History, isBefore, type LineOf } from "../common/history.ts";
import { checkIntervalMs, overlaps, type Span } from "../directories/conditions.ts";
import { transitMs } from "../queues/conditions.ts";
import type { Coverage } from "../queues/model/single-server.ts";
import { callsOf, resultOf, type StoreRun } from "./conditions.ts";
import { leasesHold, locksBecomeFree, oneHolderAtATime } from "./lock-checks.ts";
import { keySubjects, readsAreWellFormed } from "./model.ts";
import { groupsKeepTheirOrder, jobsFollowTransactions } from "./transactions.ts";
import { valuesHaveOneVersion, versionsRise } from "./versions.ts";

/** Whether a line reports that a copied or restored disk is filled again. Its files had nothing that the voters lack. */
const isRefill = ({ text }: LineOf<"storage">): boolean => /the other voters fill it again/.test(text);

/** Whether a line reports that a copy of the store has lost to another, or was taken for a deleted one. */
export function isSetAside(line: LineOf): line is LineOf<"storage"> {
  return line.event === "storage" && line.code === "file-set-aside" && !isRefill(line);
}

/** A copy of the store is set aside only after a split, or a second first start. */
function* nothingIsSetAside({
  history,
  splits,
  secondStartMs = Number.POSITIVE_INFINITY,
}: StoreRun): Iterable<Violation> {
  for (const line of history.lines.filter(isSetAside))
    if (line.at < secondStartMs && !splits.some(([fromMs]) => fromMs <= line.at))
      yield violation("keys are never merged", `a file is set aside without a split: ${line.text}`, line, line);
}

/** The times in which a disk is full, each until its replica has measured it again and the leader has stored that. */
function shortagesOf(history: History): Span[] {
  const full = history.outages.filter(({ outage }) => outage.do === "full-disk");
  return full.map(({ at, outage }) => [at, at + outage.forMs + checkIntervalMs + transitMs(history)]);
}

/**
 * A call fails only with `timeout`, with `closed` as its process ends, or with `aborted` if its signal says so. Capacity
 * follows the disk, so a write that needs space may get `busy` while a disk is full.
 */
function* errorsAreStated({ history }: StoreRun): Iterable<Violation> {
  for (const { name, plan, caller, called, settled } of callsOf(history, ...keyKinds, "lock")) {
    if (settled === undefined || settled.code === "resolved" || settled.code === "timeout") continue;
    const needsSpace = plan.kind === "set" || plan.kind === "increment";
    if (settled.code === "busy" && needsSpace && overlaps(shortagesOf(history), [called.at, settled.at])) continue;
    const isEnding = isBefore(caller.ending, settled);
    const mayAbort = plan.kind === "lock" && (isEnding || plan.abortsAfterMs !== undefined);
    if (!(settled.code === "closed" ? isEnding : settled.code === "aborted" && mayAbort))
      yield violation("result or stated error", `${name} failed with ${settled.code}`, called, settled);
  }
}

const keyKinds = ["get", "list", "set", "delete", "increment"] as const;

/** All safety checks. */
export function* violationsOf(run: StoreRun): Iterable<Violation> {
  for (const subject of keySubjects(run)) {
    const found = subject.check();
    if (found !== undefined) yield found;
  }
  const checks = [readsAreWellFormed, valuesHaveOneVersion, versionsRise, errorsAreStated, nothingIsSetAside];
  for (const check of [...checks, oneHolderAtATime, locksBecomeFree, leasesHold]) yield* check(run);
  for (const check of [jobsFollowTransactions, groupsKeepTheirOrder]) yield* check(run);
  yield* databasesAreIdentical(run.history);
}

/** Counts the confirmed calls, and those that no split has excused. */
export function coverageOf(run: StoreRun): Coverage {
  const confirmed = [...run.history.calls.values()].filter(({ settled }) => settled?.code === "resolved");
  return { confirmed: confirmed.length, checked: confirmed.filter((call) => resultOf(run, call)).length };
}
