/** Generates the faults of a plan with a queue. Most stay within what `copies` tolerates, so they excuse no loss. */
import type { Dice } from "../common/dice.ts";
import { outagePatterns } from "../common/draw-faults.ts";
import type { Slot, Step } from "../common/plan.ts";
import { repairMs } from "./conditions.ts";

/** The slots that a fault may strike, by their numbers. */
interface Targets {
  readonly all: readonly number[];
  readonly onDisk: readonly number[];
  /** The replicas that may lose their copy. Usually they are fewer than `copies`. */
  readonly expendable: readonly number[];
  /** The slots whose kill loses no further copy: the expendable ones, and those that store nothing or have a directory. */
  readonly killable: readonly number[];
}

/** Returns steps with times from the start of the pattern. */
type Pattern = (dice: Dice, targets: Targets) => Step[];

const crashLoop: Pattern = (dice, { killable }) => {
  const victims = dice.oneIn(3) || killable.length === 0 ? killable : [dice.pick(killable)];
  const [upMs, downMs] = [dice.pick([150, 500, 2_000]), dice.pick([0, 100, 1_000, 3_000])];
  const how = dice.pick(["crash", "crash", "crash", "close"]);
  const round = (index: number): Step[] =>
    victims.map((slot) => ({ atMs: index * (upMs + downMs) + dice.between(0, 100), slot, do: how, downMs }));
  return dice.repeat(1, 7, round).flat();
};

/** Kills all processes in turn, so the jobs survive only if lost copies are replaced. */
const attrition: Pattern = (dice, { all }) => {
  const downMs = dice.pick([300, repairMs + 5_000]);
  return all.map((slot) => ({
    atMs: slot * (repairMs + 2_000),
    slot,
    do: "crash",
    downMs: all.length > 3 ? downMs : 300,
  }));
};

const rollout: Pattern = (dice, { all }) => {
  const [everyMs, downMs] = dice.pick([
    [100, 0],
    [300, 0],
    [2_000, 0],
    [2_000, 300],
    [4_000, 1_500],
  ]);
  const order = dice.repeat(1, 2, () => (dice.oneIn(2) ? all : all.toReversed())).flat();
  return order.map((slot, index) => ({ atMs: index * everyMs, slot, do: "drain", downMs }));
};

const scaleDown: Pattern = (dice, { all }) => {
  const [survivor, spreadMs] = [dice.oneIn(4) ? undefined : dice.pick(all), dice.pick([0, 50, 2_000])];
  const victims = all.filter((slot) => slot !== survivor);
  return victims.map((slot) => ({
    atMs: dice.between(0, spreadMs),
    slot,
    do: "drain",
    downMs: dice.between(3_000, 10_000),
  }));
};

const outage: Pattern = (dice, { all, killable }) =>
  dice
    .pick(outagePatterns)(dice, all)
    .filter((step) => step.do !== "crash" || killable.includes(step.slot));

/** A machine is cut off, and then dies and loses its disk. Changes that only it knew are gone. */
const isolatedCrash: Pattern = (dice, { all, expendable }) =>
  expendable.flatMap((slot): Step[] => {
    const atMs = dice.pick([300, 2_000, 8_000]);
    return [
      { atMs: 0, slot, do: "partition", others: all.filter((other) => other !== slot), forMs: atMs + 1_000 },
      { atMs, slot, do: "crash", downMs: 1_000, disk: "wiped" },
    ];
  });

const powerLoss: Pattern = (dice, { killable }) => {
  const round = (index: number): Step[] =>
    killable.map((slot) => ({
      atMs: index * 5_000,
      slot,
      do: "crash",
      downMs: dice.between(100, 3_000),
      // Some file systems store a file's new length before its data.
      disk: dice.oneIn(4) ? "zero-filled" : "power-loss",
    }));
  return dice.repeat(1, 3, round).flat();
};

/** Some replicas restart with a stale disk or damaged files. They often start before the others, and so one of them leads. */
const badFiles: Pattern = (dice, { onDisk, expendable }) => {
  const [atMs, isTotal] = [dice.between(1_000, 8_000), dice.oneIn(2)];
  return onDisk.flatMap((slot): Step[] => {
    if (!expendable.includes(slot))
      return isTotal ? [{ atMs, slot, do: "crash", downMs: dice.between(100, 5_000) }] : [];
    return [
      { atMs: 0, slot, do: "backup" },
      {
        atMs,
        slot,
        do: "crash",
        downMs: 500,
        disk: dice.pick(["stale", "stale", "bit-flip", "bit-flip", "truncated"]),
      },
    ];
  });
};

const longAbsence: Pattern = (dice, { onDisk }) => [
  { atMs: 0, slot: dice.pick(onDisk), do: dice.pick(["crash", "drain"]), downMs: dice.between(10_000, 30_000) },
];

const fullDisk: Pattern = (dice, { onDisk }) =>
  (dice.oneIn(3) ? onDisk : [dice.pick(onDisk)]).map((slot) => ({
    atMs: 0,
    slot,
    do: "full-disk",
    forMs: dice.between(500, 12_000),
  }));

const patterns: readonly Pattern[] = [
  crashLoop,
  crashLoop,
  rollout,
  rollout,
  scaleDown,
  outage,
  outage,
  outage,
  isolatedCrash,
];
const diskPatterns: readonly Pattern[] = [powerLoss, powerLoss, badFiles, badFiles, longAbsence, fullDisk];

/** Draws up to three patterns of faults, which may overlap. */
export function drawQueueFaults(dice: Dice, slots: readonly Slot[], copies: number): Step[] {
  const all = [...slots.keys()];
  const expendable = all.filter((slot) => slots[slot]!.store !== undefined);
  // The queue must also work again after it has lost every copy.
  if (!dice.oneIn(20)) while (expendable.length >= copies) expendable.splice(dice.between(0, expendable.length - 1), 1);
  const onDisk = all.filter((slot) => slots[slot]!.store === "directory");
  const killable = all.filter((slot) => slots[slot]!.store !== "memory" || expendable.includes(slot));
  const possible = onDisk.length > 0 ? [...patterns, ...diskPatterns] : patterns;
  const drawn = Array.from({ length: dice.pick([0, 1, 1, 1, 2, 2, 2, 3]) }, () => dice.pick(possible));
  let startMs = 3_000;
  return (dice.oneIn(8) ? [rollout] : copies > 1 && dice.oneIn(20) ? [attrition] : drawn).flatMap((pattern) => {
    startMs += dice.between(0, 8_000);
    return pattern(dice, { all, onDisk, expendable, killable }).map((step) => ({
      ...step,
      atMs: startMs + step.atMs,
    }));
  });
}
