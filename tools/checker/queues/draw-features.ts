/** Adds keys, retention, schedules, limits and claiming workers to a plan. Its faults and other calls stay as they are. */
import type { QueueSettings } from "../../../src/durable/queue/types.ts";
import { Dice } from "../common/dice.ts";
import type { Call, Plan, Step } from "../common/plan.ts";
import { callersAt, callTimesOf } from "./draw-calls.ts";

/** Under a limit, a larger burst would take many minutes. */
const limitedBurstMax = 100;
/** The first replicas have usually met by then, and no fault has begun. */
const setUpMs = 2_200;

/** Makes a step in which a running process makes these calls in turn. Default time: close to a fault. */
type DrawStep = (calls: readonly Call[], atMs?: number) => Step;

/** Each feature is left out at random, because one can hide the bugs of another. */
export function withFeatures(plan: Plan): Plan {
  const dice = new Dice(plan.randomSeed * 733 + 17);
  const faults = plan.steps.filter((step) => step.do !== "calls");
  const { drawTime } = callTimesOf(dice, faults);
  const step: DrawStep = (calls, atMs = drawTime()) => ({
    atMs,
    slot: dice.pick(callersAt(plan.slots, faults, atMs)),
    do: "calls",
    stages: calls.map((call) => [call]),
  });
  const settings = drawSettings(dice, plan);
  const steps = [
    ...plan.steps,
    ...drawLoad(dice, step, settings),
    ...(dice.oneIn(2) ? drawSchedules(dice, step) : []),
    ...(dice.oneIn(2) ? drawKeys(dice, step, faults) : []),
  ];
  const features = { settings, claims: dice.oneIn(3) };
  return { ...plan, features, steps: steps.toSorted((one, other) => one.atMs - other.atMs) };
}

function drawSettings(dice: Dice, { steps }: Plan): QueueSettings {
  const mayLimit = steps.every(
    (step) => step.do !== "calls" || step.stages.flat().every(({ times = 1 }) => times <= limitedBurstMax),
  );
  const rateLimit = dice.pick([
    { max: 1, perMs: 400 },
    { max: 2, perMs: 1_000 },
    { max: 5, perMs: 2_000 },
  ]);
  const keepCompleted = dice.pick([{}, { count: 3 }, { count: 20 }, { ageMs: 8_000 }, { count: 10, ageMs: 20_000 }]);
  return {
    ...(mayLimit && dice.oneIn(3) && { concurrency: dice.between(1, 3) }),
    ...(mayLimit && dice.oneIn(3) && { rateLimit }),
    ...(dice.oneIn(2) && { keepCompleted }),
    ...(dice.oneIn(4) && { keepFailed: { count: dice.between(1, 4) } }),
  };
}

/** Stores the settings only once, so that they must survive the faults, and adds enough jobs to reach each limit. */
function drawLoad(dice: Dice, step: DrawStep, { concurrency, rateLimit, keepFailed }: QueueSettings): Step[] {
  const bursts: Call[] = [];
  if (concurrency) bursts.push({ kind: "add", times: 4 * concurrency, waitMs: dice.pick([700, 2_000]) });
  if (rateLimit) bursts.push({ kind: "add", times: 16 });
  if (keepFailed) bursts.push({ kind: "add", times: 3, refuses: true });
  return [step([{ kind: "configure" }], setUpMs), ...bursts.flatMap((burst) => dice.repeat(1, 2, () => step([burst])))];
}

function drawSchedules(dice: Dice, step: DrawStep): Step[] {
  const drawOne = (index: number): Step[] => {
    const key = `s${index}`;
    const script = dice.pick([{}, {}, { waitMs: 300 }, { throws: 1 }]);
    const call: Call = {
      kind: "schedule",
      key,
      everyMs: dice.pick([2_000, 3_000, 5_000]),
      isCron: dice.oneIn(4),
      ...script,
    };
    return [
      step([call], setUpMs),
      ...dice.repeat(0, 2, () => step([call])),
      ...(dice.oneIn(5) ? [step([{ kind: "unschedule", key }])] : []),
    ];
  };
  return dice.repeat(1, 2, drawOne).flat();
}

function drawKeys(dice: Dice, step: DrawStep, faults: readonly Step[]): Step[] {
  const drawCall = (key: string): Call => {
    const script = dice.pick([{}, { waitMs: 700 }, { delayMs: 4_000 }, { delayMs: 15_000 }, { throws: 1 }]);
    const add: Call = { kind: "add", key, ...script };
    // A replacement or removal would excuse the loss of a job, so the key `kept` gets neither.
    if (key === "kept") return add;
    return dice.pick([add, { ...add, replace: true }, { kind: "remove", key }]);
  };
  const steps = dice.repeat(4, 10, () => {
    const key = dice.pick(["kept", "changed"]);
    return step([drawCall(key), { kind: "get", key }]);
  });
  const partition = faults.find((fault) => fault.do === "partition" && fault.forMs > 3_000);
  if (partition?.do !== "partition") return steps;
  // Both sides add one key, and the jobs are still delayed when the recovery is over.
  const { atMs, forMs, others } = partition;
  const rival = step([{ kind: "add", key: "split", delayMs: forMs + 25_000 }], atMs + forMs - 1_000);
  return [...steps, ...[partition.slot, ...others.slice(0, 1)].map((slot) => ({ ...rival, slot }))];
}
