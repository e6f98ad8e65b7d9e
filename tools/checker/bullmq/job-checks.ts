/** Checks of BullMQ's jobs. */
import { hadEnding, hadOutage } from "../common/checks/conditions.ts";
import { type Guarantee, type Violation, violation } from "../common/checks/violation.ts";
import { type History, isBefore, type LineOf } from "../common/history.ts";
import { asGuaranteed, isSingleServer } from "./conditions.ts";
import { JobModel, type Rule } from "./job-model.ts";
import { firstUnexplained } from "./linearize.ts";
import { byKey, isConfirmed, type Operation, operationsOf } from "./operations.ts";
import { wasRemovedBefore } from "./scheduler-checks.ts";

/** BullMQ's code for a scheduler's run whose ID another job has. */
const takenIdCode = "-10";

const guaranteeOfRule: readonly (readonly [Rule, Guarantee])[] = [
  ["delays", "no early start"],
  ["leases", "leases hold"],
  ["tokens", "one token finishes"],
];

/**
 * The calls on each job ID. Reads and renewals without a result are omitted, because they neither show nor explain
 * anything.
 */
function callsByJob(history: History): [string, Operation[]][] {
  const kinds = ["add", "get", "changeDelay", "promote", "retry", "remove", "claim", "renew", "finish"] as const;
  return Array.from(byKey(history, ...kinds), ([id, calls]) => [
    id,
    calls
      .map((call) => asGuaranteed(history, call))
      .filter((call) => isConfirmed(call) || (call.kind !== "get" && call.kind !== "renew")),
  ]);
}

/**
 * All calls on one job ID, by the application and by workers, have the results that a single server could give. If no
 * order of the calls explains them, one rule of the model is dropped at a time, and the violation is named after the
 * rule that makes the difference.
 */
export function* jobsFollowTheModel(history: History): Iterable<Violation> {
  if (!isSingleServer(history)) return;
  for (const [id, calls] of callsByJob(history)) {
    const run = calls[0]?.answer?.run;
    const search = (dropped?: Rule) => firstUnexplained(new JobModel(history, run, dropped), calls);
    const stuck = search();
    // A scheduler that is removed and set again may use the same time once more.
    if (stuck === undefined || (run && wasRemovedBefore(history, run.scheduler, stuck.settled))) continue;
    const broken = guaranteeOfRule.find(([rule]) => isBefore(stuck.settled, search(rule)?.settled))?.[1];
    const previous = calls.findLast(({ settled }) => isBefore(settled, stuck.settled)) ?? stuck;
    yield violation(
      broken ?? (run && stuck.kind === "claim" ? "no run doubled" : "commands take effect"),
      `no order of the calls on ${id} explains the result of ${stuck.name}`,
      previous.called,
      stuck.settled,
    );
  }
}

/** In the end, an accepted job has finished, unless it was removed. This also holds if both sides of an outage go on. */
export function* noJobLost(history: History): Iterable<Violation> {
  for (const [id, calls] of callsByJob(history)) {
    const added = calls.find((call) => call.kind === "add" && isConfirmed(call));
    const audit = calls.findLast(({ kind, called }) => kind === "get" && isBefore(history.phases.probe, called));
    if (added === undefined || audit === undefined || audit.answer!.view?.finished) continue;
    const mayBeRemoved = calls.some(
      ({ kind, destination, answer }) => (kind === "remove" || destination === "removed") && !answer?.isRefused,
    );
    if (!mayBeRemoved)
      yield violation("no job lost", `the accepted ${id} has not finished`, added.called, audit.settled!);
  }
}

/** Each failed call has the cause that its error states. */
export function* errorsHaveCauses(history: History): Iterable<Violation> {
  for (const operation of operationsOf(history)) {
    const { name, called, settled, answer } = operation;
    if (settled === undefined || answer !== undefined || hasCause(history, operation, settled)) continue;
    yield violation(
      "result or stated error",
      `${name} has failed with ${settled.code}: ${settled.text}`,
      called,
      settled,
    );
  }
}

function hasCause(history: History, { key, caller, called }: Operation, settled: LineOf<"settled">): boolean {
  switch (String(settled.code)) {
    case "timeout":
      return hadOutage(history, called.at, settled.at) || hadEnding(history, called.at, settled.at);
    case "closed":
      return isBefore(caller.ending, settled);
    // As on Redis, a slow upsert finds the job of its first run if a removal has made the queue forget that it has run.
    case takenIdCode:
      return wasRemovedBefore(history, key!, settled);
    default:
      return false;
  }
}
