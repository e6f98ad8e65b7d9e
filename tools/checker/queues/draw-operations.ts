/** Generates plans in which operators change a deployment, or in which one member is in trouble. */
import type { Dice } from "../common/dice.ts";
import type { Call, Plan, Slot, Step } from "../common/plan.ts";
import { repairMs } from "./conditions.ts";
import { drawCalls } from "./draw-calls.ts";
import { drawQueueFaults } from "./draw-faults.ts";

/**
 * Draws one kind of plan. If it has no calls, it gets random ones. By default, the processes find each other through a
 * seed, so that any of them can retire.
 */
type Operation = (dice: Dice) => Pick<Plan, "queue" | "slots" | "steps"> & Partial<Pick<Plan, "seeds">>;

const hourMs = 3_600_000;
/** By then the first replicas have met, and have had time for a repair. */
const calmMs = repairMs + 4_000;
/** Replicas start one after another, so that each knows the first. */
const staggerMs = 600;

function drawReplicas(dice: Dice, count: number, store: "memory" | "directory", more: Partial<Slot> = {}): Slot[] {
  return Array.from({ length: count }, (_none, index) => ({
    concurrency: dice.pick([1, 2, 4]),
    startMs: index * staggerMs,
    store,
    ...(store === "directory" && { syncMs: dice.pick([1, 5, 30]) }),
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

function trickle(slot: number, fromMs: number, toMs: number): Step[] {
  return Array.from({ length: (toMs - fromMs) / 1_000 }, (_none, index) => add(fromMs + index * 1_000, slot));
}

/** New replicas start before the old ones leave, one at a time (start-first) or all at once (blue-green). */
const replacement: Operation = (dice) => {
  const { count, copies } = drawSize(dice);
  const store = dice.pick(["memory", "memory", "directory"]);
  const [everyMs, overlapMs] = [dice.pick([0, 0, 3_000]), dice.pick([100, 2_500, 2_500, 5_000])];
  const changed = dice.oneIn(3) ? drawSize(dice) : { count, copies };
  const options = { queue: { copies: changed.copies, ...(dice.oneIn(8) && { maxJobs: 10 }) } };
  const startMs = dice.pick([6_000, calmMs]);
  const green = drawReplicas(dice, changed.count, dice.oneIn(6) ? dice.pick(["memory", "directory"]) : store, options);
  const slots = [
    ...drawReplicas(dice, count, store),
    ...green.map((slot, index) => ({ ...slot, startMs: startMs + index * everyMs })),
    ...(dice.oneIn(3) ? [{ concurrency: 2 }] : []),
  ];
  const order = dice.oneIn(2) ? (slot: number) => slot : (slot: number) => count - 1 - slot;
  const changes = Array.from(
    { length: count },
    (_none, slot): Step => ({
      atMs: startMs + order(slot) * everyMs + overlapMs,
      slot,
      do: "retire",
    }),
  );
  const backlog = add(4_000, 0, { times: 20, bytes: 50_000, delayMs: startMs + 10_000 });
  return { queue: { copies }, slots, steps: dice.oneIn(2) ? [...changes, backlog] : changes };
};

/** All replicas in memory drain, and their replacements come some seconds later, or too late. */
const lateReplacement: Operation = (dice) => {
  const { count, copies } = drawSize(dice);
  const startMs = calmMs + dice.pick([1_000, 8_000, 8_000, 30_000]);
  const slots = [
    ...drawReplicas(dice, count, "memory"),
    ...drawReplicas(dice, count, "memory", { startMs }),
    { concurrency: dice.pick([0, 2]) },
  ];
  const steps: Step[] = [
    add(calmMs - 1_000, 0, { times: 3, delayMs: startMs - calmMs + 5_000 }),
    add(calmMs - 500, 0, { times: 12, waitMs: 300 }),
    ...Array.from(
      { length: count },
      (_none, slot): Step => ({ atMs: calmMs + dice.between(0, 50), slot, do: "retire" }),
    ),
  ];
  return { queue: { copies }, slots, steps };
};

/** All but one of the replicas that hold the jobs are killed at once. */
const soleSurvivor: Operation = (dice) => {
  const copies = dice.pick([1, 2, 2]);
  const slots = drawReplicas(dice, copies + 1, dice.pick(["memory", "memory", "directory"]));
  const survivor = dice.between(0, copies);
  const kills = [...slots.keys()]
    .filter((slot) => slot !== survivor)
    .map((slot): Step => ({ atMs: 7_000, slot, do: "crash", downMs: dice.pick([300, 5_000]), disk: "wiped" }));
  return { queue: { copies }, slots, steps: kills };
};

/** Jobs outlast the drains of several rollouts. */
const longJobs: Operation = (dice) => {
  const drainMs = 3_000;
  const areWorkersSeparate = dice.oneIn(2);
  const replicas = drawReplicas(
    dice,
    3,
    dice.pick(["memory", "directory"]),
    areWorkersSeparate ? { concurrency: 0 } : { drainMs },
  );
  const slots = [
    ...replicas,
    ...dice.repeat(1, 2, () => ({ concurrency: 4, drainMs })).filter(() => areWorkersSeparate),
  ];
  const workers = [...slots.keys()].filter((slot) => slots[slot]!.concurrency > 0);
  const drains = dice
    .repeat(1, 2, () => workers)
    .flat()
    .map((slot, index): Step => ({ atMs: calmMs + index * (drainMs + 2_000), slot, do: "drain", downMs: 0 }));
  const jobs = add(calmMs - 1_000, 0, { times: 3, waitMs: 12_000, attempts: dice.pick([1, 5]) });
  return { queue: { copies: 2 }, slots, steps: [jobs, ...drains] };
};

/** Replicas with directories and their workers all stop gracefully, in any order, and start again. */
const fullStop: Operation = (dice) => {
  const { count, copies } = drawSize(dice);
  const slots = [
    ...drawReplicas(dice, count, "directory", dice.oneIn(2) ? { concurrency: 0 } : {}),
    { concurrency: 4 },
  ];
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

/** Replicas return with old files after their jobs have finished, mostly after the completion records have expired. */
const returningFiles: Operation = (dice) => {
  const [copies, absent] = [dice.pick([1, 2]), dice.pick([1, 2, 2])];
  const slots = drawReplicas(dice, copies + absent, "directory");
  const how = dice.pick(["drain", "crash", "restore"]);
  const dueMs = calmMs + (how === "crash" ? repairMs : 0) + 2_000;
  const skipMs = dueMs + repairMs + 2_000;
  const firstAbsent = dice.pick([0, copies]);
  const stayer = firstAbsent === 0 ? absent : 0;
  const absences = Array.from({ length: absent }, (_none, index): Step[] => {
    const [slot, downMs] = [firstAbsent + index, skipMs + repairMs + 2_000 - calmMs + index * dice.pick([0, 3_000])];
    if (how !== "restore") return [{ atMs: calmMs, slot, do: how, downMs }];
    return [
      { atMs: calmMs - 100, slot, do: "backup" },
      { atMs: calmMs, slot, do: "drain", downMs, disk: "stale" },
    ];
  });
  const steps: Step[] = [
    add(calmMs - 2_000, firstAbsent, { times: 4, delayMs: dueMs - calmMs + 2_000 }),
    ...absences.flat(),
    { atMs: skipMs, slot: 0, do: "skip", byMs: dice.pick([2, 25, 25, 72]) * hourMs, forMs: 0 },
    add(skipMs + 5_000, stayer),
  ];
  return { queue: { copies }, slots, steps };
};

/** Two replicas restart with each other's volumes. */
const swappedVolumes: Operation = (dice) => {
  const slots = drawReplicas(dice, dice.pick([2, 3, 4]), "directory");
  const swaps = dice.repeat(1, 2, (index): Step => {
    const slot = dice.between(0, slots.length - 1);
    return { atMs: 7_000 + index * 6_000, slot, do: "swap", other: (slot + 1) % slots.length };
  });
  return { queue: { copies: dice.pick([1, 2, 2]) }, slots, steps: swaps };
};

/** A process mounts a volume from another network. */
const foreignVolume: Operation = (dice) => {
  const { count, copies } = drawSize(dice);
  const slots: Slot[] = [
    ...drawReplicas(dice, count, "directory"),
    { concurrency: 0, isBystander: true, isForeign: true },
    { concurrency: 0, isBystander: true, volume: count, startMs: calmMs },
  ];
  const steps: Step[] = [
    { atMs: 10_000, slot: count, do: "retire" },
    add(calmMs - 1_000, 0, { times: 3, delayMs: 4_000 }),
  ];
  return { queue: { copies }, slots, steps };
};

/** The clock of one machine is wrong for some seconds, also while its process restarts. */
const clockStep: Operation = (dice) => {
  const { count, copies } = drawSize(dice);
  const slots = [...drawReplicas(dice, count, "directory"), { concurrency: 2 }];
  const slot = dice.oneIn(2) ? 0 : dice.between(0, count);
  const byMs = dice.pick([-2 * hourMs, -2 * hourMs, -30_000, 30_000, hourMs]);
  const steps: Step[] = [
    add(calmMs - 2_000, 0, { times: 2, delayMs: 25_000 }),
    { atMs: calmMs, slot, do: "clock", byMs, forMs: 8_000 },
    ...(dice.oneIn(2) ? [{ atMs: calmMs, slot, do: "drain", downMs: 0 } as const] : []),
    ...trickle((slot + 1) % slots.length, calmMs, calmMs + 12_000),
  ];
  return { queue: { copies }, slots, steps };
};

/** One worker computes for longer than the timeout of a request to it, but within its `maxPauseMs`. */
const computingWorker: Operation = (dice) => {
  const { count, copies } = drawSize(dice);
  const slots = [
    ...drawReplicas(dice, count, dice.pick(["memory", "directory"]), { concurrency: 0 }),
    { concurrency: 1, maxPauseMs: 120_000 },
    { concurrency: 1, startMs: calmMs + 2_000 },
  ];
  const steps: Step[] = [
    { atMs: calmMs, slot: count, do: "freeze", forMs: 45_000 },
    ...trickle(0, calmMs, calmMs + 40_000),
  ];
  return { queue: { copies }, slots, steps };
};

/** One replica's disk is full while stored jobs become due. */
const fullDisk: Operation = (dice) => {
  const others = drawReplicas(dice, dice.pick([1, 1, 2]), dice.pick(["memory", "directory"]));
  const full = drawReplicas(dice, 1, "directory", {
    startMs: dice.pick([0, 2_000, 2_000]),
    concurrency: dice.pick([0, 1]),
  });
  const steps: Step[] = [
    ...[2_000, 4_000, 6_000].map((delayMs) => add(calmMs - 1_000, 0, { times: 2, delayMs })),
    { atMs: calmMs, slot: others.length, do: "full-disk", forMs: 15_000 },
  ];
  return { queue: { copies: 2 }, slots: [...others, ...full, ...(dice.oneIn(2) ? [{ concurrency: 1 }] : [])], steps };
};

/** Replacements have the most variants, so they come most often. */
const operations: readonly Operation[] = [
  replacement,
  lateReplacement,
  soleSurvivor,
  longJobs,
  replacement,
  fullStop,
  returningFiles,
  soleSurvivor,
  replacement,
  swappedVolumes,
  foreignVolume,
  clockStep,
  replacement,
  computingWorker,
  fullDisk,
];

/** A plan of the operation at position `turn` in the cycle, sometimes with random faults or calls added. */
export function drawOperation(dice: Dice, turn: number): Omit<Plan, "randomSeed"> {
  const operation = operations[turn % operations.length]!;
  const plan = { latencyMaxMs: dice.pick([1, 1, 2, 5, 10, 40]), seeds: 1, contacts: 0, ...operation(dice) };
  const { slots, steps } = plan;
  const changes = steps.filter((step) => step.do !== "calls");
  const copies = Math.min(...slots.map(({ queue }) => (queue ?? plan.queue!).copies));
  // Disk faults assume that each volume stays with its slot.
  const hasOwnVolumes =
    slots.every(({ volume }) => volume === undefined) && changes.every((step) => step.do !== "swap");
  const faults = hasOwnVolumes && dice.oneIn(4) ? drawQueueFaults(dice, slots, copies) : [];
  const hasCalls = changes.length < steps.length;
  const calls = !hasCalls || dice.oneIn(4) ? drawCalls(dice, slots, [...changes, ...faults], false) : [];
  return { ...plan, steps: [...steps, ...faults, ...calls] };
}
