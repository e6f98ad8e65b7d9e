/** The plans of the workload `shards` in which one host stalls, is slow, or can't open its shards. */
import { Dice } from "../common/dice.ts";
import type { ShardOperation, ShardPlan } from "./plan.ts";

/** Other seeds from 1,000,000 on than those of `serve` and of locks have these plans. From 2,000,000 to 2,999,999, machines are suspended. */
export function isUnhealthySeed(randomSeed: number): boolean {
  return randomSeed >= 1_000_000;
}

const operations = {
  // No state may be lost in these two kinds, because every pause is declared, and every stop is graceful.
  pauses: ["start", "restart", "surge", "stall", "stall-in-drain", "stall-in-drain", "slow", "break"],
  "majority-pauses": ["restart", "stall", "stall", "stall-in-drain", "slow", "break"],
  freezes: ["start", "restart", "freeze", "freeze", "freeze", "slow"],
  "majority-splits": ["restart", "split", "stall", "stall-in-split", "stall-in-split"],
  suspensions: ["surge", "suspend", "suspend"],
} as const;

/** Draws a plan. No host's `open` hangs, and only one host is unhealthy at a time. */
export function drawUnhealthyPlan(randomSeed: number): ShardPlan {
  const dice = new Dice(randomSeed);
  const isSuspended = Math.floor(randomSeed / 1_000_000) === 2;
  const kind = isSuspended
    ? "suspensions"
    : dice.pick(["pauses", "pauses", "majority-pauses", "freezes", "majority-splits"]);
  // Another host that survives the suspension would name the new one, so only a lone host must find it by itself.
  const hosts = isSuspended ? 1 : kind.startsWith("majority") ? dice.pick([3, 5]) : dice.between(2, 4);
  const durationOf = (operation: ShardOperation["do"]): number => {
    if (operation === "start" || operation === "restart" || operation === "surge") return dice.between(0, 400);
    if (operation === "break") return dice.pick([200, 12_000, 40_000]);
    if (operation === "suspend") return dice.between(12_000, 45_000);
    return dice.between(500, dice.pick([6_000, 12_000, 25_000]));
  };
  const changes = dice.repeat(2, 5, (): ShardOperation => {
    const operation = dice.pick<ShardOperation["do"]>(operations[kind]);
    return {
      do: operation,
      host: dice.between(0, 59),
      how: dice.pick(kind === "majority-splits" ? ["drain", "crash"] : ["drain", "drain", "withdraw"]),
      forMs: durationOf(operation),
      thenMs: dice.pick([0, 50, 1_500, 8_000]),
    };
  });
  return {
    randomSeed,
    latencyMaxMs: dice.pick([1, 3, 20, 60]),
    seeds: 1,
    contacts: 0,
    slots: [],
    steps: [],
    shards: {
      count: dice.pick([1, 5, 12, 32]),
      hosts,
      ...(kind.startsWith("majority") && { atLeast: (hosts + 1) / 2 }),
      ...(kind !== "freezes" && !isSuspended && { maxPauseMs: 30_000 }),
      workMaxMs: dice.pick([0, 10, 200]),
      hasElection: true,
    },
    changes,
  };
}
