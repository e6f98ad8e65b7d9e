/** The choice of plans that `npm run checker` and `npm run soak` share. */
import { Option } from "commander";
import { drawBullPlan } from "./bullmq/draw-plan.js";
import { drawFleetPlan, isFleetSeed } from "./common/draw-fleets.js";
import { withDrawnIncident } from "./common/draw-incidents.js";
import { drawPlan } from "./common/draw-plan.js";
import { drawZonePlan, isZoneSeed } from "./common/draw-zones.js";
import { withDrawnHandoffs } from "./common/handoffs.js";
import type { Plan } from "./common/plan.js";
import { withDrawnSharedAddress } from "./common/shared-addresses.js";
import { drawDirectoryPlan } from "./directories/draw-plan.js";
import { drawMachinePlan } from "./machines/draw-plan.js";
import { drawQueuePlan } from "./queues/draw-plan.js";
import { drawStallPlan } from "./queues/draw-stalls.js";
import { withDrawnWaits } from "./queues/waits.js";
import { drawUnhealthyPlan, isUnhealthySeed } from "./shards/draw-unhealthy.js";
import { drawShardPlan } from "./shards/plan.js";

/** A value of `--workload`. */
export type Workload = "peers" | "queues" | "bullmq" | "stalls" | "directories" | "machines" | "shards";

/** The values of `--workload` that compare two builds, and have no plans. */
const comparisons = ["stories", "programs"] as const;

/** One of those values. */
export type Comparison = (typeof comparisons)[number];

/** Whether a workload compares two builds. */
export function isComparison(workload: Workload | Comparison): workload is Comparison {
  return comparisons.includes(workload as Comparison);
}

/** The generator of each workload's plans. */
export const workloads: Readonly<Record<Workload, (randomSeed: number) => Plan>> = {
  peers: (randomSeed) =>
    isFleetSeed(randomSeed)
      ? drawFleetPlan(randomSeed)
      : isZoneSeed(randomSeed)
        ? drawZonePlan(randomSeed)
        : withDrawnIncident(withDrawnSharedAddress(withDrawnHandoffs(drawPlan(randomSeed)))),
  queues: (randomSeed) => withDrawnWaits(drawQueuePlan(randomSeed)),
  bullmq: drawBullPlan,
  stalls: (randomSeed) => withDrawnWaits(drawStallPlan(randomSeed)),
  directories: (randomSeed) => withDrawnWaits(drawDirectoryPlan(randomSeed)),
  machines: drawMachinePlan,
  shards: (randomSeed) => (isUnhealthySeed(randomSeed) ? drawUnhealthyPlan : drawShardPlan)(randomSeed),
};

/** `--workload` of the soak, which lacks the other workloads. */
export const workloadOption: Option = new Option("--workload <name>", "the methods of a peer, or a durable queue")
  .choices(["peers", "queues"] satisfies Workload[])
  .default("peers");

/** `--workload` in the simulator. */
export const simulatedWorkloadOption: Option = new Option(
  "--workload <name>",
  "the methods of a peer, a durable queue, BullMQ on such a queue, a queue whose replicas stall, shared data directories, machines that an operator changes, counters in shards, or, on two releases, an operator's stories or all short programs",
)
  .choices([...Object.keys(workloads), ...comparisons])
  .default("peers");
