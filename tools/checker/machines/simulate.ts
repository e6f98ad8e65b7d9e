/** Runs the plans of the workload `machines`. */

import { callsSettle } from "../common/checks/calls.ts";
import { recordedFailures } from "../common/checks/processes.ts";
import { databasesAreIdentical } from "../common/databases.ts";
import type { Call } from "../common/plan.ts";
import type { CheckReport } from "../common/run.ts";
import { errorsHaveCauses } from "../directories/job-checks.ts";
import { diverge, failover, interrupt } from "../keys/operations.ts";
import { transitMs } from "../queues/conditions.ts";
import { isSuccess } from "../queues/jobs.ts";
import type { Coverage } from "../queues/model/single-server.ts";
import { evict, loseReplacement } from "./absences.ts";
import {
  clock,
  clockJump,
  crashLoop,
  disk,
  loseMajority,
  needlessRecovery,
  noPeers,
  reboot,
  script,
} from "./accidents.ts";
import { blueGreen, clone, dedicate, grow, move, restart, rolling, shrink } from "./changes.ts";
import { coverageOf, delayedJobsStay, likeASingleServer, noEarlyStart, noRepeats, owedJobs } from "./checks.ts";
import { comeback } from "./comeback.ts";
import { churn, deleteTenant } from "./deletions.ts";
import { Deployment, Stalled } from "./deployment.ts";
import { fill, restoreAll, restoreDisk, rot } from "./disks.ts";
import { playFaults } from "./faults.ts";
import { checkCopies, expectHealth } from "./health.ts";
import { halfFill, refound, stall } from "./incomplete-copies.ts";
import { type MachineLibrary, ownMachineLibrary } from "./library.ts";
import { monthMs, sturdy } from "./load.ts";
import type { MachinePlan, Operation, OperationOf } from "./plan.ts";
import { expectEqualCopies, expectQuiet, recordDatabases } from "./quiet.ts";
import { replaceService, splitServices, stopServices } from "./services.ts";
import { weekly } from "./software.ts";

type Play<Kind extends Operation["do"]> = (deployment: Deployment, operation: OperationOf<Kind>) => Promise<void>;

/** Each operation, with the number of machines that it needs. */
const operations: { readonly [Kind in Operation["do"]]: readonly [machinesMin: number, play: Play<Kind>] } = {
  faults: [1, (deployment, { faults }) => playFaults(deployment, faults)],
  restart: [1, restart],
  reboot: [1, reboot],
  "crash-loop": [1, crashLoop],
  "clock-jump": [1, clockJump],
  "split-services": [1, splitServices],
  "stop-services": [1, stopServices],
  "replace-service": [1, replaceService],
  grow: [1, grow],
  move: [1, move],
  clone: [1, clone],
  shrink: [2, shrink],
  script: [2, script],
  rolling: [3, rolling],
  "blue-green": [3, blueGreen],
  disk: [3, disk],
  "no-peers": [3, noPeers],
  clock: [3, clock],
  "lose-majority": [3, loseMajority],
  "needless-recovery": [3, needlessRecovery],
  evict: [2, evict],
  "lose-replacement": [3, loseReplacement],
  comeback: [2, comeback],
  "half-fill": [2, halfFill],
  refound: [3, refound],
  delete: [3, deleteTenant],
  churn: [1, churn],
  stall: [4, stall],
  dedicate: [3, dedicate],
  failover: [3, failover],
  interrupt: [3, interrupt],
  diverge: [1, diverge],
  restore: [3, restoreDisk],
  "restore-all": [1, restoreAll],
  rot: [1, rot],
  fill: [1, fill],
};

const tick = { kind: "schedule", key: "tick", everyMs: 10_000, ...sturdy } satisfies Call;

