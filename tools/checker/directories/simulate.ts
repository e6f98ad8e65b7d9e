/** Runs the plans of the workload `directories`, and says what is checked after the last fault. */

import { callsSettle } from "../common/checks/calls.ts";
import type { Eventually, Phase } from "../common/checks/violation.ts";
import type { Cluster } from "../common/cluster.ts";
import { copiesAreEqual, databasesAreIdentical } from "../common/databases.ts";
import type { Call } from "../common/plan.ts";
import type { WorkloadChecks } from "../common/run.ts";
import { runCluster, type SimulatedReport } from "../common/virtual-cluster.ts";
import { waitsAreTrue, waitsEnd } from "../queues/waits.ts";
import { DirectoryApp, queueOf } from "./app.ts";
import { DirectoryCluster } from "./cluster.ts";
import { overlaps, splitsOf } from "./conditions.ts";
import {
  callsResume,
  filesAreHeld,
  locksAreTaken,
  movesHaveCauses,
  oneProcessHoldsAFile,
  writesAreRead,
} from "./holder-checks.ts";
import {
  drainsSucceed,
  errorsHaveCauses,
  keysAreRegisters,
  noJobLost,
  queuesFinish,
  repeatsHaveCauses,
} from "./job-checks.ts";
import type { DirectoryPlan } from "./plan.ts";

/**
 * First the files must find a holder, before any process asks for their queues. Then each queue gets a worker, and each
 * key is read.
 */
function recovery(cluster: Cluster, eventually: Eventually): Phase[] {
  const { history } = cluster;
  return [
    () => eventually([callsSettle, filesAreHeld]),
    () => {
      const plans = [...history.calls.values()].map(({ plan }) => plan);
      const calls = [...new Set(plans.map(queueOf))].flatMap((topic): Call[] => {
        const keys = new Set(plans.flatMap((plan) => (queueOf(plan) === topic ? (plan.key ?? []) : [])));
        return [{ kind: "reload", topic }, ...[...keys].map((key): Call => ({ kind: "get", topic, key }))];
      });
      const { survivors } = history;
      const worker = survivors.find(({ slot }) => slot.concurrency > 0) ?? survivors[0];
      cluster.record(0, { event: "phase", phase: "probe" });
      if (worker !== undefined) cluster.sendCommand(worker.number, { do: "calls", stages: [calls] });
      return eventually([callsSettle, filesAreHeld, noJobLost, queuesFinish, waitsEnd, copiesAreEqual]);
    },
  ];
}

const directoryChecks: WorkloadChecks = {
  safety: [
    writesAreRead,
    oneProcessHoldsAFile,
    keysAreRegisters,
    repeatsHaveCauses,
    movesHaveCauses,
    locksAreTaken,
    callsResume,
    errorsHaveCauses,
    drainsSucceed,
    databasesAreIdentical,
    // No plan loses a job, but the second holder of a deleted directory serves empty queues.
    waitsAreTrue((history, { called }, { at }) => overlaps(splitsOf(history), [called.at, at])),
  ],
  recovery,
  tally: () => ({}),
};

/** Runs a plan in the simulator. */
export function simulateDirectories(plan: DirectoryPlan): Promise<SimulatedReport> {
  return runCluster(
    new DirectoryCluster(plan, (peer, host, slot) => new DirectoryApp(peer, host, slot, plan)),
    directoryChecks,
  );
}
