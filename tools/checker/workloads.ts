/** The values of `--workload`, and the generators of their plans. */

import { drawBullPlan } from "./bullmq/draw-plan.ts";
import { drawExitPlan, isExitSeed } from "./common/draw-exits.ts";
import { drawFleetPlan, isFleetSeed } from "./common/draw-fleets.ts";
import { withDrawnIncident } from "./common/draw-incidents.ts";
import { drawPlan } from "./common/draw-plan.ts";
import { drawZonePlan, isZoneSeed } from "./common/draw-zones.ts";
import { withDrawnHandoffs } from "./common/handoffs.ts";
import type { Plan } from "./common/plan.ts";
import { withDrawnSharedAddress } from "./common/shared-addresses.ts";
import { drawDirectoryPlan } from "./directories/draw-plan.ts";
import { drawStorePlan } from "./keys/draw-plan.ts";
import { drawMachinePlan } from "./machines/draw-plan.ts";
import { drawQueuePlan } from "./queues/draw-plan.ts";
import { drawStallPlan } from "./queues/draw-stalls.ts";
import { withEnoughDirectories } from "./queues/volumes.ts";
import { withDrawnWaits } from "./queues/waits.ts";
import { drawLockPlan, isLockSeed } from "./shards/draw-locks.ts";
import { drawUnhealthyPlan, isUnhealthySeed } from "./shards/draw-unhealthy.ts";
import { drawShardPlan } from "./shards/plan.ts";
import { drawServedPlan, isServedSeed } from "./shards/served-plan.ts";

/** A workload that has plans. */
export type Workload =
  "peers" | "queues" | "bullmq" | "stalls" | "directories" | "machines" | "keys" | "locks" | "shards";

/** Any value of `--workload`. The swarm and Raft have no plans, and the last two compare two builds. */
export type AnyWorkload = Workload | "swarm" | "raft" | "stories" | "programs";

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
  queues: (randomSeed) => withDrawnWaits(withEnoughDirectories(drawQueuePlan(randomSeed))),
  bullmq: (randomSeed) => withEnoughDirectories(drawBullPlan(randomSeed)),
  stalls: (randomSeed) => withDrawnWaits(withEnoughDirectories(drawStallPlan(randomSeed))),
  directories: (randomSeed) => withDrawnWaits(drawDirectoryPlan(randomSeed)),
  machines: drawMachinePlan,
  keys: (randomSeed) => drawStorePlan("keys", randomSeed),
  locks: (randomSeed) => drawStorePlan("locks", randomSeed),
  shards: drawAnyShardPlan,
};

/** The workloads that are checked against the guarantees, without a second build. */
export const simulatedWorkloads: readonly AnyWorkload[] = [...(Object.keys(workloads) as Workload[]), "swarm"];
