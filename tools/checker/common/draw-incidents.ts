/**
 * Incidents in the workload `peers`: one large fault in an otherwise quiet network. Random faults seldom add up to
 * one, and the excuses for their overlaps would hide how long the unaffected processes have to wait.
 */
import { Dice } from "./dice.ts";
import type { Call, Plan, Slot, Step } from "./plan.ts";

/** Lower seeds keep their plans, because planted bugs and tests name them. */
const seedMin = 100_000;
/** By this time, the first processes have become one network. */
const settledMs = 12_000;

type Incident = Pick<Plan, "incident" | "slots" | "steps"> & { readonly contacts?: number };

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_none, index) => from + index);
const starting = (dice: Dice, count: number): Slot[] =>
  range(0, count).map(() => ({ concurrency: 1, startMs: dice.between(0, 500) }));

/** The slot's machine vanishes: its process ends, no other follows, and its address stays silent for a while. */
function loseMachine(slot: number, atMs: number, forMs: number): Step[] {
  return [
    { atMs, slot, do: "suspend", forMs },
    { atMs, slot, do: "crash", downMs: forMs },
    { atMs, slot, do: "retire" },
  ];
}

/** A partition leaves a steady sender with one peer, which is often not among its neighbors. */
function split(dice: Dice): Incident {
  const count = dice.between(7, 13);
  const slot = dice.between(0, count - 1);
  const near = [slot, (slot + 1) % count];
  const others = range(0, count).filter((other) => !near.includes(other));
  const calls: Call[] = [{ kind: "publish" }, { kind: "live" }, { kind: "send", to: near[1]! }];
  const sending = range(0, 40).map(
    (index): Step => ({ atMs: settledMs + index * 500, slot, do: "calls", stages: [[calls[0]!, dice.pick(calls)]] }),
  );
  const atMs = settledMs + dice.between(3_000, 4_000);
  const cuts = near.map((one): Step => ({ atMs, slot: one, do: "partition", others, forMs: 20_000 }));
  return { incident: "split", slots: starting(dice, count), steps: [...sending, ...cuts] };
}

/** No process reaches any other for a while, and some machines vanish meanwhile. Enough remain for a quorum. */
function blackout(dice: Dice): Incident {
  const staying = dice.between(3, 6);
  const all = range(0, staying + dice.between(1, 3));
  const forMs = dice.between(10_000, 20_000);
  const cuts = all.map(
    (slot): Step => ({ atMs: settledMs, slot, do: "partition", others: all.filter((one) => one !== slot), forMs }),
  );
  const losses = all.slice(staying).flatMap((slot) => loseMachine(slot, settledMs + dice.between(1, 5_000), 60_000));
  return { incident: "blackout", slots: starting(dice, all.length), steps: [...cuts, ...losses] };
}

/** All machines vanish, and new ones start. The seeds, or the list of contacts, still have the old addresses. */
function replacement(dice: Dice): Incident {
  const [old, count, everyMs] = [dice.pick([3, 8, 16, 36]), dice.between(2, 8), dice.pick([0, 100, 1_000])];
  const successors = range(0, count).map((index) => ({
    concurrency: index === 0 ? 1 : 0,
    startMs: settledMs + 1_000 + index * everyMs,
  }));
  // A process makes this call as soon as its start has ended.
  const requests = successors.map(
    ({ startMs }, index): Step => ({
      atMs: startMs + 100,
      slot: old + index,
      do: "calls",
      stages: [[{ kind: "request" }]],
    }),
  );
  const losses = range(0, old).flatMap((slot) => loseMachine(slot, settledMs, 30_000));
  const slots = [...starting(dice, old), ...successors];
  return { incident: "replacement", slots, steps: [...losses, ...requests], contacts: old + 1 };
}

/** Replaces one plan in eight with an incident. It keeps the seeds of that plan. */
export function withDrawnIncident(plan: Plan): Plan {
  const { randomSeed, seeds } = plan;
  const dice = new Dice(randomSeed * 677 + 37);
  if (randomSeed < seedMin || !dice.oneIn(8)) return plan;
  const { contacts = 3, steps, ...incident } = dice.pick([split, blackout, replacement])(dice);
  return {
    randomSeed,
    latencyMaxMs: dice.pick([1, 2, 10, 40]),
    seeds,
    contacts: seeds > 0 ? 0 : contacts,
    ...incident,
    steps: steps.toSorted((one, other) => one.atMs - other.atMs),
  };
}
