/** What operators do on purpose: they add, remove, replace, copy and restart machines. */
import type { Deployment } from "./deployment.ts";
import { playFaults } from "./faults.ts";
import { expectHealth } from "./health.ts";
import type { Machine } from "./machine.ts";
import type { Operation, OperationOf, Role } from "./plan.ts";

/** Longer than a queue keeps its completion records. */
export const weekendMs: number = 2 * 86_400_000;
/** How long a rollout lets a new machine run before it stops an old one, at least. */
export const readyMs = 1_000;

/** All machines in a random order that begins with this role. */
export function inTurn(deployment: Deployment, role: Role): Machine[] {
  const order = [deployment.find(role)];
  for (const machine of deployment.machines)
    if (machine !== order[0]) order.splice(deployment.dice.between(1, order.length), 0, machine);
  return order;
}

/** A rolling restart on the same disks. */
export async function restart(deployment: Deployment, { role, gapMs }: Operation): Promise<void> {
  for (const machine of inTurn(deployment, role)) {
    await deployment.stop([machine], "drain");
    await deployment.boot([machine]);
    await deployment.wait(gapMs);
  }
}

/** Adds machines with empty disks. */
export async function grow(deployment: Deployment, { to, first, gapMs, faults }: OperationOf<"grow">): Promise<void> {
  const old = deployment.machines;
  if (to <= old.length) return;
  const added = deployment.add(to - old.length);
  if (old.length > 1 || first === "before" || first === "unchanged") {
    if (old.length === 1 && first === "before") {
      await deployment.stop(old, "drain");
      await deployment.boot(old);
    }
    for (const [index, machine] of added.entries()) {
      // Skip the gap if there are faults, or the voters would change before a fault starts to wait for that change.
      if (index > 0 && !faults?.length) await deployment.wait(gapMs);
      deployment.start(machine);
    }
  } else {
    if (added.length > 1) deployment.excuse("order", "new machines found the queue a second time");
    deployment.secondStartMs ??= deployment.cluster.now;
    await deployment.boot(added, gapMs, { peers: added });
    await deployment.wait(8_000);
    if (first === "weekend") await passWeekend(deployment, added);
    await deployment.stop(old, "drain");
    deployment.start(old[0]!);
  }
  await playFaults(deployment, faults);
}

/** Two days pass in one step of all clocks, and the new machines are redeployed. */
async function passWeekend(deployment: Deployment, added: readonly Machine[]): Promise<void> {
  // The history's time does not jump, so a short delay that spanned the step would look like an early start.
  deployment.hasLoad = false;
  await deployment.wait(25_000);
  await deployment.stop(deployment.machines, "drain");
  deployment.cluster.begin({ do: "skip", slot: 0, byMs: weekendMs, forMs: 0 })();
  deployment.hasLoad = true;
  await deployment.boot(added, 0, { peers: added });
  await deployment.wait(8_000);
}

/** Stops machines for good. A fault may keep them from passing their votes on, so they then return and stop again. */
export async function retire(
  deployment: Deployment,
  leaving: readonly Machine[],
  { faults, offers }: Pick<Operation, "faults" | "offers"> = {},
): Promise<void> {
  const { machines: all, cluster, leaders } = deployment;
  if (faults?.length) {
    deployment.remove(leaving);
    deployment.leaving = leaving;
    for (const machine of leaving) deployment.signal(machine, "drain");
    await playFaults(deployment, faults);
    await deployment.stop(leaving, "drain");
    deployment.leaving = [];
    deployment.machines = all;
    await deployment.boot(leaving);
    await expectHealth(deployment);
  }
  const voters = leaving.filter((one) => leaders.voters.includes(one));
  if (voters.length > 0)
    deployment.retired = { machines: [...deployment.retired.machines, ...voters], atMs: cluster.now };
  await (offers ? deployment.offerAndExit(leaving) : deployment.stop(leaving, "drain"));
  deployment.remove(leaving);
}

