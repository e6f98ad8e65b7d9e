/**
 * Large networks in the workload `peers`. Some rules of the core apply only above 32 peers, where a run takes long. So
 * most of these plans are ordinary ones that lower that limit, and the others have 40 to 300 replicas and lighter calls.
 */
import type { PeerConfig } from "../../../src/protocol/core/config.ts";
import type { SizeOverride } from "../../../src/protocol/core/model/members.ts";
import { Dice } from "./dice.ts";
import { drawPlan } from "./draw-plan.ts";
import { anySlot, fastBytesPerS, startOf } from "./draw-stress.ts";
import type { Call, Plan, Slot, Step } from "./plan.ts";

/** The first seed with a lowered limit, the first with many replicas, and the first after those. */
const [loweredSeed, fleetSeed, endSeed] = [950_000, 960_000, 970_000];

/** Whether a seed has a plan of this file. */
export function isFleetSeed(randomSeed: number): boolean {
  return randomSeed >= loweredSeed && randomSeed < endSeed;
}

/** Draws a plan. Of those with many replicas, the seeds that end in 99 have 257 to 300, and others in 9 up to 128. */
export function drawFleetPlan(randomSeed: number): Plan {
  const dice = new Dice(randomSeed * 911 + 53);
  const plan = randomSeed < fleetSeed ? withLoweredLimit(dice, randomSeed) : fleet(dice, randomSeed);
  const steps = [...plan.steps, ...dice.repeat(1, 2, () => wakingPublisher(dice, plan)).flat()];
  return { ...plan, steps: steps.sort((one, other) => one.atMs - other.atMs) };
}

/** Adds a plan's limit to the settings of its peers. It is not a public setting, so `peerConfig` would refuse it. */
export function withSizeOverride(config: PeerConfig, { mediumNetworkMax }: Plan): PeerConfig {
  if (mediumNetworkMax === undefined) return config;
  const override: SizeOverride = { mediumNetworkMax };
  return { ...config, directory: { ...config.directory, ...override } };
}

function withLoweredLimit(dice: Dice, randomSeed: number): Plan {
  // Up to six replicas are all neighbors, so their trees have no depth.
  const count = dice.pick([3, 4, 5, 7, 7, 8, 9, 10, 15]);
  // With a limit just below the number of replicas, each restart changes the rules twice.
  return { ...drawPlan(randomSeed, [], count), mediumNetworkMax: dice.oneIn(3) ? count - 1 : 2 };
}

function fleet(dice: Dice, randomSeed: number): Plan {
  const [min, max] = randomSeed % 100 === 99 ? [257, 300] : randomSeed % 10 === 9 ? [65, 128] : [40, 48];
  const slots = dice.repeat(
    min,
    max,
    (slot): Slot => ({
      concurrency: slot < 4 ? 1 : 0,
      startMs: dice.between(0, 2_000),
      ...(dice.oneIn(3) && { changesAddress: true }),
      ...(dice.oneIn(4) && { keepsIdentity: true }),
    }),
  );
  const seeds = dice.pick([0, 1]);
  const plan: Plan = {
    randomSeed,
    latencyMaxMs: dice.pick([1, 2, 10, 40]),
    bytesPerS: fastBytesPerS,
    seeds,
    contacts: seeds > 0 ? 0 : 3,
    slots,
    steps: [],
  };
  const faults = dice.repeat(1, 2, () => fleetFault(dice, plan, startOf(dice, plan))).flat();
  const calls = dice.repeat(30, 60, () => {
    const kind = dice.pick(["publish", "publish", "publish", "publish", "enqueue", "send", "request", "job", "set"]);
    const call: Call = {
      kind,
      ...(kind === "send" && { to: anySlot(dice, plan) }),
      ...(kind === "set" && { key: "a" }),
    };
    const atMs = dice.oneIn(2) ? dice.pick(faults).atMs + dice.between(-500, 3_000) : dice.between(0, 30_000);
    return callAt(atMs, anySlot(dice, plan), call);
  });
  // An unretained message connects its publisher to all others, so only one replica sends them.
  const [live, liveMs] = [anySlot(dice, plan), startOf(dice, plan) - 3_000];
  const unretained = dice.repeat(0, 12, (index) => callAt(liveMs + 1_000 * index, live, { kind: "live" }));
  return { ...plan, steps: [...faults, ...calls, ...unretained] };
}

/** A fault that strikes many replicas at once, or a few in turn. */
function fleetFault(dice: Dice, plan: Plan, atMs: number): Step[] {
  const all = [...plan.slots.keys()];
  const [third, few] = [all.filter(() => dice.oneIn(3)), dice.repeat(2, 8, () => anySlot(dice, plan))];
  const others = all.filter((slot) => !third.includes(slot));
  const [forMs, downMs] = [dice.between(1_000, 20_000), dice.pick([0, 1_000, 8_000])];
  return dice.pick<Step[]>([
    third.map((slot) => ({ atMs, slot, do: "crash", downMs })),
    third.map((slot) => ({ atMs, slot, do: "partition", others, forMs })),
    few.map((slot, index) => ({ atMs: atMs + 1_000 * index, slot, do: "drain", downMs })),
    few.map((slot) => ({ atMs, slot, do: "freeze", forMs })),
  ]);
}

/** A replica publishes now and then, and then steadily or in a burst. It may end right after its last message. */
function wakingPublisher(dice: Dice, plan: Plan): Step[] {
  const [slot, startMs] = [anySlot(dice, plan), startOf(dice, plan)];
  const kind = dice.pick(["publish", "publish", "enqueue"]);
  const quiet = dice.repeat(1, 3, (index) => callAt(startMs - 2_000 * (index + 1) + 1_000, slot, { kind }));
  const [count, everyMs, bytes] = dice.pick([
    [1, 0, 0],
    [30, 200, 0],
    [20, 5, 30_000],
  ]);
  const busy = dice.repeat(count, count, (index) => callAt(startMs + everyMs * index, slot, { kind, bytes }));
  const endMs = startMs + everyMs * (count - 1) + dice.pick([0, 1, 50]);
  const pause: Step = { atMs: startMs - 10, slot: anySlot(dice, plan), do: "freeze", forMs: dice.between(200, 1_500) };
  const ending: Step = { atMs: endMs, slot, do: dice.pick(["drain", "close", "crash"]), downMs: 1_000 };
  return [...quiet, ...busy, ...dice.pick<Step[]>([[], [pause], [ending]])];
}

function callAt(atMs: number, slot: number, call: Call): Step {
  return { atMs, slot, do: "calls", stages: [[call]] };
}
