/** The plans of the workload `bullmq`. They extend the checker's, so the supervisor and the shrinker handle them too. */
import type { Call, Plan, Slot, Stages } from "../common/plan.ts";

/** A job of a flow, with the script of its processor. */
export interface FlowNode {
  readonly id: string;
  readonly queue: "jobs" | "parts";
  readonly waitMs: number;
  /** The size of its data. */
  readonly bytes?: number;
  /** Set if it fails: whether that fails its parent, or is ignored. */
  readonly fails?: "fail" | "ignore";
  readonly removeOnComplete?: boolean;
  readonly children: readonly FlowNode[];
  /** Whether its own processor adds the children, and then waits for them. */
  readonly addsChildren?: boolean;
}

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
    | "scheduler"
    | "addFlow"
    | "readFlow";
  readonly key: string;
  readonly flow?: FlowNode;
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
    /** Whether all its jobs belong to flows, which span a second queue. */
    readonly hasFlows?: boolean;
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
