/** The values of `--workload`, and the generators of their plans. */
import { drawBullPlan } from "./bullmq/draw-plan.js";
import { drawExitPlan, isExitSeed } from "./common/draw-exits.js";
import { drawFleetPlan, isFleetSeed } from "./common/draw-fleets.js";
import { withDrawnIncident } from "./common/draw-incidents.js";
import { drawPlan } from "./common/draw-plan.js";
import { drawZonePlan, isZoneSeed } from "./common/draw-zones.js";
import { withDrawnHandoffs } from "./common/handoffs.js";
import type { Plan } from "./common/plan.js";
import { withDrawnSharedAddress } from "./common/shared-addresses.js";
import { drawDirectoryPlan } from "./directories/draw-plan.js";
import { drawStorePlan } from "./keys/draw-plan.js";
import { drawMachinePlan } from "./machines/draw-plan.js";
import { drawQueuePlan } from "./queues/draw-plan.js";
import { drawStallPlan } from "./queues/draw-stalls.js";
import { withDrawnWaits } from "./queues/waits.js";
import { drawLockPlan, isLockSeed } from "./shards/draw-locks.js";
import { drawUnhealthyPlan, isUnhealthySeed } from "./shards/draw-unhealthy.js";
import { drawShardPlan } from "./shards/plan.js";
import { drawServedPlan, isServedSeed } from "./shards/served-plan.js";

/** A workload that has plans. */
export type Workload =
  "peers" | "queues" | "bullmq" | "stalls" | "directories" | "machines" | "keys" | "locks" | "shards";

/** Any value of `--workload`. The swarm has scenarios instead of plans, and the last two compare two builds. */
export type AnyWorkload = Workload | "swarm" | "stories" | "programs";

function drawPeerPlan(randomSeed: number): Plan {
  if (isExitSeed(randomSeed)) return drawExitPlan(randomSeed);
  if (isFleetSeed(randomSeed)) return drawFleetPlan(randomSeed);
  if (isZoneSeed(randomSeed)) return drawZonePlan(randomSeed);
  return withDrawnIncident(withDrawnSharedAddress(withDrawnHandoffs(drawPlan(randomSeed))));
}

function drawAnyShardPlan(randomSeed: number): Plan {
  if (isLockSeed(randomSeed)) return drawLockPlan(randomSeed);
  if (isServedSeed(randomSeed)) return drawServedPlan(randomSeed);
  return isUnhealthySeed(randomSeed) ? drawUnhealthyPlan(randomSeed) : drawShardPlan(randomSeed);
}

/** The generator of each workload's plans. */
export const workloads: Readonly<Record<Workload, (randomSeed: number) => Plan>> = {
  peers: drawPeerPlan,
  queues: (randomSeed) => withDrawnWaits(drawQueuePlan(randomSeed)),
  bullmq: drawBullPlan,
  stalls: (randomSeed) => withDrawnWaits(drawStallPlan(randomSeed)),
  directories: (randomSeed) => withDrawnWaits(drawDirectoryPlan(randomSeed)),
  machines: drawMachinePlan,
  keys: (randomSeed) => drawStorePlan("keys", randomSeed),
  locks: (randomSeed) => drawStorePlan("locks", randomSeed),
  shards: drawAnyShardPlan,
};

/** The workloads that are checked against the guarantees, without a second build. */
export const simulatedWorkloads: readonly AnyWorkload[] = [...(Object.keys(workloads) as Workload[]), "swarm"];
