/** The calls of the workload `flows`, on two queues. All jobs have IDs of their own, so both backends use the same keys. */
import type { FlowJob, FlowProducer, Job, JobsOptions } from "bullmq";
import type { Draw } from "../calls/draw.ts";
import { failure, fetchByHand, token } from "../calls/work.ts";
import { hourMs } from "../clock.ts";
import { type Data, type Side, states } from "../side.ts";

/** The queues of each backend. */
export const queueNames = ["left", "right"] as const;
/** One of {@link queueNames}. */
export type QueueName = (typeof queueNames)[number];
/** All states of BullMQ. */
export const flowStates = [...states, "waiting-children"] as const;
/** One of {@link flowStates}. */
export type FlowState = (typeof flowStates)[number];

/** Names a job by its state and its index among the jobs of both queues in that state, which wraps around. */
export type FlowPlace = readonly [state: FlowState, index: number];

/** The objects of one backend. */
export interface FlowSide {
  readonly sides: Readonly<Record<QueueName, Side>>;
  readonly producer: FlowProducer;
}

/** A job, and the jobs below it. */
export interface Tree {
  readonly queue: QueueName;
  readonly opts: JobsOptions & { readonly jobId: string };
  readonly children: readonly Tree[];
}

interface Kind<Args> {
  readonly weight: number;
  draw(draw: Draw): Args;
  /** @param job - the job at the place `args.job`. A call whose place is empty is left out */
  run(side: FlowSide, args: Args, job: Job<Data, unknown>): Promise<unknown>;
}

function kind<Args>(weight: number, draw: Kind<Args>["draw"], run: Kind<Args>["run"]): Kind<Args> {
  return { weight, draw, run };
}

const failureOptions = ["failParent", "continueParent", "ignoreDependency", "removeDependency"] as const;

function drawTree(draw: Draw, levels: number): Tree {
  const opts = {
    jobId: draw.oneIn(8) ? draw.pick(["own-a", "own-b", "own-c"]) : `own-${draw.data().n}`,
    ...draw.maybe(70, { [`${draw.pick(failureOptions)}OnFailure`]: true }),
    ...draw.maybe(12, { delay: draw.pick([1, 3]) * hourMs }),
    ...draw.maybe(12, { priority: draw.pick([1, 2]) }),
    ...draw.maybe(12, { attempts: 2 }),
    ...draw.maybe(20, { removeOnComplete: draw.pick([true, 1]) }),
    ...draw.maybe(20, { removeOnFail: draw.pick([true, 1]) }),
  };
  const children = levels === 0 ? [] : draw.repeat(1, 3, () => drawTree(draw, draw.oneIn(3) ? levels - 1 : 0));
  return { queue: draw.pick(queueNames), opts, children };
}

function place(draw: Draw, ...likely: FlowState[]): { job: FlowPlace } {
  return { job: [draw.pick(likely.length === 0 || draw.oneIn(8) ? flowStates : likely), draw.between(0, 5)] };
}

function flowOf({ queue, opts, children }: Tree): FlowJob {
  return { name: "job", queueName: queue, data: {}, opts, children: children.map(flowOf) } as FlowJob;
}

const refOf = ({ id, queueQualifiedName }: Job<Data, unknown>) => ({ id: id!, queue: queueQualifiedName });
const anyQueue = (draw: Draw): { queue: QueueName } => ({ queue: draw.pick(queueNames) });

