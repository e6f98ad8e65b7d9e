/**
 * The plans with flows, for the seeds from 5,000,000 to 5,999,999. They have the deployments and the faults of the other
 * plans, always with data directories. A flow spans two queues, and some need several entries. None is removed or retried.
 */
import { Dice } from "../common/dice.ts";
import type { Step } from "../common/plan.ts";
import { type BullPlan, type FlowNode, inTurn } from "./plan.ts";

/** Whether a seed of the workload `bullmq` has flows. */
export function isFlowSeed(randomSeed: number): boolean {
  return Math.floor(randomSeed / 1_000_000) === 5;
}

/** A job, and all below it. */
export function nodesOf(node: FlowNode): FlowNode[] {
  return [node, ...node.children.flatMap(nodesOf)];
}

/** Whether a job must fail in the end. */
export function mustFail({ fails, children }: FlowNode): boolean {
  return fails !== undefined || children.some((child) => child.fails === "fail");
}

function drawNode(dice: Dice, id: string, levels: number, isLarge: boolean): FlowNode {
  const count = levels === 0 ? 0 : isLarge ? 12 : dice.between(1, 3);
  const children = Array.from({ length: count }, (_none, index): FlowNode => {
    const child = drawNode(dice, `${id}-${index}`, !isLarge && dice.oneIn(3) ? levels - 1 : 0, false);
    const fails = mustFail(child) ? "fail" : child.children.length === 0 && dice.pick(["fail", "ignore"] as const);
    const mayFail = mustFail(child) || dice.oneIn(7);
    return {
      ...child,
      ...(isLarge && { bytes: 60_000 }),
      ...(fails && mayFail ? { fails } : dice.oneIn(3) && { removeOnComplete: true }),
    };
  });
  const addsChildren = count > 0 && !isLarge && children.every((one) => one.children.length === 0) && dice.oneIn(3);
  const queue = dice.pick(["jobs", "parts", "parts"] as const);
  return { id, queue, waitMs: dice.pick([0, 0, 50, 1_500]), children, ...(addsChildren && { addsChildren }) };
}

/** Replaces the calls of a plan by flows. */
export function withFlows(plan: BullPlan): BullPlan {
  const dice = new Dice(plan.randomSeed * 389 + 7);
  const calls = plan.steps.filter((step) => step.do === "calls");
  const flows = dice.repeat(6, 12, (index): Step => {
    const flow: FlowNode = { ...drawNode(dice, `flow-${index}`, 2, dice.oneIn(5)), queue: "jobs" };
    const { atMs, slot } = dice.pick(calls);
    return { atMs, slot, do: "calls", stages: inTurn([{ kind: "addFlow", key: flow.id, flow }]) };
  });
  return {
    ...plan,
    // A stall must fail no job, or the outcome of a flow would be unknown.
    bullmq: { worker: { ...plan.bullmq.worker, maxStalledCount: 1_000 }, atStart: [], hasFlows: true },
    slots: plan.slots.map(({ skipLockRenewal: _, ...slot }) =>
      slot.store === "memory" ? { ...slot, store: "directory", syncMs: 5 } : slot,
    ),
    steps: [...plan.steps.filter((step) => step.do !== "calls"), ...flows].sort((one, other) => one.atMs - other.atMs),
  };
}
