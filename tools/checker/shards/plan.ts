/** The plans of the workload `shards`: counters in shards, while an operator deploys their hosts and faults hit them. */
import { Dice } from "../common/dice.ts";
import type { Plan } from "../common/plan.ts";

type Deployment = "start" | "stop" | "restart" | "surge" | "stop-two";
type Stall = "stall" | "stall-in-drain" | "stall-in-split";

/** A change of the hosts, or a fault. */
export interface ShardOperation {
  /**
   * - `start`, `stop`, `restart`: one host. A restart keeps the stable name.
   * - `surge`: a new host starts, and an old one stops `forMs` later, whether or not the new one is ready.
   * - `stop-two`: two hosts stop at once.
   * - `crash-in-move`: a host starts, and `forMs` after the next closing or opening, that one or another crashes.
   * - `split`, `freeze`: one host is cut off or frozen for `forMs`.
   * - `stall`: one host is frozen for `forMs`, which is within its `maxPauseMs`.
   * - `stall-in-drain`: another host is drained meanwhile, with a timeout that may end first, and then restarted.
   * - `stall-in-split`: the stalled host is also cut off, as if its machine were paused.
   * - `suspend`: a host is frozen and cut off for `forMs`, and a new one starts. The old one then calls all keys itself,
   *   up to a second before its links return, and stops.
   * - `slow`: for `forMs`, one host runs only for moments between short stalls.
   * - `break`: a host restarts with an `open` that fails for `forMs`.
   */
  readonly do: Deployment | "crash-in-move" | "split" | "freeze" | Stall | "suspend" | "slow" | "break";
  /** Selects the host, modulo their number. */
  readonly host: number;
  /** How a host is stopped. */
  readonly how: "drain" | "withdraw" | "close" | "crash";
  readonly forMs: number;
  /** The pause before the next operation. */
  readonly thenMs: number;
}

/** A plan with shards. It has operations instead of timed steps, because an operator waits for each drain. */
export interface ShardPlan extends Plan {
  readonly shards: {
    readonly count: number;
    readonly hosts: number;
    /** If set, it is a majority, and the number of hosts never grows. */
    readonly atLeast?: number;
    /**
     * Who has the data directories whose locks take the place of `atLeast`: each host, or three peers that never fail.
     * With neither, the hosts pass `atLeast: 1`.
     */
    readonly directories?: "hosts" | "others";
    /** How long opening, a call and closing each take at most. With 0, they are synchronous. */
    readonly workMaxMs: number;
    /** Whether a peer that hosts nothing is frozen during each surge. That delays the new host, and excuses no loss. */
    readonly hasBystander?: boolean;
    /** The pause that each host declares. */
    readonly maxPauseMs?: number;
    /** Whether the hosts also have zones, elect a task with the same `atLeast`, and look up owners. */
    readonly hasElection?: boolean;
  };
  readonly changes: readonly ShardOperation[];
}

/** Whether a plan belongs to this workload. */
export function isShardPlan(plan: Plan): plan is ShardPlan {
  return "shards" in plan;
}

/** Two in five plans are graceful, one has crashes, and the others also have splits, with or without `atLeast`. */
export function drawShardPlan(randomSeed: number): ShardPlan {
  const dice = new Dice(randomSeed);
  const kind = dice.pick(["graceful", "graceful", "crashes", "splits", "majority"]);
  const deploys = ["start", "stop", "restart", "surge", "stop-two"] as const;
  const operations = {
    graceful: deploys,
    crashes: [...deploys, "crash-in-move", "crash-in-move"],
    splits: [...deploys, "split", "split", "freeze"],
    majority: ["restart", "split", "freeze"],
  } as const;
  const hosts = kind === "majority" ? dice.pick([3, 5]) : dice.between(1, 4);
  const changes = dice.repeat(3, 7, (): ShardOperation => {
    const operation = dice.pick<ShardOperation["do"]>(operations[kind]);
    const isFault = operation === "split" || operation === "freeze";
    return {
      do: operation,
      host: dice.between(0, 59),
      how: kind === "graceful" ? dice.pick(["drain", "drain", "withdraw"]) : dice.pick(["drain", "close", "crash"]),
      forMs: isFault ? dice.pick([500, 4_000, 9_000, 15_000]) : dice.between(0, dice.pick([5, 50, 400])),
      thenMs: dice.pick([0, 0, 50, 300, 1_500]),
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
      ...(kind === "majority" && { atLeast: (hosts + 1) / 2 }),
      workMaxMs: dice.pick([0, 10, 200]),
      hasBystander: kind === "graceful" && dice.pick([false, true]),
    },
    changes,
  };
}