/** Removes machines. Only the step to a single one needs a command. */
export async function shrink(deployment: Deployment, { to, role, faults }: OperationOf<"shrink">): Promise<void> {
  for (const count of to < 3 ? [3, to] : [to]) {
    const surplus = deployment.machines.length - count;
    if (surplus <= 0) continue;
    await retire(deployment, inTurn(deployment, role).slice(0, surplus), count >= 3 ? { faults } : {});
    if (count > to) await expectHealth(deployment);
    if (count > 1) continue;
    deployment.excuse("repeats", "the last machine has no majority");
    await deployment.stop(deployment.machines, "drain");
    await deployment.boot(deployment.machines);
    await recover(deployment, deployment.machines[0]!, { copies: 1 });
  }
}

/**
 * Runs `recoverQueue`.
 *
 * @param lost - the time in which jobs were added that only the missing voters may have. Default: this operation
 */
export async function recover(
  deployment: Deployment,
  machine: Machine,
  options: { copies?: number },
  lost: readonly [fromMs: number, toMs?: number] = [deployment.healthy.atMs - readyMs],
): Promise<void> {
  deployment.retired = { machines: [], atMs: 0 };
  const { recoverQueue } = deployment.library;
  deployment.excuse("order", "of a recovery");
  deployment.excuse("loss", "of a recovery", ...lost);
  const result = await deployment.ask(machine, (queue) => recoverQueue(queue, options));
  deployment.note(`the recovery on machine ${machine.slot} gives ${JSON.stringify(result)}`);
  // A neighbor that leads a recovery has the only vote, until it has filled the machines.
  deployment.leaders.observe();
  deployment.leaders.votingNeighbor = undefined;
}

/** Replaces each machine by an empty one. Like a rollout, it looks at the processes, and not at the voters. */
export async function rolling(deployment: Deployment, operation: OperationOf<"rolling">): Promise<void> {
  const { role, gapMs, stopsFirst, faults, offers } = operation;
  for (const [index, old] of inTurn(deployment, role).entries()) {
    // With a spare machine, the vote moves during the drain. Otherwise it moves when the new machine has started.
    const hasSpare = deployment.machines.length > 3;
    if (stopsFirst) await retire(deployment, [old], { faults: index === 0 && hasSpare ? faults : [], offers });
    await deployment.boot(deployment.add(1));
    if (stopsFirst && !hasSpare && index === 0 && faults?.length) {
      await playFaults(deployment, faults);
      await expectHealth(deployment);
    }
    await deployment.wait(readyMs + gapMs);
    if (!stopsFirst) await retire(deployment, [old], { faults: index === 0 ? faults : [], offers });
  }
}

/** Starts an equal number of empty machines, and then stops all old ones at once. Dedicated replicas stay. */
export async function blueGreen(deployment: Deployment, operation: Operation): Promise<void> {
  const old = deployment.machines.filter(({ kind }) => kind === "application");
  await deployment.boot(deployment.add(old.length));
  await deployment.wait(readyMs + operation.gapMs);
  await retire(deployment, old, operation);
}

/** Adds three dedicated replicas, which must take the votes. */
export async function dedicate(deployment: Deployment, { faults }: Operation): Promise<void> {
  for (const machine of deployment.add(3, "dedicated")) deployment.start(machine);
  await playFaults(deployment, faults);
}

/** Stops all machines, and copies each directory to a machine with another address. */
export async function move(deployment: Deployment, { role, gapMs }: Operation): Promise<void> {
  const old = inTurn(deployment, role);
  await deployment.stop(old, "drain");
  deployment.remove(old);
  for (const machine of old) deployment.add(1)[0]!.copyFrom(machine);
  await deployment.boot(deployment.machines, gapMs);
}

/** Starts a new machine from the image of one that keeps running. */
export async function clone(deployment: Deployment, { role, gapMs }: Operation): Promise<void> {
  const original = deployment.find(role);
  const added = deployment.add(1);
  deployment.note(`machine ${added[0]!.slot} is a copy of machine ${original.slot}`);
  added[0]!.copyFrom(original);
  await deployment.wait(gapMs);
  await deployment.boot(added);
}
