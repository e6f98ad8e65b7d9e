/** The return of machines that were removed gracefully, and so have kept their jobs. */
import { isStorePlan } from "../keys/plan.ts";
import { inTurn, recover, weekendMs } from "./changes.ts";
import type { Deployment } from "./deployment.ts";
import { playFaults } from "./faults.ts";
import { expectHealth, expectWait } from "./health.ts";
import type { OperationOf } from "./plan.ts";

/**
 * Starts the last three voters that were removed. Without their successors they must wait, and a recovery must then find
 * every job from before their drain. With them, no finished job may come back, not even as a doubtful one.
 */
export async function comeback(deployment: Deployment, operation: OperationOf<"comeback">): Promise<void> {
  const { role, gapMs, successors, isDaysLater, faults } = operation;
  const { cluster, dice, retired } = deployment;
  const old = retired.machines.slice(-3);
  if (old.length === 0) return;
  deployment.retired = { machines: [], atMs: 0 };
  if (isDaysLater) await passDays(deployment);
  const doubtful = await listDoubtful(deployment);
  const current = inTurn(deployment, role);
  const stopped = successors === "running" ? [] : current;
  if (dice.oneIn(3)) await deployment.stop(stopped, "power-loss");
  else for (const machine of stopped) await deployment.stop([machine], "drain");
  const stoppedAtMs = cluster.now;
  deployment.machines = [...old, ...(successors === "gone" ? [] : current)];
  const empty = deployment.add(successors === "running" ? 0 : 3 - old.length);
  await deployment.boot(old, faults?.length ? 0 : gapMs);
  await deployment.boot(empty);
  if (successors !== "running") await expectWait(deployment, dice.pick(old));
  if (successors === "gone") return recover(deployment, dice.pick(old), {}, [retired.atMs, stoppedAtMs]);
  for (const machine of stopped) deployment.start(machine);
  await playFaults(deployment, faults);
  await expectHealth(deployment);
  const added = (await listDoubtful(deployment)).filter((key) => !doubtful.includes(key));
  if (added.length > 0) deployment.report("no job repeated", `${added} have come back as doubtful`);
}

/** Days pass in one step of all clocks. The history's time does not jump, so no short delay may span the step. */
async function passDays(deployment: Deployment): Promise<void> {
  await deployment.idle(25_000);
  deployment.cluster.begin({ do: "skip", slot: 0, byMs: weekendMs, forMs: 0 })();
  await deployment.idle(8_000);
}

/** The keys of the doubtful jobs. A contended key is left out, because an `add` that has timed out may duplicate it. */
async function listDoubtful(deployment: Deployment): Promise<string[]> {
  if (isStorePlan(deployment.cluster.history.plan)) return [];
  const keys = await deployment.ask(deployment.machines[0]!, async (queue) => {
    const all: string[] = [];
    for await (const { key } of queue.list("doubtful")) all.push(key!);
    return all;
  });
  if (keys === undefined) deployment.report("a majority is enough", "the doubtful jobs can't be listed");
  return keys?.filter((key) => !key.startsWith("key-")) ?? [];
}
