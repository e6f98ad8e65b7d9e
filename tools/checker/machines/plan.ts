/**
 * The plans of the workload `machines`. They have operations instead of timed steps, because an operator waits for one
 * change before making the next, and because a fault must find whichever machine leads at that moment.
 */
import type { Plan } from "../common/plan.ts";

/**
 * Names a running machine by its part in the queue. A `spare` does not vote, the `newest` has just got its vote, and
 * `previous` is the first machine that the fault before has struck.
 */
export type Role = "leader" | "follower" | "spare" | "newest" | "previous";

/** A fault that lasts until the next one of its operation strikes, or else for `forMs`. */
export interface Fault {
  /** `partition` puts the machines on one side, and `cut` only drops what the others send to them. */
  readonly do: "partition" | "cut" | "freeze" | "full-disk" | "power-loss" | "drain";
  /** One machine for each entry. Without any, the fault only ends the one before. */
  readonly roles: readonly Role[];
  /** Waits until the leader or its voters have changed this many times, and then for `afterMs`. */
  readonly afterChanges?: number;
  readonly afterMs?: number;
  readonly forMs: number;
}

/** The operations on two services, which `services.ts` draws and plays. */
type ServiceOperation =
  /** Partitions that divide both services. In each, the first machine may restart. */
  | {
      readonly do: "split-services";
      readonly forMs: readonly number[];
      readonly restarts?: "power-loss" | "drain" | undefined;
    }
  /** Both services stop and start again. The other one may have lost its disks. */
  | {
      readonly do: "stop-services";
      readonly how: "power-loss" | "drain";
      readonly isFirst: boolean;
      readonly losesDisks: boolean;
    }
  /** Each machine is replaced by an empty one. */
  | { readonly do: "replace-service"; readonly stopsFirst: boolean };

/** Deletes a second queue while machines are away. See `deletions.ts`. */
interface DeletionOperation {
  readonly do: "delete";
  /** What keeps each absent machine away. */
  readonly absences: readonly ("power-loss" | "drain" | "freeze" | "partition")[];
  /** How long after the first deletion the last absence begins. Without it, all begin before. */
  readonly strikesAfterMs?: number | undefined;
  /** For each deletion, the time until the name is used again. Null if it is not. */
  readonly reusesAfterMs: readonly (number | null)[];
  /** What happens to the other machines before the return. After `stop`, they start again behind the absent ones. */
  readonly others: "stay" | "replace" | "stop";
}

/** Creates and deletes a second queue several times, while all machines run. See `deletions.ts`. */
interface ChurnOperation {
  readonly do: "churn";
  /** For each round, how long the queue lives after its first job. */
  readonly livesMs: readonly number[];
}

/** The operations that only a store needs. See `keys/operations.ts`. */
type StoreOperation =
  | { readonly do: "failover"; readonly how: Fault["do"] }
  /** `how` keeps a follower away. With `floods`, it misses so many deletions that it needs all keys. */
  | { readonly do: "interrupt"; readonly how: Fault["do"]; readonly floods: boolean }
  | { readonly do: "diverge"; readonly by: "recovery" | "first-start" };

/** The operations of `disks.ts`. */
type DiskOperation =
  /** With `isCopy`, the old state starts on a new machine, while the original is down. */
  | { readonly do: "restore"; readonly ageMs: number; readonly isCopy: boolean }
  | { readonly do: "restore-all"; readonly ageMs: number }
  | { readonly do: "rot"; readonly how: "power-loss" | "drain" }
  | { readonly do: "fill"; readonly isEveryDisk: boolean };

/** What an operator does or suffers. It is skipped if the number of machines does not allow it, so any subset is valid. */
export type Operation = {
  /** The time between two of its steps. */
  readonly gapMs: number;
  /** The machine that it is about, or with which it begins. */
  readonly role: Role;
  /** Faults that strike while machines are added or removed. */
  readonly faults?: readonly Fault[] | undefined;
  /** Whether the machines that it removes offer their votes and exit, instead of draining. */
  readonly offers?: boolean | undefined;
} & (
  | { readonly do: "faults" | "restart" | "blue-green" | "move" | "clone" | "script" | "needless-recovery" }
  | ServiceOperation
  | StoreOperation
  | DiskOperation
  | { readonly do: "stall" | "dedicate" }
  /** `first` says how a lone machine joins: before the new ones, after them, two days later, or without `peers`. */
  | { readonly do: "grow"; readonly to: number; readonly first: "before" | "after" | "weekend" | "unchanged" }
  | { readonly do: "shrink"; readonly to: number }
  | { readonly do: "rolling"; readonly stopsFirst: boolean }
  | { readonly do: "disk"; readonly how: "lose" | "damage" }
  /** All machines stop. With `lags`, one follower has missed the last calls. */
  | { readonly do: "reboot"; readonly how: "power-loss" | "drain"; readonly lags: boolean; readonly losesDisk: boolean }
  | { readonly do: "no-peers"; readonly keepsPort: boolean }
  | { readonly do: "clock"; readonly byMs: number; readonly rebootsAll: boolean }
  /** A running machine's clock steps, and is corrected after the faults. */
  | { readonly do: "clock-jump"; readonly byMs: number }
  /** A machine loses power again and again, this long after each start. */
  | { readonly do: "crash-loop"; readonly livesMs: readonly number[] }
  /** With `returns`, the machines come back after the recovery. */
  | { readonly do: "lose-majority"; readonly returns: boolean }
  /** Evicts one of two machines `rounds` times, long after the third has left. The faults aim at the first round. */
  | {
      readonly do: "evict";
      readonly third: "power-loss" | "drain";
      readonly rounds: number;
      readonly keepsDisk: boolean;
      readonly aim: "drain" | "start";
    }
  /** The replacement of a voter dies for good, when the voters have changed `afterChanges` times and `afterMs` later. */
  | {
      readonly do: "lose-replacement";
      readonly how: "power-loss" | "drain";
      readonly afterChanges: number;
      readonly afterMs: number;
    }
  /** The machines that were removed return. Their successors still run, start after them, or have lost their disks. */
  | { readonly do: "comeback"; readonly successors: "running" | "late" | "gone"; readonly isDaysLater: boolean }
  /** The power fails when `added` new machines have this share of the jobs. */
  | { readonly do: "half-fill"; readonly added: number; readonly percent: number }
  /** Empty machines found the queue again, and then a voter returns. With `returns`, the other voters follow. */
  | { readonly do: "refound"; readonly returns: boolean }
  | DeletionOperation
  | ChurnOperation
);

/** The operations of one kind. */
export type OperationOf<Kind extends Operation["do"]> = Operation & { readonly do: Kind };

/** A plan with one data directory on each machine. Its `slots` and `steps` are empty. */
export interface MachinePlan extends Plan {
  /** The number of machines at the start. */
  readonly machines: number;
  /** The number of older machines that run another service. With any, both services have names. */
  readonly neighbors?: number;
  /** How long a sync takes on the slowest disk. */
  readonly syncMaxMs: number;
  readonly operations: readonly Operation[];
}

/** Whether a plan belongs to this workload. */
export function isMachinePlan(plan: Plan): plan is MachinePlan {
  return "machines" in plan;
}
