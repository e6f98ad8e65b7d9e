/** Checks that a queue behaves like a single server wherever it guarantees that. */
import type { Violation } from "../../common/checks/violation.ts";
import type { CallRecord, History } from "../../common/history.ts";
import { resultIn } from "./intervals.ts";
import { backlogSubjects, jobSubjects } from "./job-subjects.ts";
import { type Period, singleServerPeriods } from "./periods.ts";
import { registerSubject, registersOf } from "./registers.ts";
import type { Subject } from "./subject.ts";

/** How much of some runs the models have checked. */
export interface Coverage {
  /** The confirmed calls on keys, named jobs, registers and counted backlogs. */
  confirmed: number;
  /** The confirmed calls to which the single-server guarantee applied. */
  checked: number;
}

function subjectsIn(history: History, period: Period): Subject[] {
  return [
    ...jobSubjects(history, period),
    ...backlogSubjects(history, period),
    ...registersOf(history).map((register) => registerSubject(history, period, register)),
  ];
}

/** Each confirmed call takes effect once, returns its true result, is seen by every later read, and is never undone. */
export function* likeASingleServer(history: History): Iterable<Violation> {
  for (const period of singleServerPeriods(history)) {
    for (const subject of subjectsIn(history, period)) {
      const found = subject.check();
      if (found !== undefined) yield found;
    }
  }
}

/** Counts the calls that {@link likeASingleServer} has checked, which shows how much it has left out. */
export function coverageOf(history: History): Coverage {
  const callsIn = (period: Period): CallRecord[] => subjectsIn(history, period).flatMap(({ calls }) => calls);
  const all = callsIn({ fromMs: 0, toMs: Number.POSITIVE_INFINITY });
  const checked = singleServerPeriods(history).flatMap((period) =>
    callsIn(period).filter((call) => resultIn(history, period, call)),
  );
  return {
    confirmed: new Set(all.filter(({ settled }) => settled?.code === "resolved")).size,
    checked: new Set(checked).size,
  };
}
