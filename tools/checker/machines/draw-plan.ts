/**
 * Draws the plans of the workload `machines`. One to seven machines compete for keys and schedules, while an operator
 * performs up to three of the operations in `plan.ts`. In a trace, the lines with the event `note` show each operation,
 * start, fault, excuse and list of voters. The plans have no `copies: 3` or BullMQ.
 */

import { Dice } from "../common/dice.ts";
import { drawChurn, drawDeletions, isChurnSeed, isDeletionSeed } from "./deletions.ts";
import { drawDiskAccidents } from "./draw-disks.ts";
import { drawAimedFaults, drawCommon, drawRoutine, drawSplits } from "./draw-faults.ts";
import { drawVoterChanges } from "./draw-voters.ts";
import type { MachinePlan, Operation } from "./plan.ts";
import { drawServices, isServiceSeed } from "./services.ts";

/**
 * A seed that ends in 0 is a control: three well-configured machines that only restart and meet single faults. One that
 * ends in 2, 5, 7 or 8 is about who votes, and one that ends in 9 about disks. One in twenty has two named services.
 */
export function drawMachinePlan(randomSeed: number): MachinePlan {
  const dice = new Dice(randomSeed * 811 + 5);
  const drawn = drawDeployment(dice, randomSeed);
  const [latencyMaxMs, syncMaxMs] = [dice.pick([1, 2, 10]), dice.pick([1, 5, 30])];
  return { randomSeed, latencyMaxMs, seeds: 0, contacts: 0, slots: [], steps: [], syncMaxMs, ...drawn };
}

/**
 * Later kinds of plans have ranges of seeds of their own, so that the other seeds keep their plans. The seeds 800,000
 * to 809,999 delete a second queue while machines are away, 810,000 to 819,999 run a named service beside another, and
 * 840,000 to 849,999 delete short-lived queues while all machines run.
 */
function drawDeployment(dice: Dice, randomSeed: number): Pick<MachinePlan, "machines" | "operations"> {
  if (isDeletionSeed(randomSeed)) return drawDeletions(randomSeed);
  if (isChurnSeed(randomSeed)) return drawChurn(dice);
  if (isServiceSeed(randomSeed)) return drawServices(dice);
  if (randomSeed % 20 === 13) return drawServices(dice);
  if (randomSeed % 10 === 9) return drawDiskAccidents(dice);
  return [2, 5, 7, 8].includes(randomSeed % 10) ? drawVoterChanges(dice) : drawChanges(dice, randomSeed % 10 === 0);
}

function drawChanges(dice: Dice, isControl: boolean): Pick<MachinePlan, "machines" | "operations"> {
  const machines = isControl ? 3 : dice.pick([1, 1, 1, 2, 3, 3, 3, 3, 3, 4, 4, 4, 5, 5, 7]);
  let count: number = machines;
  const operations = dice.repeat(1, machines < 4 ? 3 : 2, () => {
    const operation = isControl ? drawRoutine(dice) : drawOperation(dice, count);
    if (operation.do === "clone") count++;
    if (operation.do === "lose-majority") count = Math.max(3, count - 2) + (operation.returns ? 2 : 0);
    if ("to" in operation) count = operation.to;
    return operation;
  });
  return { machines, operations };
}

function drawOperation(dice: Dice, count: number): Operation {
  const common = drawCommon(dice);
  const struck = { ...common, ...(dice.oneIn(2) && { faults: drawAimedFaults(dice) }) };
  const first = dice.pick(["before", "after", "weekend", "unchanged"]);
  const to = Math.min(7, count + dice.pick([1, 2, 2, 2, 4]));
  const how = dice.pick(["power-loss", "power-loss", "drain"]);
  const weighted: [number, Operation][] = [
    [1, drawRoutine(dice)],
    [1, { do: "move", ...common }],
    [3, { do: "reboot", ...common, how, lags: dice.oneIn(2), losesDisk: dice.oneIn(2) }],
  ];
  if (count < 7)
    weighted.push([count < 3 ? 15 : 3, { do: "grow", ...struck, to, first }], [1, { do: "clone", ...common }]);
  if (count > 1)
    weighted.push(
      [3, { do: "shrink", ...struck, to: count > 3 && dice.oneIn(2) ? 3 : dice.between(1, count - 1) }],
      [2, { do: "script", ...common }],
    );
  if (count === 3) weighted.push([3, { do: "blue-green", ...struck }]);
  if (count === 3 || count === 4) weighted.push([3, { do: "rolling", ...struck, stopsFirst: dice.oneIn(3) }]);
  if (count >= 3)
    weighted.push(
      [2, { do: "disk", ...struck, how: dice.pick(["lose", "damage"]) }],
      [2, { do: "no-peers", ...common, keepsPort: dice.oneIn(3) }],
      [2, { do: "clock", ...common, byMs: dice.pick([2, 2, -2]) * 3_600_000, rebootsAll: !dice.oneIn(3) }],
      [2, { do: "lose-majority", ...common, returns: dice.oneIn(3) }],
      [1, { do: "needless-recovery", ...common }],
    );
  if (count > 3) weighted.push([12, { do: "faults", ...common, faults: drawSplits(dice) }]);
  return dice.pick(weighted.flatMap(([weight, operation]) => Array<Operation>(weight).fill(operation)));
}
