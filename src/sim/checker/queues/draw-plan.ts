/** Generates a plan with a durable queue from a random seed. */
import { Dice } from "../dice.js";
import type { Call, Plan, Slot, Stages, Step } from "../plan.js";
import { drawQueueFaults } from "./draw-faults.js";

/** Like `drawPlan`, it leaves features out at random. */
export function drawQueuePlan(randomSeed: number): Plan {
  const dice = new Dice(randomSeed * 541 + 29);
  const count = dice.oneIn(50) ? 7 : dice.pick([1, 2, 2, 2, 3, 3, 3, 3, 4, 4, 5]);
  const copies = Math.min(count, dice.pick([1, 2, 2, 2, 2, 2, 2, 3]));
  const slots = drawSlots(dice, count, copies);
  const seeds = dice.pick([0, 1]);
  const deployment = {
    randomSeed,
    latencyMaxMs: dice.pick([1, 1, 2, 5, 10, 40, 150]),
    seeds,
    contacts: seeds > 0 ? 0 : Math.min(slots.length, dice.pick([1, 3, 3])),
    queue: { copies, ...(dice.oneIn(12) && { maxJobs: 10 }) },
    slots,
  };
  const faults = drawQueueFaults(dice, slots, copies);
  // One copy in memory is not protected from poison jobs.
  const mayPoison = copies > 1 || slots.every(({ store }) => store !== "memory");
  const steps = [...drawCalls(dice, slots, faults, mayPoison), ...faults];
  return { ...deployment, steps: steps.sort((one, other) => one.atMs - other.atMs) };
}

function drawSlots(dice: Dice, count: number, copies: number): Slot[] {
  const replicas = dice.oneIn(2) ? count : dice.between(copies, count);
  const stores = dice.pick([["memory"], ["memory"], ["file"], ["file"], ["memory", "file"]]);
  const [worker, skewMs] = [dice.between(0, count - 1), dice.pick([0, 0, 0, 300, 5_000, 40_000])];
  const slots: Slot[] = [];
  const insert = (slot: Slot): unknown => slots.splice(dice.between(0, slots.length), 0, slot);
  for (let index = 0; index < count; index++) {
    const store = index < replicas && dice.pick(stores);
    insert({
      concurrency: index !== worker && dice.oneIn(4) ? 0 : dice.pick([1, 2, 4, 8]),
      startMs: dice.between(0, dice.oneIn(12) ? 8_000 : 500),
      ...(store && { store }),
      ...(store === "file" && { syncMs: dice.pick([1, 5, 30, 200]) }),
      ...(skewMs > 0 && { clockAheadMs: dice.between(-skewMs, skewMs) }),
      ...(dice.oneIn(3) && { changesAddress: true }),
      ...(dice.oneIn(4) && { keepsIdentity: true }),
    });
  }
  if (count < 5 && dice.oneIn(4)) insert({ concurrency: 0, isBystander: true });
  return slots;
}

function drawCalls(dice: Dice, slots: readonly Slot[], faults: readonly Step[], mayPoison: boolean): Step[] {
  const callers = [...slots.keys()].filter((slot) => !slots[slot]!.isBystander);
  const endMs = Math.max(8_000, ...faults.map(({ atMs }) => atMs + 3_000));
  // Most calls are under way when a fault strikes.
  const drawTime = (): number =>
    faults.length === 0 || dice.oneIn(3)
      ? dice.between(500, endMs)
      : dice.pick(faults).atMs - dice.between(0, dice.pick([10, 100, 1_500]));
  const step = (stages: Stages, atMs = drawTime()): Step => ({ atMs, slot: dice.pick(callers), do: "calls", stages });
  const features = jobFeatures.filter(() => dice.oneIn(2));
  const drawAdd = (): Call =>
    Object.assign(
      { kind: "add", times: dice.pick([1, 1, 2, 5]), bytes: dice.pick([0, 200]) },
      ...features.filter(() => dice.oneIn(3)).map((feature) => feature(dice)),
    );
  const steps = dice.repeat(4, 12, () => step(dice.repeat(1, 3, () => [drawAdd()])));
  // These wait in the queue through all faults.
  steps.push(step([[{ kind: "add", times: 3, delayMs: endMs }]], 2_000));
  if (dice.oneIn(25)) steps.push(step([[{ kind: "add", times: 600, delayMs: 3_000 }]]));
  if (dice.oneIn(15)) steps.push(step([[{ kind: "add", times: 8, bytes: 300_000, delayMs: 3_000 }]]));
  if (mayPoison && dice.oneIn(5))
    steps.push(
      step([
        [
          {
            kind: "add",
            crashes: true,
            times: dice.pick([1, 2, 4]),
            waitMs: dice.pick([0, 50, 1_500]),
            attempts: dice.between(2, 8),
            backoffMs: dice.pick([1, 200]),
          },
        ],
      ]),
    );
  for (const kind of ["retry", "remove", "reload"] as const)
    if (dice.oneIn(3)) steps.push(...dice.repeat(1, 4, () => step([[{ kind }]])));
  for (const atMs of dice.oneIn(4) ? dice.repeat(1, 2, drawTime) : [])
    steps.push(step([[{ kind: "pause" }]], atMs), step([[{ kind: "resume" }]], atMs + dice.between(10, 15_000)));
  return steps;
}

const jobFeatures: readonly ((dice: Dice) => Partial<Call>)[] = [
  (dice) => ({ waitMs: dice.pick([5, 100, 700]) }),
  (dice) => ({ waitMs: dice.pick([2_000, 6_000]), times: 1 }),
  (dice) => ({ computeMs: dice.pick([5, 50, 300]) }),
  (dice) => ({ delayMs: dice.pick([100, 2_000, 15_000]) }),
  (dice) => ({ priority: dice.between(-2, 2) }),
  (dice) => ({ dedupeKey: dice.pick(["a", "b"]) }),
  (dice) => ({ throws: dice.between(1, 3), attempts: dice.between(1, 4), backoffMs: dice.pick([10, 200, 1_500]) }),
  (dice) => (dice.oneIn(2) ? { refuses: true } : { timeoutMs: 300, waitMs: 5_000, attempts: 2, times: 1 }),
];
