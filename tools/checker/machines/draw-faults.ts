/** Draws the faults of the workload `machines`. */
import type { Dice } from "../common/dice.ts";
import type { Fault, Operation, Role } from "./plan.ts";

/** The fields that every operation has. */
export function drawCommon(dice: Dice): Pick<Operation, "gapMs" | "role"> {
  return { gapMs: dice.pick([0, 50, 1_000, 8_000]), role: dice.pick(["leader", "follower"]) };
}

/** A rolling restart, or a single fault. */
export function drawRoutine(dice: Dice): Operation {
  const common = drawCommon(dice);
  if (dice.oneIn(4)) return { do: "restart", ...common };
  const how = dice.pick(["partition", "cut", "freeze", "full-disk", "power-loss", "drain"]);
  return { do: "faults", ...common, faults: [{ do: how, roles: [common.role], forMs: drawDurationMs(dice) }] };
}

/** Shorter than a lease, longer than it, or long enough for the two sides to declare each other dead. */
function drawDurationMs(dice: Dice): number {
  return dice.pick([500, 8_000, 20_000, 45_000]);
}

/** Faults that strike while a change of the voters, or the first entry of a term, has reached only some copies. */
export function drawAimedFaults(dice: Dice): Fault[] {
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
export function drawSplits(dice: Dice): Fault[] {
  const split = (afterChanges: number, ...roles: Role[]): Fault => ({
    do: "partition",
    roles,
    afterChanges,
    afterMs: dice.pick([0, 0, 0, 2, 10]),
    forMs: 45_000,
  });
  const heal: Fault = { do: "partition", roles: [], afterChanges: 2, afterMs: 1_000, forMs: 45_000 };
  return dice.pick([
    // The leader and a spare must not make themselves a majority, whether in one change or in two.
    [split(0, "leader", "spare")],
    // The same, when the leader has just begun to replace an absent voter, which then meets the third one.
    [split(0, "follower"), split(1, "follower", "previous")],
    // A replaced voter still has the old list, by which it has a majority with any other of the old voters.
    [split(0, "follower"), split(2, "follower", "previous")],
    // A replaced voter returns and takes its vote back, which makes four. Two leaders in turn remove different ones, and
    // the first then meets a voter that has neither change.
    [split(0, "follower"), heal, split(2, "leader"), split(dice.between(2, 3), "previous", "follower")],
    [split(0, dice.pick(["leader", "follower"])), ...drawAimedFaults(dice)],
  ]);
}
