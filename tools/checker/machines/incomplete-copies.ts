/** Replicas that are not complete copies of voters. They must neither answer for the voters, nor hold them up. */
import { defaultMaxPauseMs } from "../../../src/sim/data-directory/virtual-directory.ts";
import { inTurn, readyMs, recover } from "./changes.ts";
import type { Deployment } from "./deployment.ts";
import { strike } from "./faults.ts";
import { expectSilence, expectWait } from "./health.ts";
import { monthMs } from "./load.ts";
import type { Machine } from "./machine.ts";
import type { OperationOf } from "./plan.ts";

/** Enough for a snapshot of several pages. */
const ballast = { jobs: 16, bytes: 100_000 };

/** All machines lose power while new ones are being filled. Those boot first, and must answer nothing. */
export async function halfFill(deployment: Deployment, operation: OperationOf<"half-fill">): Promise<void> {
  const { machines: old, neighbors, load } = deployment;
  const jobs = Array.from({ length: ballast.jobs }, () => ({ ...load.uncontended(monthMs), bytes: ballast.bytes }));
  deployment.send(old[0]!, jobs);
  await deployment.wait(2_000);
  const added = deployment.add(operation.added);
  for (const machine of added) deployment.start(machine);
  const fullBytes = ballast.jobs * ballast.bytes;
  await deployment.wait(10_000, () =>
    added.some(({ storedBytes }) => storedBytes >= (operation.percent / 100) * fullBytes),
  );
  deployment.note(`the new machines have stored ${added.map(({ storedBytes }) => storedBytes)} of ${fullBytes} bytes`);
  strike(deployment, "power-loss", [...deployment.machines, ...neighbors]);
  await deployment.wait(readyMs);
  await deployment.boot(added);
  await expectSilence(deployment);
  await deployment.boot([...old, ...neighbors], operation.gapMs);
}

/** All voters crash, and empty machines found the queue again. That must not end the wait of a voter that returns. */
export async function refound(deployment: Deployment, { role, gapMs, returns }: OperationOf<"refound">): Promise<void> {
  const { cluster, healthy } = deployment;
  if (deployment.machines.length > 3) return;
  const old = inTurn(deployment, role);
  const [survivor, ...others] = old as [Machine, ...Machine[]];
  await deployment.stop(old, "power-loss");
  const crashedAtMs = cluster.now;
  deployment.remove(old);
  deployment.excuse("order", "new machines found the queue a second time");
  await deployment.boot(deployment.add(3));
  await deployment.wait(8_000);
  deployment.machines = [...deployment.machines, survivor];
  await deployment.boot([survivor]);
  await expectWait(deployment, deployment.find("spare"));
  if (!returns) return recover(deployment, deployment.find("spare"), {}, [healthy.atMs - readyMs, crashedAtMs]);
  deployment.machines = [...deployment.machines, ...others];
  await deployment.boot(others, gapMs);
}

/** The leader and all standbys stall. The other voters must accept a job well before those are declared dead. */
export async function stall(deployment: Deployment): Promise<void> {
  const { machines, neighbors, leaders, load } = deployment;
  const running = machines.filter((one) => one !== leaders.latest && leaders.voters.includes(one));
  const stalled = [...machines, ...neighbors].filter((one) => !running.includes(one));
  const end = strike(deployment, "freeze", stalled);
  const [caller, plan] = [
    deployment.dice.pick(running),
    { ...load.uncontended(0), callTimeoutMs: defaultMaxPauseMs / 2 },
  ];
  const settled = () => caller.process!.record.calls.findLast((one) => one.plan === plan)?.settled;
  deployment.send(caller, [plan]);
  await deployment.expect("calls settle", () => !settled() && `${plan.key} hangs`);
  if (settled()!.code !== "resolved")
    deployment.report("a majority is enough", `machine ${caller.slot} cannot add ${plan.key} while the standbys stall`);
  await end();
}
