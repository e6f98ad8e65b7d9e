/**
 * The incident `exodus` of the workload `peers`: most replicas publish and then leave gracefully, at once, in waves or
 * one after the other. Nothing else goes wrong, so nothing excuses a loss.
 */
import { Dice } from "./dice.ts";
import type { Call, Plan, Slot, Step } from "./plan.ts";

/** The first seed of these plans, and the first after them. */
const [firstSeed, endSeed] = [985_000, 990_000];
/** By this time, all processes have become one network, and those behind NAT have their relays. */
const settledMs = 15_000;

/** Whether a seed has a plan of this file. */
export function isExitSeed(randomSeed: number): boolean {
  return randomSeed >= firstSeed && randomSeed < endSeed;
}

/** Draws a plan. One to four replicas stay, and only two of the others get a successor, long after. */
export function drawExitPlan(randomSeed: number): Plan {
  const dice = new Dice(randomSeed * 739 + 71);
  const [count, staying] = [dice.pick([9, 14, 16, 20, 24, 36]), dice.pick([1, 1, 2, 4])];
  const latencyMaxMs = dice.pick([1, 2, 10, 40]);
  const [hasZones, allSubscribe, areNewest] = [dice.oneIn(5), dice.oneIn(2), dice.oneIn(2)];
  const hasNat = dice.oneIn(5);
  const slots = dice.repeat(count, count, (slot): Slot => {
    const stays = slot < staying;
    return {
      concurrency: stays ? 1 : 0,
      startMs: dice.between(0, 500) + (stays === areNewest ? 1_000 : 0),
      ...(!stays && !allSubscribe && { topic: "other" }),
      ...(hasZones && { zone: `zone-${slot % 3}` }),
      ...(hasNat && !stays && slot % 3 === 2 && { isBehindNat: true }),
    };
  });
  const [waveSize, gapMs] = [dice.pick([1, 1, 4, count]), latencyMaxMs * dice.pick([1, 2, 5])];
  const stages: Call[][] = dice.pick<Call[][]>([
    [[{ kind: "publish" }]],
    [[{ kind: "publish" }]],
    [[{ kind: "publish", times: 5 }]],
    [[{ kind: "publish", bytes: 400_000, times: 3 }]],
  ]);
  const endings = dice.pick<("close" | "drain")[]>([["close"], ["drain"], ["close", "drain"]]);
  const steps = [...slots.keys()].slice(staying).flatMap((slot, index): Step[] => {
    const atMs = settledMs + gapMs * Math.floor(index / waveSize);
    // One round trip confirms a message.
    const endMs = atMs + 2 * latencyMaxMs + 1;
    const retire: Step = { atMs: endMs, slot, do: "retire" };
    return [
      { atMs, slot, do: "calls", stages },
      { atMs: endMs, slot, do: dice.pick(endings), downMs: 20_000 },
      ...(index < 2 ? [] : [retire]),
    ];
  });
  steps.sort((one, other) => one.atMs - other.atMs);
  return { randomSeed, latencyMaxMs, seeds: 1, contacts: 0, incident: "exodus", slots, steps };
}
