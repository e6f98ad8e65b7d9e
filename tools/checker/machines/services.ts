/** The plans in which a named service of two or three machines shares its network with another, and their operations. */

import type { Dice } from "../common/dice.ts";
import { inTurn, readyMs } from "./changes.ts";
import type { Deployment } from "./deployment.ts";
import { drawCommon } from "./draw-faults.ts";
import { aloneMs } from "./health.ts";
import type { Machine } from "./machine.ts";
import type { MachinePlan, Operation, OperationOf } from "./plan.ts";

/** Whether a seed is reserved for these plans. */
export function isServiceSeed(randomSeed: number): boolean {
  return randomSeed >= 810_000 && randomSeed < 820_000;
}

/** Draws a deployment and its operations. */
export function drawServices(dice: Dice): Pick<MachinePlan, "machines" | "neighbors" | "operations"> {
  const [machines, neighbors] = [dice.pick([2, 2, 3]), dice.between(2, 3)];
  const drawHow = (): "power-loss" | "drain" => dice.pick(["power-loss", "drain"]);
  // Two machines that have once had a third are not to be stopped first within ten minutes, so each plan has one way.
  const stopsFirst = !dice.oneIn(4);
  const draw = (): Operation => {
    const forMs = dice.repeat(1, 2, () => dice.pick([500, 8_000, 30_000, 30_000]));
    const split = { do: "split-services", forMs, restarts: dice.oneIn(3) ? drawHow() : undefined } as const;
    const replace = { do: "replace-service", stopsFirst: machines === 2 ? stopsFirst : dice.oneIn(2) } as const;
    const stop = { do: "stop-services", how: drawHow(), isFirst: dice.oneIn(2), losesDisks: !dice.oneIn(3) } as const;
    return { ...drawCommon(dice), ...dice.pick([split, split, replace, stop]) };
  };
  return { machines, neighbors, operations: dice.repeat(1, 3, draw) };
}

/** Plays `split-services`. */
export async function splitServices(deployment: Deployment, operation: OperationOf<"split-services">): Promise<void> {
  const { cluster, dice, machines, neighbors } = deployment;
  deployment.excuse("repeats", "of a fault");
  for (const forMs of operation.forMs) {
    const first = deployment.find(operation.role);
    const side = [first, ...neighbors.filter(() => dice.oneIn(2))];
    // A client that reached both sides would relay their messages.
    const others = [...machines, ...neighbors, ...deployment.clients]
      .filter((one) => !side.includes(one))
      .map(({ slot }) => slot);
    // A drain that begins just before the partition may or may not pass its vote on.
    if (operation.restarts) deployment.signal(first, operation.restarts);
    deployment.burst();
    await deployment.wait(dice.pick([0, 5, 40, 500]));
    deployment.note(`fault: partition of the machines [${side.map(({ slot }) => slot)}]`);
    const ends = side.map(({ slot }) =>
      cluster.begin({ do: "partition", slot, others, forMs: Number.MAX_SAFE_INTEGER }),
    );
    if (operation.restarts) {
      await deployment.stop([first], operation.restarts);
      deployment.start(first);
    }
    await deployment.wait(forMs);
    if (forMs > aloneMs) await expectOneSide(deployment, side);
    deployment.note("the partition ends");
    for (const end of ends) end();
    await deployment.opened(machines);
    await deployment.wait(operation.gapMs);
  }
}

/** Each machine adds a job at the same moment. Those that are confirmed must all be on one side. */
async function expectOneSide(deployment: Deployment, side: readonly Machine[]): Promise<void> {
  const callTimeoutMs = 3_000;
  const callers = deployment.machines.filter(({ process }) => process!.queue);
  const probes = callers.map((machine) => ({ machine, plan: { ...deployment.load.uncontended(0), callTimeoutMs } }));
  for (const { machine, plan } of probes) deployment.send(machine, [plan]);
  await deployment.wait(callTimeoutMs);
  const confirmed = probes.filter(({ machine, plan }) =>
    machine.process!.record.calls.some((one) => one.plan === plan && one.settled?.code === "resolved"),
  );
  if (new Set(confirmed.map(({ machine }) => side.includes(machine))).size > 1)
    deployment.report("a minority waits", "both sides of the partition have confirmed a job");
}

/** Plays `stop-services`. */
export async function stopServices(deployment: Deployment, operation: OperationOf<"stop-services">): Promise<void> {
  const { machines, neighbors, dice } = deployment;
  const { how, isFirst, losesDisks, gapMs } = operation;
  for (const service of isFirst ? [machines, neighbors] : [neighbors, machines]) {
    await deployment.stop(service, how);
    await deployment.wait(gapMs);
  }
  for (const neighbor of losesDisks ? neighbors : []) neighbor.loseDisk();
  for (const service of dice.oneIn(2) ? [machines, neighbors] : [neighbors, machines]) {
    for (const machine of service) deployment.start(machine);
    await deployment.wait(gapMs);
  }
  await deployment.opened(machines);
}

/** Plays `replace-service`. */
export async function replaceService(deployment: Deployment, operation: OperationOf<"replace-service">): Promise<void> {
  for (const old of inTurn(deployment, operation.role)) {
    if (!operation.stopsFirst) await deployment.boot(deployment.add(1));
    await deployment.wait(readyMs + operation.gapMs);
    await deployment.stop([old], "drain");
    deployment.remove([old]);
    if (operation.stopsFirst) await deployment.boot(deployment.add(1));
  }
}
