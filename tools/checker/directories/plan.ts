/** The plans of the workload `directories`. They extend the checker's, so the supervisor and the shrinker handle them. */
import type { Call, Plan, Slot } from "../common/plan.ts";

/** A program on one machine. */
export interface DirectorySlot extends Slot {
  /** The number of its machine's data directory. Default: 0. */
  readonly directory?: number;
  /** The queues that the process opens at its start, and works on if it has a `concurrency`. A call opens any other. */
  readonly queues?: readonly string[];
  /** Makes the process a script, which awaits these calls one by one and then ends. */
  readonly script?: readonly Call[];
}

/** A plan with data directories. The `topic` of a call names its queue. */
export interface DirectoryPlan extends Plan {
  readonly slots: readonly DirectorySlot[];
  /** For each directory, how long a sync of its disk takes. */
  readonly directories: readonly number[];
  /** The longest delay on the short path. It is unrelated to that of gossip, so either can overtake. Default: 1. */
  readonly pipeLatencyMaxMs?: number;
  /** Processes that start before this time know no peers. With `changesSecret`, they can't reach the later ones. */
  readonly growth?: { readonly atMs: number; readonly changesSecret: boolean };
}

/** Whether a plan belongs to this workload. */
export function isDirectoryPlan(plan: Plan): plan is DirectoryPlan {
  return "directories" in plan;
}

/** The number of a slot's directory. */
export function directoryOf({ directory = 0 }: DirectorySlot): number {
  return directory;
}
