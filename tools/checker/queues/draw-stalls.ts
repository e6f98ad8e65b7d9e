/** Generates the plans of the workload `stalls`, in which the replicas of a queue have `maxPauseMs`. */
import { Dice } from "../common/dice.ts";
import type { Plan, Slot, Step } from "../common/plan.ts";
import { drawCalls } from "./draw-calls.ts";
import { withContacts } from "./draw-contacts.ts";
import { drawContentionPlan } from "./draw-contention.ts";
import { drawQueuePlan } from "./draw-plan.ts";

const maxPauseMs = 30_000;
/** All replicas have met by then, and count as repaired. */
const calmMs = 15_000;

/** Of four plans, two have only stalls, one has competing calls during stalls, and one has any faults and a stall. */
export function drawStallPlan(randomSeed: number): Plan {
  const dice = new Dice(randomSeed * 659 + 43);
  const place = randomSeed % 4;
  let plan: Plan;
  if (place === 0) plan = drawContentionPlan(randomSeed, { isStalling: true });
  else if (place === 1) plan = withStall(dice, drawQueuePlan(randomSeed));
  else plan = withContacts({ randomSeed, ...drawRepeatedStalls(dice) });
  return {
    ...plan,
    slots: plan.slots.map((slot) => (slot.store === undefined ? slot : { ...slot, maxPauseMs })),
    steps: plan.steps.toSorted((one, other) => one.atMs - other.atMs),
  };
}

function withStall(dice: Dice, plan: Plan): Plan {
  const slot = dice.pick([...plan.slots.keys()].filter((one) => plan.slots[one]!.store !== undefined));
  const atMs = Math.max(3_000, dice.pick(plan.steps).atMs - dice.between(0, 6_000));
  return { ...plan, steps: [...plan.steps, { atMs, slot, do: "freeze", forMs: dice.between(4_000, 15_000) }] };
}

/** One replica stalls at a time, sometimes with hardly a break, while jobs run and a client keeps adding more. */
function drawRepeatedStalls(dice: Dice): Omit<Plan, "randomSeed"> {
  const [count, copies] = dice.pick([
    [3, 2],
    [3, 2],
    [3, 2],
    [4, 2],
    [4, 3],
    [5, 3],
    [2, 2],
    [2, 1],
  ]);
  const storage = dice.oneIn(3) ? ({ store: "memory" } as const) : ({ store: "directory", syncMs: 5 } as const);
  const slots: Slot[] = [
    ...Array.from({ length: count }, (_none, index) => ({
      concurrency: dice.pick([0, 2, 2]),
      startMs: index * 400,
      ...storage,
    })),
    { concurrency: 2 },
  ];
  const stalls: Step[] = [];
  const adds: Step[] = [];
  const add = (atMs: number, slot: number, waitMs: number): unknown =>
    adds.push({ atMs, slot, do: "calls", stages: [[{ kind: "add", times: 3, waitMs }]] });
  let atMs = calmMs;
  for (let round = 0, rounds = dice.between(1, 3); round < rounds; round++) {
    // Each stall of a leader makes the next replica lead.
    const slot = dice.oneIn(4) ? dice.between(0, count - 1) : round % count;
    if (round === 0 && dice.oneIn(2)) {
      slots.push({ concurrency: 0, startMs: atMs + 5_000 });
      add(atMs + 7_000, count + 1, 0);
    }
    const repeats = dice.pick([1, 1, 2, 3]);
    for (let repeat = 0; repeat < repeats; repeat++) {
      const forMs = dice.between(2_000, 24_000 / repeats);
      stalls.push({ atMs, slot, do: "freeze", forMs });
      add(atMs - dice.between(0, 400), count, 500);
      for (let afterMs = dice.between(0, 500); afterMs < forMs; afterMs += 2_500) add(atMs + afterMs, count, 50);
      atMs += forMs + dice.pick([2, 20, 200, 1_500]);
    }
    atMs += dice.pick([3_000, 12_000]);
  }
  return {
    latencyMaxMs: dice.pick([1, 2, 5, 10, 40]),
    seeds: 1,
    contacts: 0,
    queue: { copies },
    slots,
    steps: [...stalls, ...adds, ...(dice.oneIn(2) ? drawCalls(dice, slots, stalls, false) : [])],
  };
}
