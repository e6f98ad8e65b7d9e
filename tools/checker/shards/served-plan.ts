/** The plans of the workload `shards` whose hosts call `serve`, on one data directory or on three. */
import { Dice } from "../common/dice.ts";
import type { Plan } from "../common/plan.ts";

/** A change of the hosts, or a fault. */
export interface ServedOperation {
  /**
   * - `restart`: one host drains, and starts again after `forMs`.
   * - `surge`: a further host starts on the same machine, and the old one drains after `forMs`.
   * - `recount`: all hosts restart in turn with another `count`.
   * - `crash`, `close`: like `restart`, with a kill or without a drain. `crash-loop` kills each of three successors after up to `forMs`.
   * - `drain-all`, `crash-all`: all hosts stop at once, and start again after `forMs`.
   * - `stall`: one host is frozen for `forMs`, within its `maxPauseMs` or beyond it.
   * - `split`: one machine is cut off for `forMs`. In a `suspend`, it is also frozen, and resumes before its links.
   * - `clock`: the clock of one machine jumps by up to an hour, in either direction.
   * - `edit`: for `forMs`, an operator updates the states directly in their store, as a second host of a shard would.
   * - `replace`: a machine is killed for good, and one with an empty disk takes its place.
   */
  readonly do: (typeof graceful | typeof faults | typeof machineFaults)[number];
  /** Selects the host, modulo their number. */
  readonly host: number;
  readonly forMs: number;
  /** The pause before the next operation. */
  readonly thenMs: number;
}

/** A plan with three hosts, each of which also calls. */
export interface ServedPlan extends Plan {
  readonly served: {
    readonly machines: 1 | 3;
    readonly count: number;
    /** How long a handler takes at most. With 0, it is synchronous. */
    readonly workMaxMs: number;
    readonly maxPauseMs: number;
  };
  readonly changes: readonly ServedOperation[];
}

const graceful = ["restart", "surge", "recount"] as const;
const faults = ["crash", "close", "crash-loop", "drain-all", "crash-all", "stall", "stall", "clock", "edit"] as const;
const machineFaults = ["split", "split", "suspend", "replace"] as const;

/** Whether a plan belongs to this part of the workload. */
export function isServedPlan(plan: Plan): plan is ServedPlan {
  return "served" in plan;
}

/** Seeds from 3,000,000 to 3,999,999 have these plans, and so does every second million after them. */
export function isServedSeed(randomSeed: number): boolean {
  return randomSeed >= 3_000_000 && randomSeed % 2_000_000 >= 1_000_000;
}

/** Whether an operation may fail calls. */
export function isFault(operation: ServedOperation): boolean {
  return !(graceful as readonly string[]).includes(operation.do);
}

/** One plan in five has only deployments. At most one machine is lost for good, so a majority of the disks remains. */
export function drawServedPlan(randomSeed: number): ServedPlan {
  const dice = new Dice(randomSeed);
  const machines = dice.pick([1, 3, 3] as const);
  let kinds: ServedOperation["do"][] = [...graceful];
  if (!dice.oneIn(5)) kinds.push(...faults, ...(machines === 3 ? machineFaults : []));
  const changes = dice.repeat(2, 5, (): ServedOperation => {
    const kind = dice.pick(kinds);
    if (kind === "replace") kinds = kinds.filter((other) => other !== kind);
    const isLong = kind === "stall" || kind === "split" || kind === "suspend";
    return {
      do: kind,
      host: dice.between(0, 59),
      forMs: dice.between(0, dice.pick(isLong ? [3_000, 20_000, 45_000] : [50, 500, 3_000])),
      thenMs: dice.pick([0, 50, 1_500, 6_000]),
    };
  });
  return {
    randomSeed,
    latencyMaxMs: dice.pick([1, 3, 20, 60]),
    // Without a seed, a test peer knows one other, and is stranded if that is killed before they have met.
    seeds: machines === 1 ? 0 : 1,
    contacts: 0,
    slots: [],
    steps: [],
    served: {
      machines,
      count: dice.pick([1, 5, 12]),
      workMaxMs: dice.pick([0, 10, 300]),
      maxPauseMs: dice.pick([0, 30_000]),
    },
    changes,
  };
}
