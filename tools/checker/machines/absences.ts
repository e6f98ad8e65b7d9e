/** Voters that stay away, so that the list must become shorter than three. */
import { readyMs, retire } from "./changes.ts";
import type { Deployment } from "./deployment.ts";
import { playFaults } from "./faults.ts";
import { expectHealth, expectService } from "./health.ts";
import type { Machine } from "./machine.ts";
import type { OperationOf } from "./plan.ts";

/** A drain passes its vote on once a voter has been missing for this long. */
const shrunkAfterMs = 600_000;

async function lose(deployment: Deployment, machine: Machine, how: "power-loss" | "drain"): Promise<void> {
  if (how === "drain") return retire(deployment, [machine]);
  await deployment.stop([machine], how);
  deployment.remove([machine]);
}

/** Two machines that once had a third are stopped before their replacements start. That must need no command. */
export async function evict(deployment: Deployment, operation: OperationOf<"evict">): Promise<void> {
  const { role, gapMs, third, rounds, keepsDisk, aim, offers } = operation;
  if (deployment.machines.length > 3) return;
  if (deployment.machines.length === 3) {
    await lose(deployment, deployment.find(deployment.dice.pick(["leader", "follower"])), third);
    await expectHealth(deployment);
  }
  if (!deployment.hasShrunk) await deployment.idle(shrunkAfterMs);
  deployment.hasShrunk = true;
  for (let round = 0; round < rounds; round++) {
    const { machines, retired } = deployment;
    const [old, faults] = [deployment.find(role), round === 0 ? operation.faults : undefined];
    await retire(deployment, [old], { faults: aim === "drain" ? faults : [], offers });
    await deployment.wait(gapMs);
    if (keepsDisk) Object.assign(deployment, { machines, retired });
    const started = keepsDisk ? [old] : deployment.add(1);
    if (aim === "start" && faults?.length) {
      deployment.start(started[0]!);
      await playFaults(deployment, faults);
      await expectHealth(deployment);
    } else await deployment.boot(started);
    await deployment.wait(readyMs + gapMs);
  }
}

/** A voter is gone, and its replacement dies while it joins. The two other voters must continue without both. */
export async function loseReplacement(
  deployment: Deployment,
  { role, gapMs, how, afterChanges, afterMs, faults }: OperationOf<"lose-replacement">,
): Promise<void> {
  const { leaders } = deployment;
  if (deployment.machines.length > 3) return;
  await lose(deployment, deployment.find(role), how);
  await expectHealth(deployment);
  const [replacement] = deployment.add(1) as [Machine];
  deployment.start(replacement);
  const changes = leaders.changes + afterChanges;
  await deployment.wait(10_000, () => {
    leaders.observe();
    return leaders.changes >= changes && replacement.local?.leader !== undefined;
  });
  deployment.burst();
  await deployment.wait(afterMs);
  deployment.signal(replacement, "power-loss");
  deployment.remove([replacement]);
  await playFaults(deployment, faults);
  await expectService(deployment, deployment.machines);
  await deployment.wait(gapMs);
  await deployment.boot(deployment.add(1));
}
