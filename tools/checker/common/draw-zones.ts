/**
 * Zones in the workload `peers`. These plans have enough replicas for zone relays, and keep messages flowing through
 * packet loss, bursts and the faults of single peers and whole zones. From seed 910,000 on, some peers are also slow or
 * keep stalling, so that zone relays hand over and requests leave their zone while those faults strike.
 */
import { Dice } from "./dice.ts";
import { drawPlan } from "./draw-plan.ts";
import { bulkExport } from "./draw-readers.ts";
import { anySlot, fastBytesPerS, startOf } from "./draw-stress.ts";
import type { Call, Plan, Step } from "./plan.ts";

const firstSlowSeed = 910_000;

/** Whether a seed has a plan of this file. All other seeds keep their plans, because planted bugs and tests name them. */
export function isZoneSeed(randomSeed: number): boolean {
  return randomSeed >= 900_000 && randomSeed < 920_000;
}

/**
 * Draws a plan. By the seed's remainder of 4, all replicas have a zone (0 and 1), some of them (2) or none (3). Plans
 * with slow peers use the remainder of 3, so they always have zones.
 */
export function drawZonePlan(randomSeed: number): Plan {
  const dice = new Dice(randomSeed * 877 + 41);
  const ordinary = drawPlan(randomSeed, [], dice.oneIn(20) ? dice.between(14, 16) : dice.pick([3, 4, 5, 6, 6, 7, 9]));
  // The faults of an ordinary plan excuse much, and would hide a relay that harms healthy peers.
  const isSlow = randomSeed >= firstSlowSeed;
  const base = dice.oneIn(isSlow ? 4 : 2) ? ordinary : { ...ordinary, steps: [] };
  const mayExport = base.slots.length < 8 && base.slots.every(({ bytesPerS }) => bytesPerS === undefined);
  const plan = mayExport && dice.oneIn(isSlow ? 8 : 4) ? bulkExport(dice, base) : base;
  const names = ["a", "b", "c"].slice(0, plan.slots.length < 6 ? 2 : dice.between(2, 3));
  const zones = plan.slots.map((_slot, index) => names[index % names.length]!);
  const episodes = dice.repeat(1, isSlow ? 2 : 3, () => (isSlow ? slowEpisode : episode)(dice, plan, zones));
  const steps = [...plan.steps, ...episodes.flat()];
  const kind = randomSeed % (isSlow ? 3 : 4);
  const hasZone = (): boolean => kind < 2 || (kind === 2 && !dice.oneIn(4));
  return {
    ...plan,
    bytesPerS: plan.bytesPerS ?? fastBytesPerS,
    slots: plan.slots.map((slot, index) => (hasZone() ? { ...slot, zone: zones[index]! } : slot)),
    steps: steps.sort((one, other) => one.atMs - other.atMs),
  };
}

/** One replica publishes steadily and then in a burst, while a fault strikes another zone. */
function episode(dice: Dice, plan: Plan, zones: readonly string[]): Step[] {
  const [startMs, slot] = [startOf(dice, plan) + dice.between(0, 20_000), anySlot(dice, plan)];
  const callsAt = (atMs: number, ...calls: Call[]): Step => ({ atMs, slot, do: "calls", stages: [calls] });
  const kinds = dice.pick([["publish"], ["publish", "enqueue"], ["publish", "publish", "live"]]);
  // The first messages open the connections that relays need.
  const stream = dice.repeat(30, 60, (index) => callsAt(startMs + 150 * index, { kind: dice.pick(kinds) }));
  const atMs = startMs + dice.between(3_000, 4_000);
  const burst: Call = { kind: "publish", ...dice.pick([{ times: 500 }, { times: 100, bytes: 60_000 }]) };
  const victim = dice.pick([...zones.keys()].filter((other) => zones[other] !== zones[slot]));
  const fault = faultOf(dice, zones, slot, victim, atMs + dice.between(-100, 100));
  return [...stream, ...(dice.oneIn(2) ? [callsAt(atMs, burst)] : []), ...fault];
}

