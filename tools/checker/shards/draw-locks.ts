/** The plans of the workload `shards` in which hosts and their election have no `atLeast`, and so take locks. */
import { Dice } from "../common/dice.ts";
import type { ShardOperation, ShardPlan } from "./plan.ts";

/** Seeds from 5,000,000 to 5,999,999 have these plans. */
export function isLockSeed(randomSeed: number): boolean {
  return Math.floor(randomSeed / 1_000_000) === 5;
}

/** Hosts with directories are the store's voters, so they are never replaced by others. */
const operations = {
  hosts: ["restart", "split", "split", "freeze", "stall", "stall-in-split"],
  others: ["start", "stop", "restart", "surge", "crash-in-move", "split", "split", "freeze", "stall", "stall-in-split"],
} as const;

/** Draws a plan. Its splits and freezes may outlast a lock and a declared pause. */
export function drawLockPlan(randomSeed: number): ShardPlan {
  const dice = new Dice(randomSeed);
  const directories = dice.pick(["hosts", "others"] as const);
  const changes = dice.repeat(2, 5, (): ShardOperation => {
    const operation = dice.pick<ShardOperation["do"]>(operations[directories]);
    const isFault = operation === "split" || operation === "freeze";
    const stallMs = dice.between(500, dice.pick([6_000, 12_000, 25_000]));
    return {
      do: operation,
      host: dice.between(0, 59),
      how: dice.pick(["drain", "drain", "withdraw", "close", "crash"]),
      forMs: isFault
        ? dice.pick([4_000, 9_000, 20_000, 45_000])
        : operation.startsWith("stall")
          ? stallMs
          : stallMs % 400,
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
      count: dice.pick([1, 5, 12]),
      hosts: directories === "hosts" ? dice.pick([3, 3, 5]) : dice.between(1, 3),
      directories,
      maxPauseMs: 30_000,
      workMaxMs: dice.pick([0, 10, 200]),
      hasElection: true,
    },
    changes,
  };
}
