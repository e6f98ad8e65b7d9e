/**
 * Generates plans in which empty data directories could take an existing queue for a new one. No disk that has had the
 * queue is lost for good, so no call may be lost, undone or wrongly answered.
 *
 * Two cases are left out, because nothing tells them from a new deployment: an empty directory without contacts, and
 * three empty directories with seeds that reach no old one.
 */
import { Dice } from "../common/dice.ts";
import type { Call, Plan, Slot, Step } from "../common/plan.ts";
import { Changes } from "./draw-changes.ts";
import { foundersMin } from "./draw-contacts.ts";

/** By then the first directories have met, and have confirmed some calls. */
const calmMs = 13_000;
/** Long enough for empty directories to give up on the others, and to serve calls if they wrongly would. */
const awayMs = 25_000;
const directoriesMax = 5;

/** The directories of one plan, and what happens to them. */
interface Outline {
  /** Those that start at once are the old ones. */
  readonly slots: readonly Partial<Slot>[];
  readonly steps: readonly Step[];
  /** How many of the first slots name only each other in `peers`. All others name every directory. */
  readonly founders: number;
  /** The time in which a second queue could arise. */
  readonly fromMs: number;
  readonly toMs: number;
}

type Situation = (dice: Dice, hasSeeds: boolean) => Outline;

const range = (from: number, count: number): number[] => Array.from({ length: count }, (_none, at) => from + at);

function startAt(dice: Dice, count: number, atMs: number): Partial<Slot>[] {
  const spreadMs = dice.pick([50, 2_000]);
  return range(0, count).map(() => ({ startMs: atMs + dice.between(0, spreadMs) }));
}

/** Ends the processes of some slots together or in turn, and brings them back at about `untilMs`. */
function stop(dice: Dice, slots: readonly number[], atMs: number, untilMs: number): Step[] {
  const [how, everyMs] = [dice.pick(["crash", "drain"] as const), dice.pick([0, 0, 1_500])];
  return slots.map((slot, index) => ({
    atMs: atMs + index * everyMs,
    slot,
    do: how,
    downMs: untilMs + dice.between(0, 4_000) - atMs - index * everyMs,
    ...(how === "crash" && dice.oneIn(3) && { disk: "power-loss" }),
  }));
}

function separate(side: readonly number[], others: readonly number[], atMs: number, untilMs: number): Step[] {
  return side.map((slot) => ({ atMs, slot, do: "partition", others, forMs: untilMs - atMs }));
}

/** Splits the slots into two random sides. */
function split(dice: Dice, count: number, atMs: number, untilMs: number): Step[] {
  const others = range(0, count);
  const take = (): number[] => others.splice(dice.between(0, others.length - 1), 1);
  return separate(range(0, count >> 1).flatMap(take), others, atMs, untilMs);
}

/** How many old directories there are, and how many empty ones come later. */
function drawCounts(dice: Dice, hasSeeds: boolean): [number, number] {
  if (hasSeeds) return [foundersMin, dice.pick([1, 2, 2])];
  const old = dice.pick([2, 3, 3]);
  return [old, dice.pick([1, 2, directoriesMax - old])];
}

/** One machine gets seeds or peers and restarts, before, between or after the first starts of the others. */
const growth: Situation = (dice, hasSeeds) => {
  const added = dice.pick(hasSeeds ? [1, 2, 2, 2] : [1, 2, 2, 2, 2, 4]);
  const times = [calmMs, calmMs, calmMs + 8_000, calmMs + awayMs];
  const [stopMs, backMs] = [dice.pick(times), dice.pick(times)].sort((one, other) => one - other) as [number, number];
  const newcomers = range(0, added).flatMap(() => startAt(dice, 1, dice.pick([calmMs, ...times])));
  return {
    slots: [{ aloneUntilMs: stopMs }, ...newcomers],
    steps: stop(dice, [0], stopMs, backMs),
    founders: 1 + added,
    fromMs: calmMs,
    toMs: calmMs + awayMs + 4_000,
  };
};

/** Empty directories start while all old ones are down or out of reach. One of them may be an old machine's new disk. */
const newcomers: Situation = (dice, hasSeeds) => {
  const [count, added] = drawCounts(dice, hasSeeds);
  const [fromMs, toMs] = [calmMs + 5_000, calmMs + 5_000 + awayMs];
  const isWiped = count === 3 && (!hasSeeds || added === 1) && dice.oneIn(3);
  const [old, empty] = [range(Number(isWiped), count - Number(isWiped)), range(count, added)];
  const wiped = range(0, Number(isWiped));
  const wipes = wiped.map((slot): Step => ({ atMs: calmMs, slot, do: "crash", downMs: 5_000, disk: "wiped" }));
  const absence = dice.oneIn(3) ? separate(old, [...wiped, ...empty], calmMs, toMs) : stop(dice, old, calmMs, toMs);
  const slots = [...startAt(dice, count, 0), ...startAt(dice, added, fromMs)];
  return { slots, steps: [...wipes, ...absence], founders: count, fromMs, toMs };
};

