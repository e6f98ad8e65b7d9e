/** What the checker does with BullMQ's queue after the last fault. */

import { callsSettle } from "../common/checks/calls.ts";
import { type Check, type Eventually, type Phase, type Violation, violation } from "../common/checks/violation.ts";
import type { Cluster } from "../common/cluster.ts";
import { databasesAreIdentical } from "../common/databases.ts";
import type { History } from "../common/history.ts";
import type { WorkloadChecks } from "../common/run.ts";
import { flowsAreWhole, parentsFollowChildren } from "./flow-checks.ts";
import { errorsHaveCauses, jobsFollowTheModel, noJobLost } from "./job-checks.ts";
import { byKey, workerKinds } from "./operations.ts";
import { type BullCall, inTurn } from "./plan.ts";
import {
  removedSchedulersStop,
  runsKeepTheirInterval,
  schedulersFollowTheModel,
  schedulersGoOn,
} from "./scheduler-checks.ts";

/** A worker almost always has a call in flight, so only calls older than this must have settled. */
const workerCallMs = 2_000;

function* olderCallsSettle(history: History): Iterable<Violation> {
  for (const found of callsSettle(history)) {
    const [line] = found.lines;
    const isOfWorker = line.event === "called" && (workerKinds as readonly string[]).includes(line.plan.kind);
    if (!isOfWorker || line.at + workerCallMs < history.last.at) yield found;
  }
}

/** All processes follow one leader, and that has no job in these states. */
function hasNoJobs(...states: readonly ("waiting" | "running" | "delayed")[]): Check {
  return function* ({ survivors, last }) {
    const status = survivors.find(({ state }) => state?.queue?.status)?.state?.queue?.status;
    for (const { number, spawned, state = last } of survivors) {
      if (status === undefined || state.event !== "state" || state.queue?.leader !== status.leader)
        yield violation("queue finishes", `peer ${number} does not know the leader`, spawned, state);
      else if (states.some((one) => status.counts[one] > 0))
        yield violation("queue finishes", `jobs remain: ${JSON.stringify(status.counts)}`, spawned, state);
    }
  };
}

/** Checks that the schedulers run, removes them, lets all jobs finish, and reads each job before and after that. */
function recovery(cluster: Cluster, eventually: Eventually): Phase[] {
  const { history } = cluster;
  const settle = (...checks: Check[]): Promise<Violation[]> => eventually([olderCallsSettle, hasNoJobs(), ...checks]);
  /** Makes one call for each key that calls of the other kind have used. */
  const callForEach = (used: BullCall["kind"], ...kinds: BullCall["kind"][]): void => {
    for (const key of byKey(history, used).keys()) {
      const stages = inTurn(kinds.map((kind) => ({ kind, key })));
      cluster.sendCommand(history.survivors[0]!.number, { do: "calls", stages });
    }
  };
  return [
    () => settle(),
    () => {
      callForEach("schedule", "scheduler");
      return settle(schedulersGoOn);
    },
    () => {
      callForEach("schedule", "unschedule");
      return settle(hasNoJobs("waiting", "running"));
    },
    () => {
      // Some jobs are postponed by a day.
      callForEach("add", "get", "promote");
      return settle(hasNoJobs("waiting", "running", "delayed"));
    },
    () => {
      cluster.record(0, { event: "phase", phase: "probe" });
      callForEach("add", "get");
      return settle();
    },
  ];
}

/** Lets all jobs finish, and then reads each flow. */
function recoveryOfFlows(cluster: Cluster, eventually: Eventually): Phase[] {
  const { history } = cluster;
  return [
    () => eventually([callsSettle, hasNoJobs("waiting", "running", "delayed")]),
    () => {
      cluster.record(0, { event: "phase", phase: "probe" });
      const reads = Array.from(
        byKey(history, "addFlow"),
        ([key, [add]]): BullCall => ({ kind: "readFlow", key, flow: add!.flow! }),
      );
      cluster.sendCommand(history.survivors[0]!.number, { do: "calls", stages: [inTurn(reads).flat()] });
      return eventually([callsSettle]);
    },
  ];
}

/** The checks of the plans with flows. */
export const flowChecks: WorkloadChecks = {
  safety: [flowsAreWhole, parentsFollowChildren, errorsHaveCauses, databasesAreIdentical],
  recovery: recoveryOfFlows,
  tally: () => ({}),
};

/** The checks of the workload `bullmq`. */
export const bullChecks: WorkloadChecks = {
  safety: [
    noJobLost,
    jobsFollowTheModel,
    schedulersFollowTheModel,
    runsKeepTheirInterval,
    removedSchedulersStop,
    errorsHaveCauses,
    databasesAreIdentical,
  ],
  recovery,
  tally: () => ({}),
};
