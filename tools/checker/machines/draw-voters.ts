/** Draws the operations that put the choice of the voters to the test. */
import type { Dice } from "../common/dice.ts";
import { drawAimedFaults, drawCommon, drawRoutine, drawSplits } from "./draw-faults.ts";
import type { MachinePlan, Operation } from "./plan.ts";

type Drawn = Pick<MachinePlan, "machines" | "neighbors" | "operations">;

/** Draws one theme. A quarter of the deployments of three or more machines share their network with another service. */
export function drawVoterChanges(dice: Dice): Drawn {
  const weighted: [number, (dice: Dice) => Drawn][] = [
    [6, drawEvictions],
    [2, drawLostReplacement],
    [4, drawReplacement],
    [2, drawHalfFill],
    [1, drawSecondStart],
    [1, drawStall],
    [2, drawDedicated],
  ];
  const drawn = dice.pick(weighted.flatMap(([weight, draw]) => Array<typeof draw>(weight).fill(draw)))(dice);
  return drawn.machines >= 3 && dice.oneIn(4) ? { ...drawn, neighbors: dice.between(1, 2) } : drawn;
}

function drawStruck(dice: Dice): Pick<Operation, "gapMs" | "role" | "faults"> {
  return { ...drawCommon(dice), ...(dice.oneIn(2) && { faults: drawAimedFaults(dice) }) };
}

function drawHow(dice: Dice): "power-loss" | "drain" {
  return dice.pick(["power-loss", "drain"]);
}

function drawComeback(dice: Dice): Operation {
  const successors = dice.pick(["running", "late", "gone"]);
  return { do: "comeback", ...drawStruck(dice), successors, isDaysLater: dice.oneIn(successors === "gone" ? 4 : 2) };
}

/** Evictions leave a list of two voters, which then meets a further operation. */
function drawEvictions(dice: Dice): Drawn {
  const evict = (): Operation => ({
    do: "evict",
    ...drawStruck(dice),
    third: drawHow(dice),
    rounds: dice.between(1, 3),
    keepsDisk: dice.oneIn(4),
    aim: dice.pick(["drain", "start"]),
    offers: dice.oneIn(4),
  });
  const next = dice.pick<Operation[]>([
    [],
    [evict()],
    [drawRoutine(dice)],
    [drawComeback(dice)],
    [drawComeback(dice)],
    [drawComeback(dice)],
    [{ do: "grow", ...drawStruck(dice), to: dice.between(3, 4), first: "before" }],
    [{ do: "reboot", ...drawCommon(dice), how: drawHow(dice), lags: false, losesDisk: false }],
    [{ do: dice.pick(["move", "clone", "script"]), ...drawCommon(dice) }],
    [drawHalfFill(dice).operations[0]!],
  ]);
  return { machines: 3, operations: [evict(), ...next] };
}

function drawLostReplacement(dice: Dice): Drawn {
  const [afterChanges, afterMs] = [dice.pick([0, 1, 1, 2]), dice.pick([0, 0, 2, 10, 40])];
  const operation = { do: "lose-replacement", ...drawStruck(dice), how: drawHow(dice), afterChanges, afterMs } as const;
  return { machines: 3, operations: [operation] };
}

/** All machines are replaced, and the old ones return. */
function drawReplacement(dice: Dice): Drawn {
  const common = { ...drawCommon(dice), offers: dice.oneIn(3) };
  const replacement: Operation = dice.oneIn(2)
    ? { do: "blue-green", ...common }
    : { do: "rolling", ...common, stopsFirst: dice.oneIn(3) };
  return { machines: 3, operations: [replacement, drawComeback(dice)] };
}

function drawHalfFill(dice: Dice): Drawn {
  const [added, percent] = [dice.between(1, 2), dice.between(10, 80)];
  return { machines: dice.between(2, 3), operations: [{ do: "half-fill", ...drawCommon(dice), added, percent }] };
}

function drawSecondStart(dice: Dice): Drawn {
  return { machines: 3, operations: [{ do: "refound", ...drawCommon(dice), returns: dice.oneIn(2) }] };
}

function drawStall(dice: Dice): Drawn {
  return { machines: dice.between(4, 5), operations: [{ do: "stall", ...drawCommon(dice) }] };
}

function drawDedicated(dice: Dice): Drawn {
  const common = drawCommon(dice);
  const next = dice.pick<Operation>([
    drawRoutine(dice),
    { do: "faults", ...common, faults: drawSplits(dice) },
    { do: "blue-green", ...common, offers: dice.oneIn(2) },
    { do: "reboot", ...common, how: drawHow(dice), lags: dice.oneIn(2), losesDisk: dice.oneIn(2) },
  ]);
  return { machines: 3, operations: [{ do: "dedicate", ...drawStruck(dice) }, next] };
}
