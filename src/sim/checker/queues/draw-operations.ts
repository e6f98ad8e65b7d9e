/** Generates plans in which operators change a deployment, or in which one member is in trouble. */
import type { Dice } from "../dice.js";
import type { Call, Plan, Slot, Step } from "../plan.js";
import { repairMs } from "./conditions.js";
import { drawCalls } from "./draw-calls.js";
import { drawQueueFaults } from "./draw-faults.js";

/** By default, the processes find each other through a seed, so that any of them can retire. */
type Operation = (dice: Dice) => Pick<Plan, "queue" | "slots" | "steps"> & Partial<Pick<Plan, "seeds">>;

/** By then the first replicas have met, and have had time for a repair. */
const calmMs = repairMs + 4_000;
/** Replicas start one after another, so that each knows the first. */
const staggerMs = 600;

function drawReplicas(dice: Dice, count: number, store: "memory" | "file", more: Partial<Slot> = {}): Slot[] {
  return Array.from({ length: count }, (_none, index) => ({
    concurrency: dice.pick([1, 2, 4]),
    startMs: index * staggerMs,
    store,
    ...(store === "file" && { syncMs: dice.pick([1, 5, 30]) }),
    ...(dice.oneIn(4) && { keepsIdentity: true }),
    ...more,
  }));
}

function drawSize(dice: Dice): { count: number; copies: number } {
  const count = dice.pick([1, 2, 2, 3, 3]);
  return { count, copies: Math.min(count, dice.pick([1, 2, 2])) };
}

function add(atMs: number, slot: number, options: Omit<Call, "kind"> = {}): Step {
  return { atMs, slot, do: "calls", stages: [[{ kind: "add", ...options }]] };
}

/** New replicas start before the old ones leave, in turn (start-first) or all at once (blue-green). */
const replacement: Operation = (dice) => {
  const { count, copies } = drawSize(dice);
  const store = dice.pick(["memory", "memory", "file"]);
  const [everyMs, overlapMs] = [dice.pick([0, 0, 3_000]), dice.pick([100, 2_500, 2_500, 5_000])];
  const changed = dice.oneIn(3) ? drawSize(dice) : { count, copies };
  const options = { queue: { copies: changed.copies, ...(dice.oneIn(8) && { maxJobs: 10 }) } };
  const startMs = dice.pick([6_000, calmMs]);
  const green = drawReplicas(dice, changed.count, dice.oneIn(6) ? dice.pick(["memory", "file"]) : store, options);
  const slots = [
    ...drawReplicas(dice, count, store),
    ...green.map((slot, index) => ({ ...slot, startMs: startMs + index * everyMs })),
    ...(dice.oneIn(3) ? [{ concurrency: 2 }] : []),
  ];
  const order = dice.oneIn(2) ? (slot: number) => slot : (slot: number) => count - 1 - slot;
  const changes: Step[] = [
    ...Array.from(
      { length: count },
      (_none, slot): Step => ({
        atMs: startMs + order(slot) * everyMs + overlapMs,
        slot,
        do: "retire",
      }),
    ),
    ...(dice.oneIn(3) ? drawQueueFaults(dice, slots, Math.min(copies, changed.copies)) : []),
  ];
  const backlog = add(4_000, 0, { times: 20, bytes: 50_000, delayMs: startMs + 10_000 });
  const calls = dice.oneIn(2) ? [backlog] : drawCalls(dice, slots, changes, false);
  return { queue: { copies }, slots, steps: [...changes, ...calls] };
};

/** All but one of the replicas that hold the jobs are killed at once. */
const soleSurvivor: Operation = (dice) => {
  const copies = dice.pick([1, 2, 2]);
  const slots = drawReplicas(dice, copies + 1, dice.pick(["memory", "memory", "file"]));
  const survivor = dice.between(0, copies);
  const kills = [...slots.keys()]
    .filter((slot) => slot !== survivor)
    .map((slot): Step => ({ atMs: 7_000, slot, do: "crash", downMs: dice.pick([300, 5_000]), disk: "stale" }));
  return { queue: { copies }, slots, steps: [...kills, ...drawCalls(dice, slots, kills, false)] };
};

/** Replicas with files and their workers all stop gracefully, in any order, and start again. */
const fullStop: Operation = (dice) => {
  const { count, copies } = drawSize(dice);
  const slots = [...drawReplicas(dice, count, "file", dice.oneIn(2) ? { concurrency: 0 } : {}), { concurrency: 4 }];
  const spreadMs = dice.pick([50, 3_000, 3_000]);
  const drains = slots.map((_slot, slot): Step => {
    const afterMs = dice.between(0, spreadMs);
    return { atMs: calmMs + afterMs, slot, do: "drain", downMs: 12_000 - afterMs + slot * staggerMs };
  });
  const jobs = dice.repeat(2, 4, () =>
    add(calmMs - dice.between(100, 1_000), 0, { times: 2, waitMs: dice.pick([100, 2_000, 6_000]) }),
  );
  return { queue: { copies }, slots, steps: [...jobs, ...drains] };
};

/** Two replicas restart with each other's volumes. */
const swappedVolumes: Operation = (dice) => {
  const slots = drawReplicas(dice, dice.pick([2, 3, 4]), "file");
  const swaps = dice.repeat(1, 2, (index): Step => {
    const slot = dice.between(0, slots.length - 1);
    return { atMs: 7_000 + index * 6_000, slot, do: "swap", other: (slot + 1) % slots.length };
  });
  return { queue: { copies: dice.pick([1, 2, 2]) }, slots, steps: [...swaps, ...drawCalls(dice, slots, swaps, false)] };
};

/** The families of plans, by name. */
export const operations: Readonly<Record<string, Operation>> = {
  replacement,
  soleSurvivor,
  fullStop,
  swappedVolumes,
};

/** A plan of one family. Replacements have the most variants, so they come most often. */
export function drawOperation(
  dice: Dice,
  operation: Operation = dice.oneIn(4) ? replacement : dice.pick(Object.values(operations)),
): Omit<Plan, "randomSeed"> {
  return { latencyMaxMs: dice.pick([1, 1, 2, 5, 10, 40]), seeds: 1, contacts: 0, ...operation(dice) };
}
