/** The liveness checks of the workload `machines`, which run between its operations and during its faults. */
import { repairMs } from "../queues/conditions.ts";
import { isSuccess } from "../queues/jobs.ts";
import { type Deployment, stallMs } from "./deployment.ts";
import type { Machine } from "./machine.ts";

/** Each of these machines must get a write confirmed. If that adds a job, it must run, unless all are dedicated replicas. */
export async function expectService(deployment: Deployment, machines: readonly Machine[]): Promise<void> {
  const probes = machines.map((machine) => ({
    machine,
    plan: { ...deployment.load.uncontended(0), callTimeoutMs: stallMs },
  }));
  const hasWorker = machines.some(({ kind }) => kind === "application");
  for (const { machine, plan } of probes) deployment.send(machine, [plan]);
  await deployment.expect("a majority is enough", () => {
    for (const { machine, plan } of probes) {
      const call = machine.process!.record.calls.findLast((one) => one.plan === plan);
      if (call?.settled?.code !== "resolved") return `machine ${machine.slot} cannot ${plan.kind} ${plan.key}`;
      if (hasWorker && plan.kind === "add" && !call.runs.some(isSuccess))
        return `${plan.key} of machine ${machine.slot} does not run`;
    }
    return undefined;
  });
}

/** Long enough for a machine to give up on the others, and for the load's delayed jobs to become due. */
export const aloneMs = 16_000;

/** No call may be answered while the machines lack a majority. */
export async function expectSilence(deployment: Deployment): Promise<void> {
  const { cluster } = deployment;
  // A lease lets the leader answer reads for a little longer.
  const fromMs = cluster.now + aloneMs / 2;
  await deployment.wait(aloneMs);
  const calls = [...cluster.history.calls.values()];
  const answered = calls.find(({ called, settled }) => called.at >= fromMs && settled?.code === "resolved");
  if (answered) deployment.report("a minority waits", `${answered.name} has resolved`);
}

/** Like {@link expectSilence}. In addition, the error of a read must name a machine whose disk the queue needs. */
export async function expectWait(deployment: Deployment, machine: Machine): Promise<void> {
  await expectSilence(deployment);
  const answer = await deployment.ask(machine, (queue) =>
    queue.counts({ waitMs: 1_000 }).then(() => "an answer", String),
  );
  if (!deployment.cluster.machines.some(({ isDown, address }) => isDown && answer!.includes(address)))
    deployment.report("a minority waits", `machine ${machine.slot} names no missing voter, but gets ${answer}`);
}

/** Waits until the queue works on all machines and has repaired itself. That ends all excuses. */
export async function expectHealth(deployment: Deployment): Promise<void> {
  const { cluster, machines, excuses, healthy } = deployment;
  // The third voter keeps its place when a deployment shrinks to two, until one of those passes its vote on.
  const voters = machines.length === 2 ? Math.max(2, healthy.voters) : Math.min(3, machines.length);
  await expectService(deployment, machines);
  await deployment.expect("voters are maintained", () => problemOf(deployment, voters));
  // No status shows the end of a merge.
  await deployment.wait(excuses.isOpen("order") ? repairMs : 1_000);
  await deployment.expect("voters are maintained", () => problemOf(deployment, voters));
  excuses.endAll(cluster.now);
  checkNeighbors(deployment);
  deployment.healthy = { voters, atMs: cluster.now };
  deployment.hasShrunk &&= machines.length === 2;
  deployment.leaders.forgetEarlier();
  deployment.note("healthy");
}

/** Since the queue was last healthy, it has not depended on a directory of another service. */
function checkNeighbors(deployment: Deployment): void {
  const neighbor = deployment.leaders.votingNeighbor;
  if (neighbor !== undefined)
    deployment.report("voters are maintained", `machine ${neighbor.slot} has voted, although its service is another`);
}

function problemOf(deployment: Deployment, wanted: number): string | undefined {
  const { machines, neighbors, hasShrunk } = deployment;
  const locals = machines.map(({ local }) => local);
  const status = [...locals, ...neighbors.map(({ local }) => local)].find((local) => local?.status)?.status;
  if (status === undefined || locals.some((local) => local?.leader !== status.leader))
    return `the machines follow the leaders ${locals.map((local) => local?.leader?.slice(0, 8) ?? "none")}`;
  if (status.missingCopies > 0) return `${status.missingCopies} copies are missing`;
  if (locals.some((local) => local?.fileError)) return "a file is still not written";
  const voters = status.voting?.voters ?? [];
  const dedicated = machines.filter(({ kind }) => kind === "dedicated");
  const eligible = dedicated.length >= 3 ? dedicated : machines;
  const present = eligible.filter(({ address }) => voters.some((one) => one.isPresent && one.address === address));
  // Two machines beside a neighbor may have three voters, if they have once had a third.
  const sizes = machines.length !== 2 || neighbors.length === 0 ? [wanted] : [wanted, 3];
  const hasSize =
    sizes.includes(voters.length) || (hasShrunk && voters.length === machines.length && machines.length === 2);
  const isFull = present.length >= Math.min(wanted, machines.length);
  if (isFull && hasSize) return undefined;
  return `${machines.length} machines have the voters ${JSON.stringify(voters)}`;
}

/** Several machines keep two copies, whatever a script or a missing variable has asked for. */
export function checkCopies(deployment: Deployment): void {
  const { machines, neighbors, leaders } = deployment;
  const copies = leaders.latest?.local?.status?.copies;
  if (copies !== Math.min(2, machines.length + neighbors.length))
    deployment.report("copies are remembered", `${machines.length} machines have copies: ${copies}`);
}
