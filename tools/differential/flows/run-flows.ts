/** Runs a program of flows on both backends, call by call, and compares each result, its events and both queues. */
import { setTimeout as sleep } from "node:timers/promises";
import { FlowProducer, type Job } from "bullmq";
import type { Backend } from "../backends.ts";
import { EventLog } from "../calls/event-log.ts";
import { Normalizer } from "../calls/normalizer.ts";
import type { Setting } from "../calls/pair.ts";
import { type Difference, firstDifference } from "../compare.ts";
import type { Data, Side } from "../side.ts";
import type { Family, FlowSituation } from "./accepted.ts";
import { type FlowCall, type FlowSide, type FlowState, flowStates, performOnFlows, queueNames } from "./program.ts";

type AnyJob = Job<Data, unknown>;

/** Redis reaches the children of a job in the order of a hash, and releases the parents of a new flow after its last job. */
const callsWithoutOrder: readonly FlowCall[0][] = ["remove", "removeUnprocessed", "addFlow", "addBelow"];

async function familyOf(job: AnyJob, state: FlowState): Promise<Family> {
  const { processed = {}, ignored = {}, unprocessed = [], failed = [] } = await job.getDependencies();
  const sorted = (values: object): [string, unknown][] =>
    Object.entries(values).sort(([one], [other]) => (one < other ? -1 : 1));
  const { id, parent, parentKey, deferredFailure, attemptsMade, attemptsStarted, priority } = job;
  const children = {
    processed: sorted(processed),
    ignored: sorted(ignored),
    unprocessed: unprocessed.sort(),
    failed: failed.sort(),
  };
  const delay = state === "delayed" || state === "waiting-children" ? job.delay : 0;
  const fields = { id: id!, parent, parentKey, deferredFailure, attemptsMade, attemptsStarted, priority, delay };
  return {
    ...fields,
    key: `${job.queueQualifiedName}:${id}`,
    state,
    ...children,
    counts: await job.getDependenciesCount(),
  };
}

/** Watches one backend. */
class Observer implements FlowSide {
  readonly sides: FlowSide["sides"];
  readonly producer: FlowProducer;
  readonly #logs: EventLog[];
  readonly #normalizer: Normalizer;
  #jobs: (readonly [FlowState, AnyJob])[] = [];
  families: Family[] = [];

  constructor(backend: Backend, open: (backend: Backend, name: string, prefix?: string) => Side) {
    const left = open(backend, "left");
    this.sides = { left, right: open(backend, "right", left.prefix) };
    this.producer = new FlowProducer(left.options, backend.factory) as FlowProducer;
    this.#logs = queueNames.map((name) => new EventLog(this.sides[name]));
    this.#normalizer = new Normalizer(left);
  }

  /** The index of the job on which a call acts, among the {@link families}. -1 if its place is empty. */
  indexOf([, args]: FlowCall): number | undefined {
    if (!("job" in args)) return undefined;
    const indexes = [...this.#jobs.keys()].filter((index) => this.#jobs[index]![0] === args.job[0]);
    return indexes[args.job[1] % indexes.length] ?? -1;
  }

  async observe(call: FlowCall | undefined): Promise<object> {
    const result = call && (await performOnFlows(this, call, this.#jobs[this.indexOf(call) ?? -1]?.[1]));
    await sleep(2);
    const events = (await Promise.all(this.#logs.map((log) => log.take()))).map((list) =>
      this.#normalizer.normalize(list),
    );
    if (call && callsWithoutOrder.includes(call[0]))
      for (const list of events) list.sort((one, other) => (JSON.stringify(one) < JSON.stringify(other) ? -1 : 1));
    const lists = queueNames.flatMap((name) =>
      flowStates.map(async (state) => {
        const jobs = await this.sides[name].queue.getJobs([state], 0, -1, true);
        // Redis orders the jobs of one millisecond by their IDs.
        if (state === "waiting-children" || state === "delayed")
          jobs.sort((one, other) => (one.id! < other.id! ? -1 : 1));
        return jobs.map((job) => [state, job] as const);
      }),
    );
    this.#jobs = (await Promise.all(lists)).flat();
    this.families = await Promise.all(this.#jobs.map(([state, job]) => familyOf(job, state)));
    return { ...this.#normalizer.normalize({ result, jobs: this.families }), events };
  }

  async close(): Promise<void> {
    await Promise.all([this.producer, ...this.#logs].map((one) => one.close()));
  }
}

/** @returns the first difference */
export async function runFlows(
  { world, flowRules, totals }: Setting,
  program: readonly FlowCall[],
  open: (backend: Backend, name: string, prefix?: string) => Side,
): Promise<Difference | undefined> {
  const both = [new Observer(world.redis, open), new Observer(world.hearsay, open)] as const;
  try {
    await Promise.all(both.map((one) => one.observe(undefined)));
    for (const call of program) {
      world.clock.tick();
      const [index, { families, sides }] = [both[0].indexOf(call), both[0]];
      const situation: FlowSituation = { call, families, job: families[index ?? -1], prefix: sides.left.prefix };
      if (index === -1 || flowRules.some((rule) => rule.skips(situation))) {
        totals.leftOut++;
        continue;
      }
      if (call[0] === "pass") await world.clock.pass(call[1].hours);
      const [redis, hearsay] = await Promise.all(both.map((one) => one.observe(call)));
      const found = firstDifference(redis, hearsay);
      if (found !== undefined) return { after: call[0], ...found };
      totals.calls++;
    }
    return undefined;
  } finally {
    await Promise.all(both.map((one) => one.close()));
  }
}