/**
 * One replica publishes and requests steadily, while peers of one zone are blocked for most of the time, but too briefly
 * for any timeout. A zone relay among them hands over after a few seconds, while stalls and another fault strike.
 */
function slowEpisode(dice: Dice, plan: Plan, zones: readonly string[]): Step[] {
  const [startMs, slot, forMs] = [startOf(dice, plan) + dice.between(0, 20_000), anySlot(dice, plan), 9_000];
  const every = (everyMs: number, stepAt: (atMs: number) => Step): Step[] =>
    Array.from({ length: Math.floor(forMs / everyMs) }, (_none, index) => stepAt(startMs + index * everyMs));
  const callAt = (atMs: number, from: number, call: Call): Step => ({
    atMs,
    slot: from,
    do: "calls",
    stages: [[call]],
  });
  const kinds = dice.pick([["publish"], ["publish", "enqueue"], ["publish", "publish", "live"]]);
  const bytes = dice.pick([0, 0, 20_000]);
  const stream = every(130, (atMs) => callAt(atMs, slot, { kind: dice.pick(kinds), bytes }));
  const all = [...zones.keys()];
  const victim = dice.pick(all.filter((other) => zones[other] !== zones[slot]));
  const zone = all.filter((other) => zones[other] === zones[victim]);
  const healthy = dice.pick([dice.pick(zone), undefined]);
  const requests = every(150, (atMs) => callAt(atMs, healthy ?? victim, { kind: "request" }));
  const computeMs = dice.pick([200, 300, 300]);
  // Handlers cause the blocks, because a freeze excuses errors. A bystander has no listener that could compute.
  const slow = zone.filter((one) => one !== healthy && !plan.slots[one]!.isBystander);
  const blocks = slow.flatMap((to) =>
    every(computeMs + dice.between(20, 60), (atMs) => callAt(atMs, slot, { kind: "send", to, computeMs })),
  );
  const stalls = dice.repeat(0, 2, (index): Step => {
    const atMs = startMs + 4_000 * index + dice.between(0, 2_000);
    return { atMs, slot: dice.pick(zone), do: "freeze", forMs: dice.between(300, 2_000) };
  });
  const fault = faultOf(dice, zones, slot, victim, startMs + dice.between(2_000, 7_000));
  return [...stream, ...(dice.oneIn(2) ? requests : []), ...blocks, ...stalls, ...fault];
}

/** The plan can't know which peer is a relay. In zones this small, the victim often is. */
function faultOf(dice: Dice, zones: readonly string[], publisher: number, slot: number, atMs: number): Step[] {
  const all = [...zones.keys()];
  const zone = all.filter((other) => zones[other] === zones[slot]);
  const forMs = dice.between(300, dice.pick([2_000, 12_000]));
  const partition = (one: number, others: number[]): Step => ({ atMs, slot: one, do: "partition", others, forMs });
  const loss = (rate: number): Step[] => all.map((one) => ({ atMs, slot: one, do: "loss", rate, forMs }));
  const outside = all.filter((other) => !zone.includes(other));
  const siblings = zone.filter((other) => other !== slot);
  return dice.pick<Step[]>([
    [],
    [{ atMs, slot, do: dice.pick(["crash", "drain", "close"]), downMs: dice.pick([0, 1_000, 5_000]) }],
    [{ atMs, slot: publisher, do: dice.pick(["crash", "drain", "close"]), downMs: 1_000 }],
    [{ atMs, slot, do: dice.pick(["freeze", "suspend", "reset"]), forMs }],
    [partition(slot, dice.pick([[publisher], siblings]))],
    zone.map((one) => partition(one, outside)),
    [{ atMs, slot, do: "loss", rate: dice.pick([0.05, 0.2, 0.5]), forMs }],
    loss(dice.pick([0.01, 0.05, 0.2])),
  ]);
}
