/** Carries out the faults of an operation. */
import type { Deployment } from "./deployment.ts";
import { expectService } from "./health.ts";
import type { Machine } from "./machine.ts";
import type { Fault } from "./plan.ts";

/** How long the first fault waits for the change that it is aimed at. */
const aimMs = 10_000;

/** Plays the faults in turn. Before the last one ends, a side with a majority must work. */
export async function playFaults(deployment: Deployment, faults: readonly Fault[] = []): Promise<void> {
  const { cluster, leaders } = deployment;
  let struck: Machine[] = [];
  let end = async (): Promise<void> => {};
  for (const [index, fault] of faults.entries()) {
    const changes = leaders.changes + (fault.afterChanges ?? 0);
    await deployment.wait(faults[index - 1]?.forMs ?? aimMs, () => {
      leaders.observe();
      return leaders.changes >= changes;
    });
    deployment.burst();
    await deployment.wait(fault.afterMs ?? 0);
    await end();
    const [previous] = struck;
    struck = fault.roles.includes("previous") && previous?.isUp ? [previous] : [];
    for (const role of fault.roles.filter((one) => one !== "previous")) {
      const left = cluster.machines.filter((one) => !one.isDown && !struck.includes(one));
      if (left.length > 0) struck.push(deployment.find(role, left));
    }
    end = strike(deployment, fault.do, struck);
    if (fault.do === "partition" && fault.afterChanges && !fault.afterMs) intercept(deployment, struck);
  }
  const last = faults.at(-1);
  if (last === undefined) return;
  await deployment.wait(last.forMs);
  // Waiting for the majority would make every fault a long one.
  if (last.forMs > aimMs) {
    const sides = [deployment.machines.filter((one) => !struck.includes(one)), last.do === "partition" ? struck : []];
    for (const side of sides.map((machines) => machines.filter(({ isUp }) => isUp)))
      if (side.length > 1 && leaders.isMajority(side)) await expectService(deployment, side);
  }
  await end();
}

/**
 * A leader has sent a change by the time that its status shows it, and a partition spares what is under way. A reset of
 * the other side's connections keeps the change on the leader's side.
 */
function intercept({ cluster, leaders }: Deployment, side: readonly Machine[]): void {
  const others = cluster.machines.filter((one) => side.includes(one) !== side.includes(leaders.latest!));
  for (const { slot } of others) cluster.begin({ do: "reset", slot, forMs: 0 })();
}

/** Begins a fault. @returns a function that ends it */
export function strike(deployment: Deployment, how: Fault["do"], struck: readonly Machine[]): () => Promise<void> {
  const { cluster } = deployment;
  deployment.note(`fault: ${how} of the machines [${struck.map(({ slot }) => slot)}]`);
  if (how !== "drain") deployment.excuse("repeats", "of a fault");
  if (how === "power-loss" || how === "drain") {
    for (const machine of struck) deployment.signal(machine, how);
    return async () => {
      await deployment.expect("calls settle", () => struck.some((one) => !one.isDown) && "a drain hangs");
      const wanted = [...deployment.machines, ...deployment.neighbors, ...deployment.clients];
      for (const machine of struck) if (wanted.includes(machine)) deployment.start(machine);
    };
  }
  const others = cluster.machines.filter((one) => !struck.includes(one)).map(({ slot }) => slot);
  const kind = how === "partition" || how === "cut" ? { do: how, others } : { do: how };
  const ends = struck.map(({ slot }) => cluster.begin({ ...kind, slot, forMs: Number.MAX_SAFE_INTEGER }));
  return async () => {
    deployment.note(`the ${how} ends`);
    for (const end of ends) end();
  };
}
