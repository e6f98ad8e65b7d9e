/**
 * Generates a plan of the workload `bullmq` from a random seed. Jobs reuse custom IDs, and are changed, retried and
 * removed around the faults. Processors throw, outlive their lock or abandon their job. There is no clock skew, and
 * there are no bulks, priorities, deduplication, limits or events. `flow-plan.ts` has the seeds with flows.
 */
import { Dice } from "../common/dice.ts";
import type { Step } from "../common/plan.ts";
import { drawFaults, endOf } from "./draw-faults.ts";
import { isFlowSeed, withFlows } from "./flow-plan.ts";
import { type BullCall, type BullPlan, type BullSlot, inTurn } from "./plan.ts";

const dayMs = 86_400_000;

/** The last deployment has more replicas than the guarantee covers during an outage. */
const deployments = [
  { replicas: 1, copies: 1, store: "directory" },
  { replicas: 2, copies: 2, store: "directory" },
  { replicas: 3, copies: 2, store: "directory" },
  { replicas: 3, copies: 2, store: "directory" },
  { replicas: 3, copies: 2, store: "directory" },
  { replicas: 3, copies: 2, store: "directory" },
  { replicas: 3, copies: 2, store: "memory" },
  { replicas: 3, copies: 2, store: "memory" },
  { replicas: 4, copies: 2, store: "directory" },
] as const;

/** The plan of a random seed. */
export function drawBullPlan(randomSeed: number): BullPlan {
  const dice = new Dice(randomSeed * 733 + 41);
  const { copies, ...deployment } = dice.pick(deployments);
  const slots = drawSlots(dice, deployment);
  const faults = drawFaults(dice, slots, copies);
  const lockDuration = dice.pick([1_000, 2_000, 4_000]);
  const atStart = dice.repeat(0, 2, (index) => drawUpsert(dice, `scheduler-${index}`));
  const stories = [
    ...dice.repeat(8, 16, (index) => drawJobCalls(dice, `job-${index}`, lockDuration)),
    ...dice.repeat(0, 1, () => drawSchedulerCalls(dice, "temporary")),
    ...atStart.map((upsert) => dice.repeat(0, 8, () => upsert)),
  ];
  const steps = stories.flatMap((calls) => {
    const times = calls.map(() => drawTime(dice, faults)).sort((one, other) => one - other);
    return calls.map(
      (call, index): Step => ({
        // An upsert just before a whole second races with the start of a run.
        atMs: call.isCron ? times[index]! - (times[index]! % 1_000) - 1 : times[index]!,
        slot: dice.between(0, slots.length - 1),
        do: "calls",
        stages: inTurn(dice.oneIn(3) ? [call, readOf(call)] : [call]),
      }),
    );
  });
  const worker = {
    lockDuration,
    stalledInterval: dice.pick([1_000, 3_000]),
    maxStalledCount: dice.pick([1, 5]),
    // A worker that hardly polls turns a lost wake-up into a stall.
    drainDelay: dice.pick([5, 3_600]),
  };
  const plan: BullPlan = {
    randomSeed,
    latencyMaxMs: dice.pick([1, 2, 10, 40]),
    seeds: 0,
    contacts: slots.length,
    queue: { copies },
    bullmq: { worker, atStart },
    slots,
    steps: [...steps, ...faults].sort((one, other) => one.atMs - other.atMs),
  };
  return isFlowSeed(randomSeed) ? withFlows(plan) : plan;
}

/** One replica in memory runs no jobs, so replicas are idle only next to a process that stores nothing. */
function drawSlots(dice: Dice, { replicas, store }: { replicas: number; store: "directory" | "memory" }): BullSlot[] {
  const clients = dice.pick(replicas === 1 ? [0, 1, 2] : [0, 1]);
  return Array.from({ length: replicas + clients }, (_none, index) => ({
    concurrency: index < replicas && clients > 0 && dice.oneIn(2) ? 0 : dice.pick([1, 2, 4]),
    startMs: dice.between(0, 500),
    ...(index < replicas && { store }),
    ...(index < replicas && store === "directory" && { syncMs: dice.pick([1, 5, 30]) }),
    ...(dice.oneIn(4) && { skipLockRenewal: true }),
    ...(dice.oneIn(4) && { keepsIdentity: true }),
  }));
}

/** Most calls come just before a fault, so that it finds them under way, or while it lasts. */
function drawTime(dice: Dice, faults: readonly Step[]): number {
  if (faults.length === 0 || dice.oneIn(4)) return dice.between(1_000, Math.max(12_000, ...faults.map(endOf)));
  const fault = dice.pick(faults);
  const [fromMs, toMs] = dice.pick([
    [fault.atMs - 2_000, fault.atMs],
    [fault.atMs - 30, fault.atMs + 100],
    [fault.atMs, endOf(fault)],
    [(fault.atMs + endOf(fault)) >> 1, endOf(fault) + 500],
  ]);
  return dice.between(fromMs, toMs);
}

function readOf({ kind, key }: BullCall): BullCall {
  return { kind: kind === "schedule" || kind === "unschedule" ? "scheduler" : "get", key };
}

/** An `add`, and further calls with its ID. Most of those suit the state that the job is likely to be in. */
function drawJobCalls(dice: Dice, key: string, lockMs: number): BullCall[] {
  const [promote, retry, remove] = [
    { kind: "promote", key },
    { kind: "retry", key },
    { kind: "remove", key },
  ] as const;
  const changeDelay = (): BullCall => ({ kind: "changeDelay", key, delayMs: dice.pick([500, 6_000, dayMs]) });
  const [script, suitable] = dice.pick<[Partial<BullCall>, () => BullCall]>([
    [{ delayMs: dice.pick([3_000, 12_000, dayMs]) }, () => dice.pick([changeDelay(), changeDelay(), promote])],
    [{ delayMs: dice.pick([8_000, 14_000]) }, changeDelay],
    [
      { attempts: 3, throws: dice.between(1, 3), backoffMs: dice.pick([0, 300, 3_000]) },
      () => dice.pick([promote, retry]),
    ],
    [{ throws: dice.between(1, 3), waitMs: dice.pick([0, 300]) }, () => retry],
    [{ waitMs: dice.pick([200, lockMs + 1_000, 2 * lockMs + 1_000]) }, () => dice.pick([remove, readOf(remove)])],
    [{ waitMs: 2 * lockMs + 1_000 }, () => readOf(remove)],
    [{ abandons: true }, () => dice.pick([remove, readOf(remove)])],
  ]);
  const add: BullCall = { kind: "add", key, ...script, ...(dice.oneIn(4) && { removeOnComplete: true }) };
  const any = (): BullCall => dice.pick([add, add, remove, promote, retry, changeDelay()]);
  return [add, ...dice.repeat(0, 5, () => (dice.oneIn(3) ? any() : suitable()))];
}

function drawUpsert(dice: Dice, key: string): BullCall {
  return {
    kind: "schedule",
    key,
    everyMs: dice.pick([1_000, 2_000, 5_000]),
    ...(dice.oneIn(2) && { isCron: true }),
    ...(dice.oneIn(2) && { removeOnComplete: true }),
    ...(dice.oneIn(3) && { waitMs: 300 }),
  };
}

/** The calls for a scheduler that processes don't upsert again when they restart. */
function drawSchedulerCalls(dice: Dice, key: string): BullCall[] {
  const upsert = drawUpsert(dice, key);
  return [upsert, ...dice.repeat(1, 6, (): BullCall => (dice.oneIn(3) ? { kind: "unschedule", key } : upsert))];
}