/** By name. As in the workload `calls`, whoever runs the program moves the clock for `pass`. */
export const flowKinds = {
  addFlow: kind(
    8,
    (draw) => ({ tree: drawTree(draw, 2) }),
    async ({ producer }, { tree }) => void (await producer.add(flowOf(tree))),
  ),
  addBelow: kind(
    2,
    (draw) => ({ ...place(draw, "active", "waiting-children"), tree: drawTree(draw, 1) }),
    async ({ producer }, { tree }, job) =>
      void (await producer.add({ ...flowOf(tree), opts: { ...tree.opts, parent: refOf(job) } })),
  ),
  addChild: kind(
    6,
    (draw) => ({
      ...place(draw, "active", "active", "waiting-children"),
      tree: drawTree(draw, 0),
      isLost: draw.oneIn(12),
    }),
    async ({ sides }, { tree, isLost }, job) => {
      const parent = { ...refOf(job), ...(isLost && { id: "own-lost" }) };
      return (await sides[tree.queue].queue.add("job", {}, { ...tree.opts, parent })).id;
    },
  ),
  fetch: kind(26, anyQueue, async ({ sides }, { queue }) => {
    const job = await fetchByHand(sides[queue]);
    return job && { id: job.id, deferredFailure: job.deferredFailure, parentKey: job.parentKey };
  }),
  complete: kind(
    16,
    (draw) => ({ ...place(draw, "active"), value: draw.pick([null, 0, "ok", { a: ["\u00e9\n"] }]) }),
    async (_side, { value }, job) => void (await job.moveToCompleted(value, token, false)),
  ),
  fail: kind(
    10,
    (draw) => place(draw, "active"),
    async (_side, _args, job) => void (await job.moveToFailed(failure("no", false), token)),
  ),
  awaitChildren: kind(
    4,
    (draw) => ({ ...place(draw, "active"), named: draw.pick([undefined, undefined, "unprocessed", "other"]) ?? null }),
    async (_side, { named }, job) => {
      const { unprocessed = [] } = await job.getDependencies();
      const key = (named === "unprocessed" && unprocessed.sort()[0]) || `${job.queueQualifiedName}:own-lost`;
      const child = { queue: key.slice(0, key.lastIndexOf(":")), id: key.slice(key.lastIndexOf(":") + 1) };
      return job.moveToWaitingChildren(token, named === null ? {} : { child });
    },
  ),
  remove: kind(
    4,
    (draw) => ({ ...place(draw), removeChildren: !draw.oneIn(4) }),
    ({ sides }, { removeChildren }, job) => sides[job.queueName as QueueName].queue.remove(job.id!, { removeChildren }),
  ),
  removeUnprocessed: kind(
    1.5,
    (draw) => place(draw, "waiting-children", "active"),
    (_side, _args, job) => job.removeUnprocessedChildren(),
  ),
  leaveParent: kind(
    2,
    (draw) => place(draw),
    async (_side, _args, job) => job.parentKey && job.removeChildDependency(),
  ),
  retry: kind(
    3,
    (draw) => place(draw, "failed", "failed", "completed"),
    (_side, { job: [state] }, job) => job.retry(state === "completed" ? state : "failed"),
  ),
  promote: kind(
    1,
    (draw) => place(draw, "delayed", "waiting-children"),
    (_side, _args, job) => job.promote(),
  ),
  drain: kind(0.5, anyQueue, ({ sides }, { queue }) => sides[queue].queue.drain()),
  clean: kind(
    1,
    (draw) => ({ ...anyQueue(draw), state: draw.pick(["completed", "failed", "delayed"]) }),
    async ({ sides }, { queue, state }) => (await sides[queue].queue.clean(0, 0, state)).sort(),
  ),
  pass: kind(
    2,
    (draw) => ({ hours: draw.pick([1, 4]) as number }),
    async () => {},
  ),
};

type Kinds = typeof flowKinds;

/** A call's name and its arguments. */
export type FlowCall = { [Name in keyof Kinds]: readonly [Name, ReturnType<Kinds[Name]["draw"]>] }[keyof Kinds];

/** Draws a program. */
export function drawFlowProgram(draw: Draw, steps: number): FlowCall[] {
  const urn = Object.entries(flowKinds).flatMap((entry) => Array.from({ length: 2 * entry[1].weight }, () => entry));
  return Array.from({ length: steps }, () => {
    const [name, kind] = draw.pick(urn);
    return [name, kind.draw(draw)] as FlowCall;
  });
}

/** Makes a call on one backend. @returns its result, or its error */
export function performOnFlows(side: FlowSide, call: FlowCall, job: Job<Data, unknown> | undefined): Promise<unknown> {
  const kind: Kind<unknown> = flowKinds[call[0]];
  return kind
    .run(side, structuredClone(call[1]), job!)
    .catch(({ code, message, name }) => ({ code, name, text: message }));
}
