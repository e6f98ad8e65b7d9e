/** Generates a plan with a durable queue from a random seed. */

import { Dice } from "../common/dice.ts";
import type { Plan, Slot } from "../common/plan.ts";
import { drawCalls } from "./draw-calls.ts";
import { withContacts } from "./draw-contacts.ts";
import { drawContentionPlan } from "./draw-contention.ts";
import { drawQueueFaults } from "./draw-faults.ts";
import { withFeatures } from "./draw-features.ts";
import { drawFirstStartPlan, isFirstStartSeed } from "./draw-first-starts.ts";
import { drawOperation } from "./draw-operations.ts";

/**
 * Some seeds give a plan that tempts directories to found the queue again: see `draw-first-starts.ts`. Of the rest,
 * three in ten give a plan with competing calls, and never displace one that rehearses an operation. Of the other
 * plans, three in seven add keys, schedules and limits. Seven is coprime to the cycle of operations, so each
 * operation runs with and without them.
 *
 * The seeds of competing calls end in 0, 6 or 7. The faults are those of peers, and also power loss, full disks, clock
 * skew and steps, wiped or stale disks, and truncated or bit-flipped files. No unsynced rename is undone, and the order of priorities
 * is not checked.
 */
export function drawQueuePlan(randomSeed: number): Plan {
  if (isFirstStartSeed(randomSeed)) return drawFirstStartPlan(randomSeed);
  if ([0, 6, 7].includes(randomSeed % 10)) return drawContentionPlan(randomSeed);
  const plan = drawBasicQueuePlan(randomSeed);
  return [2, 4, 6].includes(randomSeed % 7) ? withFeatures(plan) : plan;
}

/** A plan with only the basic calls. Like `drawPlan`, it leaves features out at random. */
function drawBasicQueuePlan(randomSeed: number): Plan {
  const dice = new Dice(randomSeed * 541 + 29);
  // The last two of every five seeds cycle through the operations, so a short range of seeds covers them all.
  const place = (randomSeed % 5) - 3;
  const plan = place < 0 ? drawDeployment(dice) : drawOperation(dice, 2 * Math.floor(randomSeed / 5) + place);
  return withContacts({ randomSeed, ...plan, steps: plan.steps.toSorted((one, other) => one.atMs - other.atMs) });
}

/** A fixed set of slots, with random faults. */
function drawDeployment(dice: Dice): Omit<Plan, "randomSeed"> {
  const count = dice.oneIn(50) ? 7 : dice.pick([1, 2, 2, 2, 3, 3, 3, 3, 4, 4, 5]);
  const copies = Math.min(count, dice.pick([1, 2, 2, 2, 2, 2, 2, 3]));
  const slots = drawSlots(dice, count, copies);
  const seeds = dice.pick([0, 1]);
  const deployment = {
    latencyMaxMs: dice.pick([1, 1, 2, 5, 10, 40, 150]),
    seeds,
    contacts: seeds > 0 ? 0 : Math.min(slots.length, dice.pick([1, 3, 3])),
    queue: { copies, ...(dice.oneIn(12) && { maxJobs: 10 }) },
    slots,
  };
  const faults = drawQueueFaults(dice, slots, copies);
  // One copy in memory is not protected from poison jobs.
  const mayPoison = copies > 1 || slots.every(({ store }) => store !== "memory");
  return { ...deployment, steps: [...drawCalls(dice, slots, faults, mayPoison), ...faults] };
}

function drawSlots(dice: Dice, count: number, copies: number): Slot[] {
  const replicas = dice.oneIn(2) ? count : dice.between(copies, count);
  const stores = dice.pick([["memory"], ["memory"], ["directory"], ["directory"], ["memory", "directory"]]);
  const [worker, skewMs] = [dice.between(0, count - 1), dice.pick([0, 0, 0, 300, 5_000, 40_000])];
  const slots: Slot[] = [];
  const insert = (slot: Slot): unknown => slots.splice(dice.between(0, slots.length), 0, slot);
  for (let index = 0; index < count; index++) {
    const store = index < replicas && dice.pick(stores);
    insert({
      concurrency: index !== worker && dice.oneIn(4) ? 0 : dice.pick([1, 2, 4, 8]),
      startMs: dice.between(0, dice.oneIn(12) ? 8_000 : 500),
      ...(store && { store }),
      ...(store === "directory" && { syncMs: dice.pick([1, 5, 30, 200]) }),
      ...(skewMs > 0 && { clockAheadMs: dice.between(-skewMs, skewMs) }),
      ...(dice.oneIn(3) && { changesAddress: true }),
      ...(dice.oneIn(4) && { keepsIdentity: true }),
    });
  }
  if (count < 5 && dice.oneIn(4)) insert({ concurrency: 0, isBystander: true });
  return slots;
}
