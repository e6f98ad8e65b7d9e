/** Draws the plans of the workload `machines`. */
import { Dice } from "../common/dice.js";
import type { Fault, MachinePlan, Operation, Role } from "./plan.js";

/** A seed that ends in 0 is a control: three well-configured machines that only restart and meet single faults. */
export function drawMachinePlan(randomSeed: number): MachinePlan {
  const dice = new Dice(randomSeed * 811 + 5);
  const isControl = randomSeed % 10 === 0;
  const machines = isControl ? 3 : dice.pick([1, 1, 1, 2, 3, 3, 3, 3, 3, 4, 4, 4, 5, 5, 7]);
  let count: number = machines;
  const operations = dice.repeat(1, machines < 4 ? 3 : 2, () => {
    const operation = isControl ? drawRoutine(dice) : drawOperation(dice, count);
    if (operation.do === "clone") count++;
    if (operation.do === "lose-majority") count = Math.max(3, count - 2) + (operation.returns ? 2 : 0);
    if ("to" in operation) count = operation.to;
    return operation;
  });
  const [latencyMaxMs, syncMaxMs] = [dice.pick([1, 2, 10]), dice.pick([1, 5, 30])];
  return { randomSeed, latencyMaxMs, seeds: 0, contacts: 0, slots: [], steps: [], machines, syncMaxMs, operations };
}

function drawCommon(dice: Dice): Pick<Operation, "gapMs" | "role"> {
  return { gapMs: dice.pick([0, 50, 1_000, 8_000]), role: dice.pick(["leader", "follower"]) };
}

function drawRoutine(dice: Dice): Operation {
  const common = drawCommon(dice);
  if (dice.oneIn(4)) return { do: "restart", ...common };
  const how = dice.pick(["partition", "cut", "freeze", "full-disk", "power-loss", "drain"]);
  return { do: "faults", ...common, faults: [{ do: how, roles: [common.role], forMs: drawDurationMs(dice) }] };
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

/** Shorter than a lease, longer than it, or long enough for the two sides to declare each other dead. */
function drawDurationMs(dice: Dice): number {
  return dice.pick([500, 8_000, 20_000, 45_000]);
}

/** Faults that strike while a change of the voters, or the first entry of a term, has reached only some copies. */
function drawAimedFaults(dice: Dice): Fault[] {
  return dice.repeat(1, 3, () => ({
    do: dice.pick(["partition", "partition", "partition", "cut", "power-loss", "power-loss", "freeze", "full-disk"]),
    roles: dice.pick<Role[]>([
      ["leader"],
      ["leader", "newest"],
      ["leader", "spare"],
      ["leader", "follower"],
      ["follower", "previous"],
      ["newest"],
    ]),
    afterChanges: dice.pick([1, 1, 2, 3]),
    afterMs: dice.pick([0, 0, 0, 2, 10, 40]),
    forMs: drawDurationMs(dice),
  }));
}

/** With a spare machine, a partition itself makes the leader change the voters. */
function drawSplits(dice: Dice): Fault[] {
  const split = (afterChanges: number, ...roles: Role[]): Fault => ({
    do: "partition",
    roles,
    afterChanges,
    afterMs: dice.pick([0, 0, 0, 2, 10]),
    forMs: 45_000,
  });
  return dice.pick([
    // The leader and a spare must not make themselves a majority, whether in one change or in two.
    [split(0, "leader", "spare")],
    // The same, when the leader has just begun to replace an absent voter, which then meets the third one.
    [split(0, "follower"), split(1, "follower", "previous")],
    // A replaced voter still has the old list, by which it has a majority with any other of the old voters.
    [split(0, "follower"), split(2, "follower", "previous")],
    // Two leaders in turn remove different voters of four. The first one then meets a voter that has neither change.
    [split(0, "follower"), split(2, "leader"), split(dice.between(2, 3), "previous", "newest")],
    [split(0, dice.pick(["leader", "follower"])), ...drawAimedFaults(dice)],
  ]);
}
