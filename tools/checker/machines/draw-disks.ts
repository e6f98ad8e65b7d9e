/** Draws the plans in which disks go back in time, rot or fill up. */
import type { Dice } from "../common/dice.ts";
import { drawCommon, drawRoutine } from "./draw-faults.ts";
import type { MachinePlan, Operation } from "./plan.ts";

/** One such operation, between two ordinary ones or alone. */
export function drawDiskAccidents(dice: Dice): Pick<MachinePlan, "machines" | "operations"> {
  const common = drawCommon(dice);
  const faults = drawRoutine(dice).faults;
  const ageMs = dice.pick([0, 2_000, 15_000]);
  const [machines, operation] = dice.pick<[number, Operation]>([
    [dice.pick([3, 3, 4]), { do: "restore", ...common, ageMs, isCopy: false, faults }],
    [dice.pick([3, 3, 4]), { do: "restore", ...common, ageMs, isCopy: true }],
    [dice.pick([1, 2, 3, 3]), { do: "restore-all", ...common, ageMs }],
    [1, { do: "rot", ...common, how: dice.pick(["power-loss", "drain"]) }],
    [dice.pick([3, 3, 4]), { do: "disk", ...common, how: "damage" }],
    [dice.pick([1, 3, 3]), { do: "fill", ...common, isEveryDisk: dice.oneIn(2), faults }],
  ]);
  const around = (): Operation[] => (dice.oneIn(3) ? [drawRoutine(dice)] : []);
  return { machines, operations: [...around(), operation, ...around()] };
}