/** Runs a plan in the simulator. */
export async function simulateMachines(
  plan: MachinePlan,
  library: MachineLibrary = ownMachineLibrary,
): Promise<Pick<CheckReport, "violations" | "history"> & { coverage: Coverage; shortLists: number[] }> {
  const deployment = new Deployment(plan, library);
  const { history } = deployment.cluster;
  try {
    await found(deployment, plan);
    const weeklyAt = await nextRunOf(deployment, weekly.name);
    for (const operation of plan.operations) await perform(deployment, operation);
    await finish(deployment, weeklyAt);
  } catch (error) {
    if (!(error instanceof Stalled)) throw error;
  }
  const checks = [noEarlyStart, noRepeats, delayedJobsStay, likeASingleServer];
  const violations =
    history.failures.length > 0
      ? [...recordedFailures(history)]
      : [
          ...checks.flatMap((check) => [...check(deployment)]),
          ...errorsHaveCauses(history),
          ...databasesAreIdentical(history),
          ...deployment.violations,
        ];
  const shortLists = [1, 2].filter((size) => deployment.leaders.voterCounts.has(size));
  return { violations, history, coverage: coverageOf(deployment), shortLists };
}

async function found(deployment: Deployment, { machines: count, neighbors = 0 }: MachinePlan): Promise<void> {
  const { dice, load } = deployment;
  const machines = deployment.add(count);
  for (const neighbor of deployment.add(neighbors, "neighbor")) {
    deployment.start(neighbor);
    await deployment.wait(50);
  }
  await deployment.boot(machines, dice.pick([0, 0, 50, 2_000]));
  deployment.send(deployment.machines[0]!, [tick, load.uncontended(monthMs)]);
  await expectHealth(deployment);
}

/** Performs an operation, and waits until the queue has repaired itself. */
export async function perform(deployment: Deployment, operation: Operation): Promise<void> {
  const [machinesMin, play] = operations[operation.do];
  if (deployment.machines.length < machinesMin) return;
  deployment.note(`operation: ${JSON.stringify(operation)}`);
  await (play as Play<Operation["do"]>)(deployment, operation);
  await expectHealth(deployment);
  checkCopies(deployment);
  recordDatabases(deployment);
}

async function nextRunOf(deployment: Deployment, schedule: string): Promise<number> {
  const schedules = await deployment.ask(deployment.machines[0]!, (queue) => queue.schedules());
  return schedules?.find(({ name }) => name === schedule)?.nextAt ?? Number.NaN;
}

/** Waits for the remaining jobs and for a run of the schedule, reads every key, and drains all machines. */
async function finish(deployment: Deployment, weeklyAt: number): Promise<void> {
  const { cluster, machines, load, excuses } = deployment;
  const { history, now } = cluster;
  deployment.hasLoad = false;
  // The report of a loss tells the operator to add again what is missing.
  if (excuses.isDamaged(tick.key) && Number.isNaN(await nextRunOf(deployment, tick.key)))
    deployment.send(machines[0]!, [tick]);
  await deployment.expect("no run skipped", () =>
    [...history.runs.values()].some(({ began }) => began.due && began.at > now) ? false : "the schedule has stopped",
  );
  const due = owedJobs(deployment).filter(({ plan }) => plan.delayMs !== monthMs);
  await deployment.expect("no job lost", () => {
    const job = due.find(({ runs }) => !runs.some(isSuccess));
    return job && `${job.plan.key} was accepted at ${job.settled!.at} ms, and has not succeeded`;
  });
  cluster.record(0, { event: "phase", phase: "probe" });
  deployment.send(machines[0]!, [{ kind: "schedules" }, ...load.keys.map((key): Call => ({ kind: "get", key }))]);
  const movedMs = (await nextRunOf(deployment, weekly.name)) - weeklyAt;
  if (Number.isNaN(movedMs)) deployment.report("no run skipped", "the weekly schedule is not listed");
  else if (Math.abs(movedMs) > transitMs(history) && !excuses.isDamaged(weekly.name))
    deployment.report("dates are kept", `the weekly schedule has moved by ${movedMs} ms`);
  await deployment.expect("calls settle", () => [...callsSettle(history)][0]?.message);
  await expectQuiet(deployment);
  await expectEqualCopies(deployment);
  cluster.record(0, { event: "phase", phase: "shutdown" });
  await deployment.stop([...machines, ...deployment.neighbors], "drain");
}
