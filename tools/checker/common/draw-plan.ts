/** Generates a plan from a random seed. Each plan leaves some features out: swarm testing (Groce et al., ISSTA 2012). */
import { Dice } from "./dice.ts";
import { crashLoopBehindNat, drawFaults } from "./draw-faults.ts";
import { withPartialReaders } from "./draw-readers.ts";
import { withStress } from "./draw-stress.ts";
import { competingBacklogs, drawWorkload, parallelDownloads, poisonAfterLargeResults } from "./draw-workload.ts";
import type { Plan, Slot, Step } from "./plan.ts";

/**
 * Draws a plan of the workload `peers`.
 *
 * A plan usually has 1 to 4 replicas, and occasionally up to 20, with or without seeds, NAT and slow links. They use
 * every method of a peer, and their handlers compute, await, throw and crash. Up to three patterns of faults overlap.
 * From seed 100,000 on, one plan in eight stages an *incident* instead: see `draw-incidents.ts`.
 * The seeds 900,000 to 909,999 add zones, packet loss and bursts: see `draw-zones.ts`.
 * The seeds 950,000 to 969,999 reach the rules of large networks: see `draw-fleets.ts`.
 * The seeds 985,000 to 989,999 let most replicas leave together: see `draw-exits.ts`.
 *
 * @param without - faults to remove, by their names in a scenario. `crash` includes handlers that crash
 * @param replicas - the number of slots. Default: drawn
 */
export function drawPlan(randomSeed: number, without: readonly string[] = [], replicas?: number): Plan {
  const dice = new Dice(randomSeed * 523 + 17);
  // Some rules of the core apply only above 13 peers.
  const count = replicas ?? (dice.oneIn(40) ? dice.between(14, 20) : dice.pick([1, 2, 2, 2, 2, 3, 3, 3, 4, 4, 5, 7]));
  const seeds = dice.oneIn(2) ? 0 : dice.pick([1, 1, 3]);
  const contacts = seeds > 0 ? 0 : Math.min(count, dice.pick([1, 3]));
  const [service, hasOneWorker] = [dice.between(0, count - 1), dice.oneIn(3)];
  const hasNat = dice.oneIn(5);
  const slots = Array.from(
    { length: count },
    (_none, slot): Slot => ({
      concurrency: slot !== service && (hasOneWorker || dice.oneIn(4)) ? 0 : dice.pick([1, 1, 2, 4]),
      startMs: dice.between(0, dice.oneIn(8) ? 20_000 : 500),
      ...(dice.oneIn(3) && { changesAddress: true }),
      ...(dice.oneIn(4) && { keepsIdentity: true }),
      ...(hasNat && slot >= Math.max(1, contacts) && dice.oneIn(2) && { isBehindNat: true }),
    }),
  );
  const latencyMaxMs = dice.pick([1, 1, 2, 2, 5, 10, 40, 150]);
  const faults = drawFaults(dice, count);
  const deployment = {
    randomSeed,
    latencyMaxMs,
    ...(dice.oneIn(2) && { bytesPerS: 12_500_000 }),
    seeds,
    contacts,
    slots,
  };
  const workload = drawWorkload(dice, { ...deployment, steps: faults }, !without.includes("crash"));
  const isWanted = (step: Step): boolean =>
    step.do === "calls" || !without.includes(["drain", "close"].includes(step.do) ? "leave" : step.do);
  const downloads = count > 2 && dice.oneIn(12) ? parallelDownloads(dice, count) : [];
  const backlogs = count > 2 && dice.oneIn(12) ? competingBacklogs(dice, count) : [];
  // Other faults would excuse a late detection.
  const hasNatLoop = faults.length === 0 && count > Math.max(1, contacts) && dice.oneIn(2);
  const natLoop = hasNatLoop ? crashLoopBehindNat(dice, count - 1) : [];
  if (hasNatLoop) slots[count - 1] = { ...slots[count - 1]!, isBehindNat: true };
  // A dispatcher that is also a worker would crash itself.
  const dispatcher = without.includes("crash") ? -1 : slots.findIndex(({ concurrency }) => concurrency === 0);
  const poison = dispatcher >= 0 && dice.oneIn(10) ? poisonAfterLargeResults(dice, dispatcher) : [];
  const steps = [...workload, ...backlogs, ...poison, ...faults, ...downloads, ...natLoop];
  const mayLimitBandwidth = !without.includes("bandwidth");
  const plan = withPartialReaders(withStress(dice, { ...deployment, steps }, mayLimitBandwidth), mayLimitBandwidth);
  return { ...plan, steps: plan.steps.filter(isWanted).sort((one, other) => one.atMs - other.atMs) };
}
