/** The checks of a finished run with a store. */
import { type Violation, violation } from "../common/checks/violation.ts";
import { type History, isBefore, type LineOf } from "../common/history.ts";
import type { Coverage } from "../queues/model/single-server.ts";
import { callsOf, resultOf, type StoreRun } from "./conditions.ts";
import { leasesHold, locksBecomeFree, oneHolderAtATime } from "./lock-checks.ts";
import { keySubjects, readsAreWellFormed } from "./model.ts";
import { valuesHaveOneVersion, versionsRise } from "./versions.ts";

/** Whether a line reports that a copy of the store has lost to another, or was taken for a deleted one. */
export function isSetAside(line: LineOf): line is LineOf<"storage"> {
  return line.event === "storage" && /^the store .* was set aside as /.test(line.text);
}

/** A copy of the store is set aside only after a split. */
function* nothingIsSetAside({ history, splits }: StoreRun): Iterable<Violation> {
  for (const line of history.lines.filter(isSetAside))
    if (!splits.some(([fromMs]) => fromMs <= line.at))
      yield violation("keys are never merged", `a file is set aside without a split: ${line.text}`, line, line);
}

/** A call fails only with `timeout`, with `closed` as its process ends, or with `aborted` if its signal says so. */
function* errorsAreStated({ history }: StoreRun): Iterable<Violation> {
  for (const { name, plan, caller, called, settled } of callsOf(history, ...keyKinds, "lock")) {
    if (settled === undefined || settled.code === "resolved" || settled.code === "timeout") continue;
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
}

/** Counts the confirmed calls, and those that no split has excused. */
export function coverageOf(run: StoreRun): Coverage {
  const confirmed = [...run.history.calls.values()].filter(({ settled }) => settled?.code === "resolved");
  return { confirmed: confirmed.length, checked: confirmed.filter((call) => resultOf(run, call)).length };
}

/** The replicas that the last reports of the processes show have the same keys. */
export function* copiesAreEqual({ survivors, lines }: History): Iterable<Violation> {
  const [first, ...others] = survivors.flatMap(({ state }) => {
    const line = state && lines[state.index - 1];
    return line?.event === "copy" ? [line] : [];
  });
  const other = others.find(({ position, hash }) => position !== first!.position || hash !== first!.hash);
  if (other) yield violation("copies are equal", `peers ${first!.peer} and ${other.peer} differ`, first!, other);
}
