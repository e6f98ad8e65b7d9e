/** The plans of the workloads `keys` and `locks`: those of `directories` and `machines`, with a store for the queue. */
import type { Call, Plan } from "../common/plan.ts";
import type { DirectoryPlan } from "../directories/plan.ts";
import type { MachinePlan } from "../machines/plan.ts";

/** What the application does with the store. */
export type StoreWorkload = "keys" | "locks";

/** A call of a store. A `lock` is held for `waitMs`, and its name is `key`. */
export interface KeyCall extends Call {
  /** What `set` writes, or `increment` adds. `bytes` pads the value of a `set`. */
  readonly value?: number;
  readonly ttlMs?: number | undefined;
  /**
   * Makes a write conditional: on the version that a `get` finds just before, or on the last one that its process has
   * seen. The history has the number in `ifVersion`.
   */
  readonly expects?: "read" | "seen";
  readonly ifVersion?: number;
  /**
   * Makes a `set` a transaction. It also writes its value to the other key of its pair, and adds a job to this group,
   * whose handler follows `waitMs`, `throws` and `refuses`.
   */
  readonly group?: string;
  readonly prefix?: string;
  readonly after?: string;
  /** A `lock` is given a signal that aborts after this long. */
  readonly abortsAfterMs?: number;
}

/** A plan with a store. */
export type StorePlan = (DirectoryPlan | MachinePlan) & {
  readonly store: StoreWorkload;
  /** With machines: the number of further ones that have no data directory. */
  readonly clients?: number;
  /** Whether some writes are transactions, whose jobs all lasting processes run. */
  readonly hasTransactions?: boolean;
};

/** Whether a plan belongs to one of these workloads. */
export function isStorePlan(plan: Plan): plan is StorePlan {
  return "store" in plan;
}
