/** Adds what strains a healthy deployment: long handlers, declared pauses, small buffers and steady traffic. */
import type { Dice } from "./dice.ts";
import { type Call, type Loop, messageKinds, type Plan, type Slot, type Step } from "./plan.ts";

/** Returns a plan with more steps, or with other settings. */
type Stress = (dice: Dice, plan: Plan) => Plan;

/** How long handlers compute. The longest time is just below what failure detection tolerates without `maxPauseMs`. */
const longHandlersMs = [300, 700, 1_200, 2_000] as const;
const policies = ["error", "drop-oldest", "drop-oldest", "drop-newest"] as const;
/** One gigabit per second. The simulator has flow control only on links with a limit, so even fast links need one. */
export const fastBytesPerS = 125_000_000;

/** Enough to fill every queue between a publisher and a slow peer, and less than peers retain. */
const steadyBytes = 60_000_000;

/** Adds each kind of stress to some of the plans. */
export function withStress(dice: Dice, plan: Plan, mayLimitBandwidth: boolean): Plan {
  const stresses: readonly (readonly [oneIn: number, Stress])[] = [
    [3, boundedLoops],
    [6, longHandlers],
    [8, busyWorkers],
    [8, busyListener],
    [6, declaredPauses],
    [8, lostMachine],
    [10, (_dice, before) => steadyTraffic(dice, before, mayLimitBandwidth && dice.oneIn(2))],
  ];
  return stresses.reduce((before, [oneIn, stress]) => (dice.oneIn(oneIn) ? stress(dice, before) : before), plan);
}

function boundedLoops(dice: Dice, plan: Plan): Plan {
  const drawLoop = (): Loop => ({
    overflow: dice.pick(policies),
    ...(dice.oneIn(4) ? { bufferMaxBytes: dice.pick([1_000, 100_000]) } : { bufferMax: dice.pick([1, 1, 4, 16]) }),
    ...(dice.oneIn(2) && { kind: dice.pick(messageKinds) }),
    ...(dice.oneIn(2) && { waitMs: dice.pick([1, 20, 200]) }),
  });
  return { ...plan, slots: plan.slots.map((slot) => (dice.oneIn(2) ? { ...slot, loop: drawLoop() } : slot)) };
}

/** Handlers of every kind block the event loop, in the middle of the other steps. */
function longHandlers(dice: Dice, plan: Plan): Plan {
  const steps = dice.repeat(2, 6, () => {
    const kind = dice.pick(["publish", "live", "send", "request", "ask", "job"]);
    const call: Call = {
      ...callOf(kind, anySlot(dice, plan)),
      computeMs: dice.pick(longHandlersMs),
      times: dice.pick([1, 1, 3]),
    };
    return series(anySlot(dice, plan), call, dice.pick(plan.steps).atMs, 0, 1);
  });
  return withSteps(plan, ...steps);
}

/** The workers have a backlog of long jobs, so each turn of their event loops is long. Meanwhile they receive bulk data. */
function busyWorkers(dice: Dice, plan: Plan): Plan {
  const [atMs, computeMs] = [startOf(dice, plan), dice.pick(longHandlersMs)];
  const workers = [...plan.slots.keys()].filter((slot) => plan.slots[slot]!.concurrency > 0);
  const jobs: Call = { kind: "job", computeMs, times: workers.length * Math.ceil(30_000 / computeMs) };
  const kind = dice.pick(["publish", "publish", "live", "send", "request"]);
  const [bytes, everyMs] = dice.pick([
    [200_000, 400],
    [1_000_000, 4_000],
  ]);
  const bulk: Call = { ...callOf(kind, dice.pick(workers)), bytes };
  return withSteps(
    { bytesPerS: fastBytesPerS, ...plan },
    series(anySlot(dice, plan), jobs, atMs, 0, 1),
    series(anySlot(dice, plan), bulk, atMs + 1_500, everyMs, 16_000 / everyMs),
  );
}

/** The listeners have a backlog of one sender's messages, while an idle loop follows those of another. */
function busyListener(dice: Dice, plan: Plan): Plan {
  const [atMs, reader] = [startOf(dice, plan), anySlot(dice, plan)];
  const loop: Loop = { overflow: dice.pick(policies), bufferMax: dice.pick([1, 1, 4]), kind: "live" };
  const burst: Call = { ...callOf(dice.pick(["publish", "send"]), reader), times: 100, computeMs: 30 };
  return withSteps(
    withSlot(plan, reader, { loop }),
    series(anySlot(dice, plan), burst, atMs, 0, 1),
    series(anySlot(dice, plan), { kind: "live" }, atMs - 500, 100, 40),
  );
}

