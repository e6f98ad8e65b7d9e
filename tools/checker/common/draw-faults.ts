/** Generates faults in the patterns of real deployments. Repetition exhausts rate limits, which a single fault never does. */
import { detectionMs } from "./checks/conditions.ts";
import type { Dice } from "./dice.ts";
import type { Step } from "./plan.ts";

/** Returns steps whose times count from the start of the pattern. */
export type Pattern = (dice: Dice, slots: readonly number[]) => Step[];

const crashLoop: Pattern = (dice, slots) => {
  const victims = dice.oneIn(4) ? slots.filter(() => dice.oneIn(2)) : [dice.pick(slots)];
  const [upMs, downMs] = [dice.pick([150, 500, 500, 2_000]), dice.pick([0, 100, 1_000, 1_000, 3_000])];
  const how = dice.pick(["crash", "crash", "crash", "close"]);
  const round = (index: number): Step[] =>
    victims.map((slot) => ({ atMs: index * (upMs + downMs), slot, do: how, downMs }));
  return dice.repeat(4, 14, round).flat();
};

const rollout: Pattern = (dice, slots) => {
  const [everyMs, downMs] = [dice.pick([300, 2_000, 5_000]), dice.pick([0, 300, 1_500])];
  const order = dice.repeat(1, 2, () => slots).flat();
  return order.map((slot, index) => ({ atMs: index * everyMs, slot, do: "drain", downMs }));
};

const scaleDown: Pattern = (dice, slots) => {
  const survivor = dice.oneIn(2) ? dice.pick(slots) : undefined;
  const how = dice.pick(["drain", "drain", "close", "crash"]);
  const [spreadMs, downMs] = [dice.pick([0, 50, 2_000]), dice.between(3_000, 20_000)];
  const victims = slots.filter((slot) => slot !== survivor);
  return victims.map((slot) => ({ atMs: dice.between(0, spreadMs), slot, do: how, downMs }));
};

const repeatedOutage: Pattern = (dice, slots) => {
  const slot = dice.pick(slots);
  const others = slots.filter((other) => other !== slot);
  const how = dice.pick(["freeze", "suspend", "suspend", "partition"]);
  const longestMs = dice.pick([3_000, 20_000, 20_000, 45_000]);
  // Paths often come back one after the other.
  const lagging = dice.oneIn(4) ? [] : others.filter(() => dice.oneIn(2));
  const hasRestarts = dice.oneIn(2);
  let endMs = 0;
  const round = (): Step[] => {
    const [atMs, forMs] = [endMs, dice.between(longestMs / 4, longestMs)];
    const upMs = dice.between(50, dice.pick([500, 3_000, 8_000]));
    endMs += forMs + upMs;
    const steps: Step[] = [
      how === "partition" ? { atMs, slot, do: how, others, forMs } : { atMs, slot, do: how, forMs },
    ];
    if (lagging.length > 0) steps.push({ atMs: atMs + forMs, slot, do: "cut", others: lagging, forMs: upMs });
    // A process that starts during the outage has never seen the absent process.
    if (hasRestarts)
      steps.push({ atMs: atMs + dice.between(0, forMs), slot: dice.pick(others) ?? slot, do: "crash", downMs: 300 });
    return steps;
  };
  return dice.repeat(1, 4, round).flat();
};

/** A process has only just joined when another one falls silent. */
const outageAfterRestart: Pattern = (dice, slots) => {
  const [restarted, atMs] = [dice.pick(slots), dice.between(400, 2_000)];
  const slot = dice.pick(slots.filter((other) => other !== restarted)) ?? restarted;
  return [
    { atMs: 0, slot: restarted, do: dice.pick(["crash", "drain"]), downMs: 300 },
    { atMs, slot, do: dice.pick(["freeze", "suspend"]), forMs: dice.between(4_000, 20_000) },
  ];
};

const flapping: Pattern = (dice, slots) => {
  const [how, forMs] = [dice.pick(["freeze", "suspend", "suspend"]), dice.between(4_000, 20_000)];
  const [slot, relapses] = [dice.pick(slots), dice.between(1, 2)];
  // These slots learn of each recovery by gossip, while their own path to the slot is still down.
  const others = slots.filter((other) => other !== slot && dice.oneIn(2));
  return [
    { atMs: 0, slot, do: how, forMs, relapses },
    { atMs: forMs, slot, do: "cut", others, forMs: relapses * forMs },
  ];
};

const split: Pattern = (dice, slots) => {
  const others = slots.filter(() => dice.oneIn(2));
  const [how, forMs] = [dice.pick(["partition", "partition", "cut"]), dice.between(1_000, 30_000)];
  return slots.filter((slot) => !others.includes(slot)).map((slot) => ({ atMs: 0, slot, do: how, others, forMs }));
};

const slowLinks: Pattern = (dice, slots) => {
  const [bytesPerS, forMs] = [dice.pick([30_000, 150_000, 1_250_000]), dice.between(5_000, 30_000)];
  return (dice.oneIn(3) ? slots : [dice.pick(slots)]).map((slot) => ({
    atMs: 0,
    slot,
    do: "bandwidth",
    bytesPerS,
    forMs,
  }));
};

const flakyLinks: Pattern = (dice, slots) => {
  const [slot, everyMs] = [dice.pick(slots), dice.pick([100, 700, 2_000])];
  if (dice.oneIn(2)) return [{ atMs: 0, slot, do: "loss", rate: dice.pick([0.05, 0.3]), forMs: 15_000 }];
  return dice.repeat(1, 15, (index) => ({ atMs: index * everyMs, slot, do: "reset", forMs: 0 }));
};

/** The patterns that only disturb the network, or freeze processes. */
export const outagePatterns: readonly Pattern[] = [repeatedOutage, flapping, split, split, slowLinks, flakyLinks];

const patterns: readonly Pattern[] = [
  crashLoop,
  crashLoop,
  rollout,
  rollout,
  scaleDown,
  repeatedOutage,
  repeatedOutage,
  outageAfterRestart,
  flapping,
  flapping,
  split,
  slowLinks,
  flakyLinks,
];

/**
 * Processes behind a NAT crash before they have named relays, so no dial to them is refused. The loop starts late,
 * because the checks apply only once a relay has been running.
 */
export function crashLoopBehindNat(dice: Dice, slot: number): Step[] {
  const startMs = detectionMs + dice.between(1_000, 10_000);
  const [upMs, downMs] = [dice.pick([150, 500, 1_000]), dice.pick([0, 100, 1_000])];
  return dice.repeat(4, 14, (index) => ({ atMs: startMs + index * (upMs + downMs), slot, do: "crash", downMs }));
}

/** Draws up to three patterns of faults, which may overlap. */
export function drawFaults(dice: Dice, slotCount: number): Step[] {
  const slots = Array.from({ length: slotCount }, (_none, slot) => slot);
  let startMs = 2_000;
  return Array.from({ length: dice.pick([0, 1, 1, 1, 2, 2, 3]) }).flatMap(() => {
    startMs += dice.between(0, 12_000);
    return dice
      .pick(patterns)(dice, slots)
      .map((step) => ({ ...step, atMs: startMs + step.atMs }));
  });
}
