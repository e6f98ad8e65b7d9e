/** The plans of the workload `bullmq`. They extend the checker's, so the supervisor and the shrinker handle them too. */
import type { Call, Plan, Slot, Stages } from "../common/plan.ts";

/**
 * One use of BullMQ's API. `key` is a job's custom ID, or the name of a scheduler. `schedule` and `unschedule` upsert and
 * remove a scheduler, `scheduler` reads it, and `retry` takes a failed job.
 */
export interface BullCall
  extends Pick<Call, "delayMs" | "attempts" | "backoffMs" | "everyMs" | "isCron" | "waitMs" | "throws"> {
  readonly kind:
    | "add"
    | "get"
    | "changeDelay"
    | "promote"
    | "retry"
    | "remove"
    | "schedule"
    | "unschedule"
    | "scheduler";
  readonly key: string;
  readonly removeOnComplete?: boolean;
  /** Whether the first processor returns without moving the job, so that only the stalled check can free it. */
  readonly abandons?: boolean;
}

/** A slot whose process runs BullMQ. */
export interface BullSlot extends Slot {
  /** The worker's option of the same name. A slow processor then outlives its lease. */
  readonly skipLockRenewal?: boolean;
}

/** A plan with one queue of BullMQ. */
export interface BullPlan extends Plan {
  readonly queue: { readonly copies: number };
  readonly slots: readonly BullSlot[];
  readonly bullmq: {
    /** The options of each worker. */
    readonly worker: {
      readonly lockDuration: number;
      readonly stalledInterval: number;
      readonly maxStalledCount: number;
      readonly drainDelay: number;
    };
    /** The calls that each process makes when it starts. */
    readonly atStart: readonly BullCall[];
  };
}

/** Whether a plan belongs to this workload. */
export function isBullPlan(plan: Plan): plan is BullPlan {
  return "bullmq" in plan;
}

/** Calls that run one after the other. The supervisor passes them on without reading them. */
export function inTurn(calls: readonly BullCall[]): Stages {
  return calls.map((call) => [call as Call]);
}