/** A process stalls for less than its `maxPauseMs`, while another one keeps calling it. */
function declaredPauses(dice: Dice, plan: Plan): Plan {
  const [slot, maxPauseMs] = [anySlot(dice, plan), dice.pick([5_000, 10_000, 20_000])];
  let endMs = startOf(dice, plan);
  const steps = dice.repeat(1, 2, (): Step[] => {
    const [atMs, forMs] = [endMs, dice.between(maxPauseMs / 4, maxPauseMs)];
    endMs += forMs + dice.between(4_000, 8_000);
    const call = callOf(dice.pick(["publish", "publish", "live", "send", "request", "job"]), slot);
    const traffic = series(anySlot(dice, plan), call, atMs - 500, Math.ceil((forMs + 1_000) / 15), 15);
    return [{ atMs, slot, do: "freeze", forMs }, ...traffic];
  });
  return withSteps(withSlot(plan, slot, { maxPauseMs }), ...steps);
}

/** Several replicas fall silent together, for longer than their detection may take even without a second witness. */
function lostMachine(dice: Dice, plan: Plan): Plan {
  const [atMs, survivor, forMs] = [startOf(dice, plan), anySlot(dice, plan), dice.between(38_000, 45_000)];
  const slots = [...plan.slots.keys()];
  const isLast = !dice.oneIn(3);
  const lost = slots.filter((slot) => slot !== survivor && (isLast || dice.oneIn(2)));
  const others = slots.filter((slot) => !lost.includes(slot));
  const how = dice.pick(["freeze", "suspend", "partition"]);
  const outageOf = (slot: number): Step =>
    how === "partition" ? { atMs, slot, do: how, others, forMs } : { atMs, slot, do: how, forMs };
  return withSteps(plan, lost.map(outageOf));
}

/** One process sends several MB/s. A bystander subscribes to nothing, and its link is too slow for that traffic. */
function steadyTraffic(dice: Dice, plan: Plan, hasBystander: boolean): Plan {
  const kind = dice.pick(
    hasBystander ? ["publish", "publish", "enqueue"] : ["publish", "enqueue", "live", "send", "request"],
  );
  const [bytesPerS, everyMs] = [dice.pick([3_000_000, 5_000_000]), dice.pick([40, 100])];
  const call: Call = { ...callOf(kind, anySlot(dice, plan)), bytes: (bytesPerS * everyMs) / 1_000 };
  const steps = series(anySlot(dice, plan), call, startOf(dice, plan), everyMs, steadyBytes / call.bytes!);
  const bystander: Slot = { concurrency: 0, isBystander: true, bytesPerS: dice.pick([150_000, 1_500_000, 1_500_000]) };
  const slots = hasBystander ? [...plan.slots, bystander] : plan.slots;
  return withSteps({ ...plan, bytesPerS: fastBytesPerS, slots }, steps);
}

/** A time at which the processes know each other, and the plan's faults may or may not have begun. */
export function startOf(dice: Dice, { slots }: Plan): number {
  return Math.max(...slots.map(({ startMs = 0 }) => startMs)) + dice.between(5_000, 15_000);
}

/** The number of a random slot. */
export function anySlot(dice: Dice, { slots }: Plan): number {
  return dice.between(0, slots.length - 1);
}

function callOf(kind: Call["kind"], receiver: number): Call {
  return kind === "send" ? { kind, to: receiver } : { kind };
}

function series(slot: number, call: Call, startMs: number, everyMs: number, count: number): Step[] {
  const stages = [[call]];
  return Array.from({ length: count }, (_none, index) => ({
    atMs: startMs + index * everyMs,
    slot,
    do: "calls",
    stages,
  }));
}

function withSteps(plan: Plan, ...steps: readonly (readonly Step[])[]): Plan {
  return { ...plan, steps: plan.steps.concat(...steps) };
}

function withSlot(plan: Plan, slot: number, settings: Partial<Slot>): Plan {
  return { ...plan, slots: plan.slots.with(slot, { ...plan.slots[slot]!, ...settings }) };
}
