/** The liveness checks of the workload `machines`, which run between its operations and during its faults. */
import { repairMs } from "../queues/conditions.js";
import { isSuccess } from "../queues/jobs.js";
import { type Deployment, stallMs } from "./deployment.js";
import type { Machine } from "./machine.js";

/** Each of these machines must get a job confirmed, and that job must run. */
export async function expectService(deployment: Deployment, machines: readonly Machine[]): Promise<void> {
  const probes = machines.map((machine) => ({ machine, plan: { ...deployment.load.job(0), callTimeoutMs: stallMs } }));
  for (const { machine, plan } of probes) deployment.send(machine, [plan]);
  await deployment.expect("a majority is enough", () => {
    for (const { machine, plan } of probes) {
      const call = machine.process!.record.calls.findLast((one) => one.plan === plan);
      if (call?.settled?.code !== "resolved") return `machine ${machine.slot} cannot add ${plan.key}`;
      if (!call.runs.some(isSuccess)) return `${plan.key} of machine ${machine.slot} does not run`;
    }
    return undefined;
  });
}

/** Waits until the queue works on all machines and has repaired itself. That ends all excuses. */
export async function expectHealth(deployment: Deployment): Promise<void> {
  const { cluster, machines, excuses, healthy } = deployment;
  // The third voter keeps its place when a deployment shrinks to two.
  const voters = machines.length === 2 ? Math.max(2, healthy.voters) : Math.min(3, machines.length);
  await expectService(deployment, machines);
  await deployment.expect("voters are maintained", () => problemOf(deployment, voters));
  // No status shows the end of a merge, or that the third copy of release 0.7 has caught up.
  await deployment.wait(excuses.isOpen("order") || !deployment.library.recoverQueue ? repairMs : 1_000);
  await deployment.expect("voters are maintained", () => problemOf(deployment, voters));
  for (const machine of machines) machine.isNew = false;
  excuses.endAll(cluster.now);
  deployment.healthy = { voters, atMs: cluster.now };
  deployment.leaders.forgetEarlier();
  deployment.note("healthy");
}

function problemOf({ machines, library }: Deployment, wanted: number): string | undefined {
  const locals = machines.map(({ local }) => local);
  const status = locals.find((local) => local?.status)?.status;
  if (status === undefined || locals.some((local) => local?.leader !== status.leader))
    return `the machines follow the leaders ${locals.map((local) => local?.leader?.slice(0, 8) ?? "none")}`;
  if (status.missingCopies > 0) return `${status.missingCopies} copies are missing`;
  if (locals.some((local) => local?.fileError)) return "a file is still not written";
  if (library.recoverQueue === undefined) return undefined;
  const voters = status.voting?.voters ?? [];
  const present = machines.filter(({ address }) => voters.some((one) => one.isPresent && one.address === address));
  if (voters.length === wanted && present.length === Math.min(wanted, machines.length)) return undefined;
  return `${machines.length} machines have the voters ${JSON.stringify(voters)}`;
}

/** Several machines keep two copies, whatever a script or a missing variable has asked for. */
export function checkCopies(deployment: Deployment): void {
  const { machines, leaders } = deployment;
  const copies = leaders.latest?.local?.status?.copies;
  if (copies !== Math.min(2, machines.length))
    deployment.report("copies are remembered", `${machines.length} machines have copies: ${copies}`);
}
