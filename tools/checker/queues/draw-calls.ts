/** Generates the calls of a plan with a queue. */
import type { Dice } from "../common/dice.ts";
import type { Call, Slot, Stages, Step } from "../common/plan.ts";

/** Adds jobs with random options, and calls other methods of the queue. Most calls come just before a fault. */
export function drawCalls(dice: Dice, slots: readonly Slot[], faults: readonly Step[], mayPoison: boolean): Step[] {
  const { endMs, drawTime } = callTimesOf(dice, faults);
  const step = (stages: Stages, atMs = drawTime()): Step => ({
    atMs,
    slot: dice.pick(callersAt(slots, faults, atMs)),
    do: "calls",
    stages,
  });
  const features = jobFeatures.filter(() => dice.oneIn(2));
  const drawAdd = (): Call =>
    Object.assign(
      { kind: "add", times: dice.pick([1, 1, 2, 5]), bytes: dice.pick([0, 200]) },
      ...features.filter(() => dice.oneIn(3)).map((feature) => feature(dice)),
    );
  const steps = dice.repeat(4, 12, () => step(dice.repeat(1, 3, () => [drawAdd()])));
  // These jobs stay delayed through all faults.
  steps.push(step([[{ kind: "add", times: 3, delayMs: endMs }]], 2_000));
  if (dice.oneIn(25)) steps.push(step([[{ kind: "add", times: 600, delayMs: 3_000 }]]));
  if (dice.oneIn(15)) steps.push(step([[{ kind: "add", times: 8, bytes: 300_000, delayMs: 3_000 }]]));
  if (mayPoison && dice.oneIn(5))
    steps.push(
      step([
        [
          {
            kind: "add",
            crashes: true,
            times: dice.pick([1, 2, 4]),
            waitMs: dice.pick([0, 50, 1_500]),
            attempts: dice.between(2, 8),
            backoffMs: dice.pick([1, 200]),
          },
        ],
      ]),
    );
  for (const kind of ["retry", "remove", "reload"] as const)
    if (dice.oneIn(3)) steps.push(...dice.repeat(1, 4, () => step([[{ kind }]])));
  for (const atMs of dice.oneIn(4) ? dice.repeat(1, 2, drawTime) : [])
    steps.push(step([[{ kind: "pause" }]], atMs), step([[{ kind: "resume" }]], atMs + dice.between(10, 15_000)));
  return steps;
}

/** When the calls end, and a source of times for them. Most calls are under way when a fault strikes. */
export function callTimesOf(dice: Dice, faults: readonly Step[]): { endMs: number; drawTime: () => number } {
  const endMs = Math.max(8_000, ...faults.map(({ atMs }) => atMs + 3_000));
  const drawTime = (): number =>
    faults.length === 0 || dice.oneIn(3)
      ? dice.between(500, endMs)
      : dice.pick(faults).atMs - dice.between(0, dice.pick([10, 100, 1_500]));
  return { endMs, drawTime };
}

/** The slots that use the queue at this time, or else all that ever do. */
export function callersAt(slots: readonly Slot[], faults: readonly Step[], atMs: number): number[] {
  const callers = [...slots.keys()].filter((slot) => !slots[slot]!.isBystander);
  const isRetired = (slot: number): boolean =>
    faults.some((one) => one.do === "retire" && one.slot === slot && one.atMs <= atMs);
  const running = callers.filter((slot) => (slots[slot]!.startMs ?? 0) <= atMs && !isRetired(slot));
  return running.length > 0 ? running : callers;
}

const jobFeatures: readonly ((dice: Dice) => Partial<Call>)[] = [
  (dice) => ({ waitMs: dice.pick([5, 100, 700]) }),
  (dice) => ({ waitMs: dice.pick([2_000, 6_000]), times: 1 }),
  (dice) => ({ computeMs: dice.pick([5, 50, 300]) }),
  (dice) => ({ delayMs: dice.pick([100, 2_000, 15_000]) }),
  (dice) => ({ priority: dice.between(-2, 2) }),
  (dice) => ({ dedupeKey: dice.pick(["a", "b"]) }),
  (dice) => ({ throws: dice.between(1, 3), attempts: dice.between(1, 4), backoffMs: dice.pick([10, 200, 1_500]) }),
  (dice) => (dice.oneIn(2) ? { refuses: true } : { timeoutMs: 300, waitMs: 5_000, attempts: 2, times: 1 }),
];
