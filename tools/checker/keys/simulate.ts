/** Runs the plans of the workloads `keys` and `locks`. */

import { callsSettle } from "../common/checks/calls.ts";
import { recordedFailures } from "../common/checks/processes.ts";
import { type Violation, violation } from "../common/checks/violation.ts";
import { copiesAreEqual } from "../common/databases.ts";
import type { History } from "../common/history.ts";
import type { CheckReport } from "../common/run.ts";
import { runCluster } from "../common/virtual-cluster.ts";
import { DirectoryCluster } from "../directories/cluster.ts";
import { splitsOf } from "../directories/conditions.ts";
import { callsResume, oneProcessHoldsAFile, writesAreRead } from "../directories/holder-checks.ts";
import { drainsSucceed } from "../directories/job-checks.ts";
import type { DirectoryPlan, DirectorySlot } from "../directories/plan.ts";
import { Deployment, Stalled } from "../machines/deployment.ts";
import { expectHealth, expectService } from "../machines/health.ts";
import { ownMachineLibrary } from "../machines/library.ts";
import { isMachinePlan, type MachinePlan } from "../machines/plan.ts";
import { expectEqualCopies, expectQuiet } from "../machines/quiet.ts";
import { perform } from "../machines/simulate.ts";
import type { Software } from "../machines/software.ts";
import type { Coverage } from "../queues/model/single-server.ts";
import { KeysApp, localStoreOf } from "./app.ts";
import { coverageOf, violationsOf } from "./checks.ts";
import { callsOf, type StoreRun } from "./conditions.ts";
import { loadOf, lockTtlsMs } from "./load.ts";
import type { KeyCall, StorePlan } from "./plan.ts";
import { hasRunAll } from "./transactions.ts";

/** The result of a run. */
export type StoreReport = Pick<CheckReport, "violations"> & StoreRun & { readonly coverage: Coverage };

/** The last calls read all keys, wait for all jobs, and take each lock once all earlier waiters have had it or given up. */
function lastCallsOf({ store, hasTransactions }: StorePlan): KeyCall[] {
  const counts: KeyCall[] = hasTransactions ? [{ kind: "count", callTimeoutMs: 120_000 }] : [];
  const locks = Object.keys(lockTtlsMs).map((key): KeyCall => ({ kind: "lock", key, callTimeoutMs: 120_000 }));
  return [{ kind: "list", prefix: "", callTimeoutMs: 120_000 }, ...counts, ...(store === "locks" ? locks : [])];
}

function* lastCallsSucceed(history: History): Iterable<Violation> {
  const { probe } = history.phases;
  const calls = callsOf(history, "list", "lock").filter(({ called }) => called.index > probe!.index);
  if (calls.length === 0) yield violation("calls settle", "the last calls are not made", probe!, history.last);
  if ((history.plan as StorePlan).hasTransactions && !hasRunAll(history))
    yield violation("queue finishes", "some jobs of the transactions are left", probe!, history.last);
  for (const { name, plan, called, settled = history.last } of calls)
    if (settled.event !== "settled" || settled.code !== "resolved")
      yield violation(
        plan.kind === "lock" ? "a lock becomes free" : "a majority is enough",
        `${name} fails`,
        called,
        settled,
      );
}

/** Runs a plan in the simulator. */
export async function simulateStore(plan: StorePlan): Promise<StoreReport> {
  const { violations, ...run } = await (isMachinePlan(plan) ? onMachines(plan) : inDirectories(plan));
  const { history, splits } = run;
  // A failure cuts the history short, so other checks would only report its consequences.
  const all = history.failures.length > 0 ? [...recordedFailures(history)] : [...violationsOf(run), ...violations];
  return { violations: all, history, splits, coverage: coverageOf(run) };
}

async function inDirectories(plan: StorePlan & DirectoryPlan): Promise<Omit<StoreReport, "coverage">> {
  const cluster = new DirectoryCluster(
    plan,
    (peer, host, { script }: DirectorySlot) =>
      new KeysApp(peer, host, { hasTransactions: plan.hasTransactions, script }),
  );
  const { violations, history } = await runCluster(cluster, {
    safety: [writesAreRead, oneProcessHoldsAFile, callsResume, drainsSucceed],
    recovery: ({ history }, eventually) => [
      () => eventually([callsSettle]),
      () => {
        cluster.record(0, { event: "phase", phase: "probe" });
        cluster.sendCommand(history.survivors[0]!.number, { do: "calls", stages: [lastCallsOf(plan)] });
        return eventually([lastCallsSucceed, copiesAreEqual]);
      },
    ],
    tally: () => ({}),
  });
  return { violations, history, splits: splitsOf(history) };
}

async function onMachines(plan: StorePlan & MachinePlan): Promise<Omit<StoreReport, "coverage">> {
  const software: Software = {
    start: ({ peer, host, opened }) => new KeysApp(peer, host, { hasTransactions: plan.hasTransactions, opened }),
    localOf: localStoreOf,
    loadOf: (dice) => loadOf(plan, dice),
  };
  const deployment = new Deployment(plan, ownMachineLibrary, software);
  const { cluster, dice, excuses } = deployment;
  try {
    await deployment.boot(deployment.add(plan.machines), dice.pick([0, 0, 50, 2_000]));
    await deployment.boot(deployment.add(plan.clients ?? 0, "client"));
    await expectHealth(deployment);
    // The store lives where it was first opened. The other service uses it there, and has a deployment of its own.
    for (const neighbor of deployment.add(plan.neighbors ?? 0, "neighbor")) deployment.start(neighbor);
    await deployment.expect(
      "calls settle",
      () => deployment.neighbors.some(({ process }) => !process!.queue) && "openKeys hangs",
    );
    await checkClients(deployment, false);
    for (const operation of plan.operations) {
      const { machines } = deployment;
      await perform(deployment, operation);
      await checkClients(deployment, machines !== deployment.machines);
    }
    await finish(deployment, plan);
  } catch (error) {
    if (!(error instanceof Stalled)) throw error;
  }
  const { violations, secondStartMs } = deployment;
  const splitsFor = (keys: readonly string[]) => excuses.forKeys(keys).spansOf("order", "loss");
  return { violations, history: cluster.history, splits: excuses.spansOf("order", "loss"), splitsFor, secondStartMs };
}

/** Clients must work too. They get the addresses of new machines at a restart. */
async function checkClients(deployment: Deployment, needsRestart: boolean): Promise<void> {
  const { clients, neighbors } = deployment;
  if (needsRestart && clients.length > 0) {
    await deployment.stop(clients, "drain");
    await deployment.boot(clients);
  }
  await expectService(deployment, [...clients, ...neighbors]);
}

async function finish(deployment: Deployment, plan: StorePlan): Promise<void> {
  const { cluster, machines, clients } = deployment;
  const { history } = cluster;
  const expect = (check: (history: History) => Iterable<Violation>, guarantee: Violation["promise"]) =>
    deployment.expect(guarantee, () => [...check(history)][0]?.message);
  deployment.hasLoad = false;
  await deployment.wait(1);
  await expect(callsSettle, "calls settle");
  cluster.record(0, { event: "phase", phase: "probe" });
  deployment.send(machines[0]!, lastCallsOf(plan));
  await expect(lastCallsSucceed, plan.store === "locks" ? "a lock becomes free" : "a majority is enough");
  await expectQuiet(deployment);
  await expectEqualCopies(deployment);
  cluster.record(0, { event: "phase", phase: "shutdown" });
  await deployment.stop([...machines, ...clients, ...deployment.neighbors], "drain");
}