/** New machines take over, and the old ones come back with their own disks while the new ones are down or cut off. */
const rollback: Situation = (dice, hasSeeds) => {
  const [count, added] = drawCounts(dice, hasSeeds);
  const [old, green] = [range(0, count), range(count, added)];
  const everyMs = dice.pick([0, 3_000]);
  const [leaveMs, fromMs] = [calmMs + dice.pick([2_500, 6_000]), calmMs + awayMs];
  const toMs = fromMs + awayMs;
  const drains = old.map((slot): Step => {
    const atMs = leaveMs + slot * everyMs;
    return { atMs, slot, do: "drain", downMs: fromMs + dice.between(0, 2_000) - atMs };
  });
  const absence = dice.oneIn(3) ? separate(green, old, fromMs - 500, toMs) : stop(dice, green, fromMs - 4_000, toMs);
  const slots = [...startAt(dice, count, 0), ...startAt(dice, added, calmMs)];
  return { slots, steps: [...drains, ...absence], founders: count, fromMs: leaveMs, toMs };
};

/** All directories start for the first time, on two sides of a partition, or far apart. */
const firstStart: Situation = (dice, hasSeeds) => {
  const count = dice.between(hasSeeds ? foundersMin : 2, directoriesMax);
  const isSplit = !dice.oneIn(4);
  const slots = range(0, count).flatMap(() => startAt(dice, 1, isSplit ? 0 : dice.pick([0, 6_000, awayMs])));
  const steps = isSplit ? split(dice, count, dice.pick([0, 0, dice.between(0, 3_000)]), awayMs) : [];
  return { slots, steps, founders: count, fromMs: 0, toMs: awayMs };
};

/** A deployment has another queue, and first opens this one on both sides of a partition, or just before it. */
const firstOpen: Situation = (dice, hasSeeds) => {
  const count = dice.pick(hasSeeds ? [3, 4, 4, 5] : [2, 3, 4, 4, 5]);
  const opensAtMs = calmMs + dice.pick([-dice.between(0, 100), 1_000, 8_000]);
  const slots = startAt(dice, count, 0).map((slot) => ({ ...slot, opensAtMs }));
  const toMs = opensAtMs + awayMs;
  return { slots, steps: split(dice, count, calmMs, toMs), founders: count, fromMs: opensAtMs, toMs };
};

const situations: readonly Situation[] = [growth, newcomers, rollback, firstStart, firstOpen, growth, newcomers];

/** Whether the workload `queues` has such a plan for this seed: three of every thirteen. */
export function isFirstStartSeed(randomSeed: number): boolean {
  return [5, 7, 11].includes(randomSeed % 13);
}

/** A plan of one of the situations, which consecutive seeds take in turn. */
export function drawFirstStartPlan(randomSeed: number): Plan {
  const dice = new Dice(randomSeed * 787 + 47);
  const hasSeeds = dice.oneIn(3);
  const outline = situations[randomSeed % situations.length]!(dice, hasSeeds);
  const { founders } = outline;
  const slots = outline.slots.map(
    (slot, index, all): Slot => ({
      concurrency: dice.pick([0, 2, 2]) || Number(index === 0),
      store: "directory",
      syncMs: dice.pick([1, 5, 30]),
      ...(!hasSeeds && { peers: range(0, index < founders ? founders : all.length) }),
      ...slot,
    }),
  );
  return {
    randomSeed,
    latencyMaxMs: dice.pick([1, 2, 10, 40]),
    seeds: Number(hasSeeds),
    contacts: 0,
    queue: { copies: 2 },
    features: { settings: {}, claims: false },
    slots,
    steps: [...outline.steps, ...drawCalls(dice, outline)].toSorted((one, other) => one.atMs - other.atMs),
  };
}

/**
 * Each key gets a job early, and is then read, added again, changed and removed on every side. Some of these jobs
 * outlast the run, and the others become due while a second queue could run them.
 */
function drawCalls(dice: Dice, { slots, steps, fromMs, toMs }: Outline): Step[] {
  const changes = new Changes(dice);
  const isUp = (slot: number, atMs: number): boolean =>
    (slots[slot]!.startMs ?? 0) < atMs &&
    !steps.some((one) => "downMs" in one && one.slot === slot && one.atMs <= atMs && atMs <= one.atMs + one.downMs);
  const at = (atMs: number, ...calls: Call[]): Step[] => {
    const callers = [...slots.keys()].filter((slot) => isUp(slot, atMs));
    const limit = dice.oneIn(3) && { callTimeoutMs: 6_000 };
    const stages = calls.map((call) => [{ ...call, ...limit }]);
    return callers.length === 0 ? [] : [{ atMs, slot: dice.pick(callers), do: "calls", stages }];
  };
  return range(1, 6).flatMap((number) => {
    const key = `key-${number}`;
    const get: Call = { kind: "get", key };
    const add = (): Call => changes.add(key, { delayMs: changes.far() });
    const delayMs = number <= 3 ? changes.far() : dice.between(fromMs, toMs);
    const compete = (): Call => dice.pick([get, add(), add(), { kind: "remove", key }, changes.onKey(key)]);
    return [
      ...at(dice.between(3_000, calmMs - 1_000), changes.add(key, { delayMs })),
      ...dice.repeat(2, 4, () => at(dice.between(fromMs, toMs), compete(), get)).flat(),
      ...at(toMs + dice.between(0, 12_000), get),
    ];
  });
}
