/**
 * Draws the plans of the workloads `keys` and `locks`. A third are plans of `directories`, where several processes share
 * each of one or three directories. The others are plans of `machines`, with one to five directories and an operator.
 * Both get the calls of a store, and further faults. They have no dedicated replicas, and no deletion of
 * the store.
 */

import { Dice } from "../common/dice.ts";
import type { Step } from "../common/plan.ts";
import { drawDirectoryPlan } from "../directories/draw-plan.ts";
import { type DirectoryPlan, directoryOf } from "../directories/plan.ts";
import { drawDiskAccidents } from "../machines/draw-disks.ts";
import { drawCommon, drawRoutine } from "../machines/draw-faults.ts";
import { drawMachinePlan } from "../machines/draw-plan.ts";
import type { Load } from "../machines/load.ts";
import type { Fault, MachinePlan, Operation, Role } from "../machines/plan.ts";
import { drawServices } from "../machines/services.ts";
import { loadOf } from "./load.ts";
import type { StorePlan, StoreWorkload } from "./plan.ts";

/** The seeds of `machines` from here on have special plans. */
const ordinarySeeds = 800_000;

/**
 * A seed that is divisible by 3 has shared directories. In `keys`, the seeds from 100,000 to 199,999 have transactions and
 * groups, and so does every second hundred thousand after them.
 */
export function drawStorePlan(store: StoreWorkload, randomSeed: number): StorePlan {
  const dice = new Dice(randomSeed * 613 + store.length);
  const use = { store, ...(store === "keys" && randomSeed % 200_000 >= 100_000 && { hasTransactions: true }) };
  if (randomSeed % 3 === 0) return { ...drawDirectories(dice, loadOf(use, dice)), randomSeed, ...use };
  const plan = drawMachines(dice);
  return { ...plan, randomSeed, ...use, clients: plan.machines > 1 ? dice.pick([0, 0, 0, 1, 1, 2]) : 0 };
}

function drawUntil<Drawn>(dice: Dice, draw: (randomSeed: number) => Drawn, suits: (plan: Drawn) => boolean): Drawn {
  for (;;) {
    const plan = draw(dice.between(1, ordinarySeeds - 1));
    if (suits(plan)) return plan;
  }
}

/** More than five machines, as with dedicated replicas beside the application, would cost too much CPU. */
function suitsAStore({ machines, operations }: MachinePlan): boolean {
  const suits = (one: Operation): boolean => !/^dedicate$|-services?$/.test(one.do) && !("to" in one && one.to > 5);
  return machines <= 5 && operations.every(suits);
}

/** Steps that are noticed within a lease, that outlast the keys with `ttlMs`, and that are hours off. */
function drawClockStepMs(dice: Dice): number {
  return dice.pick([1, -1]) * dice.pick([3_000, 70_000, 7_200_000]);
}

/** Only an operator's plans grow, because those know when the new directories have a store of their own. */
function drawDirectories(dice: Dice, load: Load): DirectoryPlan {
  const plan = drawUntil(dice, drawDirectoryPlan, ({ growth }) => growth === undefined);
  const endMs = plan.steps.at(-1)!.atMs;
  const services = [...plan.slots.keys()].filter((slot) => plan.slots[slot]!.script === undefined);
  const steps: Step[] = [...plan.steps];
  for (let atMs = 0; atMs < endMs; atMs += dice.between(1, 2 * load.gapMaxMs))
    steps.push({ atMs, slot: dice.pick(services), do: "calls", stages: [[]] });
  if (dice.oneIn(4)) {
    const [slot, gapMs, fromMs] = [dice.pick(services), dice.pick([100, 700, 2_500]), dice.between(0, endMs)];
    const loop = dice.repeat(3, 6, (index): Step => ({ atMs: fromMs + index * gapMs, slot, do: "crash", downMs: 50 }));
    // Until a deleted directory is written again, a kill of its holder would destroy the only copy.
    if (!steps.some((step) => step.do === "delete")) steps.push(...loop);
  }
  if (dice.oneIn(4)) {
    const [directory, atMs] = [directoryOf(dice.pick(plan.slots)), dice.between(0, endMs)];
    const fault = { atMs, do: "clock", byMs: drawClockStepMs(dice), forMs: dice.between(1_000, 30_000) } as const;
    for (const [slot, one] of plan.slots.entries()) if (directoryOf(one) === directory) steps.push({ ...fault, slot });
  }
  return {
    ...plan,
    slots: plan.slots.map(({ queues: _queues, ...slot }) => ({
      ...slot,
      concurrency: 0,
      ...(slot.script && { script: slot.script.map(() => load.uncontended(0)) }),
    })),
    steps: steps
      .sort((one, other) => one.atMs - other.atMs)
      .map((step) => (step.do === "calls" ? { ...step, stages: [dice.repeat(1, 2, () => load.next())] } : step)),
  };
}

/** Half of these plans are about the operations of `machines`, and the others about what is special in a store. */
function drawMachines(dice: Dice): MachinePlan {
  const { neighbors: _neighbors, ...plan } = drawUntil(dice, drawMachinePlan, suitsAStore);
  if (dice.oneIn(5)) return { ...plan, ...drawDiskAccidents(dice) };
  if (dice.oneIn(10)) return { ...plan, ...drawTwoServices(dice) };
  if (dice.oneIn(2)) return { ...plan, operations: plan.operations.slice(0, plan.machines > 3 ? 1 : 2) };
  const machines = dice.pick([1, 2, 3, 3, 3, 3, 3, 5]);
  const first = drawOperation(dice, machines);
  return { ...plan, machines, operations: machines <= 3 && dice.oneIn(3) ? [first, drawRoutine(dice)] : [first] };
}

/** The other service keeps its disks. Otherwise it would forget the store's home, and could begin the store again. */
function drawTwoServices(dice: Dice): Pick<MachinePlan, "machines" | "neighbors" | "operations"> {
  const { operations, ...sizes } = drawServices(dice);
  return { ...sizes, operations: operations.map((one) => ("losesDisks" in one ? { ...one, losesDisks: false } : one)) };
}

function drawOperation(dice: Dice, machines: number): Operation {
  const common = drawCommon(dice);
  const fault: Fault = {
    do: dice.pick(["partition", "cut", "power-loss", "power-loss", "freeze", "full-disk"]),
    roles: dice.pick<Role[]>([
      ["leader"],
      ["leader"],
      ["follower"],
      ["leader", "follower"],
      ["leader", "follower", "spare"],
    ]),
    afterMs: dice.pick([0, 0, 2, 10]),
    forMs: dice.pick([500, 8_000, 20_000]),
  };
  const anywhere: Operation[] = [
    { do: "crash-loop", ...common, livesMs: dice.repeat(2, 5, () => dice.pick([0, 20, 200, 2_500])) },
    { do: "clock-jump", ...common, byMs: drawClockStepMs(dice), faults: [{ ...fault, roles: [common.role] }] },
    { do: "diverge", ...common, by: machines >= 3 && !dice.oneIn(3) ? "recovery" : "first-start" },
  ];
  if (machines < 3) return dice.pick(anywhere);
  const how = dice.pick(["power-loss", "partition", "freeze", "drain"]);
  const interrupt: Operation = { do: "interrupt", ...common, how, floods: dice.oneIn(8), faults: [fault] };
  return dice.pick<Operation>([...anywhere, { do: "failover", ...common, how }, interrupt, interrupt]);
}
