/**
 * Drains with awaited jobs. The steps are the code of a parent job, which adds jobs to a second queue and awaits them.
 * Its process works on both queues, and drains at the step `drain`. Afterwards, another process runs what is left.
 */
import type { Queue } from "../../../../src/durable/queue/index.ts";
import { type Facts, fault, seconds } from "../facts.ts";
import { countOf, hooksOf, type Scene, type Step, type Subject } from "../subject.ts";

interface Setup {
  readonly concurrency: number;
  readonly isRateLimited?: boolean;
  /** Whether the other process works on the second queue all the time. */
  readonly hasOtherWorker?: boolean;
}

/** A job of the second queue. */
interface Job {
  readonly forMs: number;
  /** Unrelated jobs are those that the parent has not added. */
  readonly isChild: boolean;
  runs: number;
  isStartedByDrain?: boolean;
  wasCutOff?: boolean;
}

interface World {
  readonly scene: Scene;
  readonly setup: Setup;
  /** Those of the process that drains. */
  readonly warnings: string[];
  /** The second queue, in the process that drains and in the other one. */
  readonly queues: { readonly own: Queue; readonly other: Queue };
  /** In the order in which they were added. Their payload is their index. */
  readonly jobs: Job[];
  readonly started: Set<Job>;
  /** The ids of the children that the parent has not awaited yet. */
  readonly unawaited: string[];
  /** The parent's signal. */
  readonly signal: AbortSignal;
  /** Resolves with the outcome. */
  drained?: Promise<{ readonly outcome: string; readonly tookMs: number }>;
  /** Why the parent has stopped before its last step. */
  failure?: string;
  drain(): Promise<unknown>;
  endParent(): void;
  startOtherWorker(): void;
}

const timeoutMs = 10_000;
const shortMs = 1_000;
/** A job of this length outlasts the drain. */
const longMs = 60_000;

const adds = ["add", "add-long", "add-many"];
const awaits = ["await-last", "await-each", "await-all"];
/** A program has at most one of these, which keeps the programs few enough. */
const complications = ["add-long", "add-many", "add-and-forget", "server-adds-long", "other-adds-long"];

/** See the top of this file. */
export const drains: Subject<World, Setup> = {
  network: { peers: 2, dataDir: "shop" },
  setups: {
    "one-slot": { concurrency: 1 },
    "four-slots": { concurrency: 4 },
    "rate-limit": { concurrency: 4, isRateLimited: true },
    "other-worker": { concurrency: 1, hasOtherWorker: true },
  },
  steps: {
    drain: { mayFollow: (earlier) => !earlier.includes("drain"), run: beginDrain },
    add: inParent((world) => addChild(world, shortMs)),
    "add-long": complication((world) => addChild(world, longMs)),
    "add-many": complication((world) => Promise.all(Array.from({ length: 12 }, () => addChild(world, shortMs)))),
    "add-and-forget": complication((world) => add(world, world.queues.own, { forMs: shortMs, isChild: true })),
    // The first stands for an HTTP handler of the same process.
    "server-adds-long": complication((world) => add(world, world.queues.own, { forMs: longMs, isChild: false })),
    "other-adds-long": complication((world) => add(world, world.queues.other, { forMs: longMs, isChild: false })),
    "await-last": awaiting(1, (ids, waitFor) => waitFor(ids.at(-1)!)),
    "await-each": awaiting(2, async (ids, waitFor) => {
      for (const id of ids) await waitFor(id);
    }),
    "await-all": awaiting(2, (ids, waitFor) => Promise.all(ids.map(waitFor))),
  },
  stepsMax: 5,
  sampleSize: 36,
  // A drain starts jobs only for the sake of a wait, so few programs need to end without one.
  isComplete: (steps) => steps.includes("drain") && (steps.length <= 2 || awaits.includes(steps.at(-1)!)),

  async begin(scene, setup) {
    const { concurrency, isRateLimited, hasOtherWorker } = setup;
    const { network, library, sleep } = scene;
    const [otherPeer, peer] = [network.peers[0]!, network.peers[1]!];
    const queues = {
      other: await library.openQueue(otherPeer, "children"),
      own: await library.openQueue(peer, "children"),
    };
    const parents = await library.openQueue(peer, "parents");
    const [jobs, started] = [[] as Job[], new Set<Job>()];
    const warnings: string[] = [];
    hooksOf(peer).warn = (message) => void warnings.push(message);
    let isOver = false;
    const work = (queue: Queue): unknown =>
      queue.work(
        async (delivery) => {
          const job = jobs[Number(delivery.text())];
          if (job === undefined) return sleep(shortMs);
          started.add(job);
          job.runs++;
          if (queue === queues.own && peer.isDraining) job.isStartedByDrain = true;
          if (queue === queues.own) job.wasCutOff = true;
          if (!isOver) await sleep(job.forMs);
          if (queue === queues.own && !delivery.signal.aborted && !isOver) job.wasCutOff = false;
        },
        { concurrency },
      );
    work(queues.own);
    let endParent!: () => void;
    const signal = await new Promise<AbortSignal>((resolve) => {
      parents.work((parent) => {
        resolve(parent.signal);
        return new Promise<void>((end) => (endParent = end));
      });
      void parents.add("parent");
    });
    // All slots are busy for the first second, so that the jobs of the first steps are still waiting at the drain.
    for (let slot = 0; slot < concurrency; slot++) await queues.other.add("filler");
    await sleep(50);
    if (isRateLimited) await queues.other.configure({ rateLimit: { max: 1, perMs: 1_500 } });
    if (hasOtherWorker) work(queues.other);
    return {
      scene,
      setup,
      warnings,
      queues,
      jobs,
      started,
      unawaited: [],
      signal,
      endParent,
      drain: () => peer.drain({ timeoutMs }),
      startOtherWorker() {
        isOver = true;
        if (!hasOtherWorker) work(queues.other);
      },
    };
  },

  async observe(world) {
    const { scene, setup, warnings, jobs, started } = world;
    // The parent stores its result.
    await scene.sleep(300);
    const facts: Facts = { parent: world.failure ?? (world.signal.aborted ? "is cut off" : "finishes") };
    world.endParent();
    const { outcome, tookMs } = await world.drained!;
    facts.drain = outcome;
    if (outcome === "resolves") facts["seconds of the drain"] = seconds(tookMs, 500);
    else if (facts.parent === "finishes") facts.timeout = fault("a job that the drain has started makes it reject");
    world.startOtherWorker();
    const hasRun = ({ runs, wasCutOff }: Job): boolean => runs > (wasCutOff ? 1 : 0);
    for (let waitedMs = 0; !jobs.every(hasRun) && waitedMs < 2 * longMs; waitedMs += 500) await scene.sleep(500);

    const children = jobs.filter(({ isChild }) => isChild);
    const order = [...started].filter(({ isChild }) => isChild);
    facts.children = order.every((job, index) => job === children[index]) ? "start in order" : "are overtaken";
    // Between two workers, no order is promised.
    if (
      facts.children === "are overtaken" &&
      !setup.hasOtherWorker &&
      !warnings.some((text) => text.includes("ahead of"))
    )
      facts.order = fault("is broken without a warning");
    // The last start of a drain that times out may fall on either side of the timeout.
    const amount = children.filter((job) => job.isStartedByDrain).length;
    facts["children that the drain starts"] = { amount, tolerance: outcome === "resolves" || amount < 5 ? 0 : 1 };
    for (const [name, forMs] of Object.entries({ short: shortMs, long: longMs })) {
      const isCutOff = children.some((job) => job.wasCutOff && job.forMs === forMs);
      facts[`a ${name} child`] = isCutOff ? "is cut off" : "is not cut off";
    }
    const unrelated = jobs.find(({ isChild }) => !isChild);
    if (unrelated)
      facts["the unrelated job"] = unrelated.isStartedByDrain ? "is started by the drain" : "is left alone";
    if (!jobs.every(hasRun)) facts.jobs = fault("a job is lost");
    else if (jobs.some(({ runs, wasCutOff }) => runs > 1 && !wasCutOff))
      facts.jobs = fault("a finished job runs again");
    return facts;
  },
};

function beginDrain(world: World): Promise<void> {
  const { network, sleep } = world.scene;
  const begunAt = network.now;
  const ending = (outcome: string) => ({ outcome, tookMs: network.now - begunAt });
  world.drained = world.drain().then(
    () => ending("resolves"),
    ({ code }) => ending(`rejects with ${code}`),
  );
  return sleep(100);
}

/** A step that ends the parent if it throws, as a handler would. */
function inParent(run: (world: World) => Promise<unknown>): Step<World> {
  return {
    async run(world) {
      if (world.failure !== undefined) return;
      await run(world).catch(({ code }) => {
        world.failure = world.signal.aborted ? "is cut off" : `fails with ${code}`;
      });
    },
  };
}

function complication(run: (world: World) => Promise<unknown>): Step<World> {
  return { ...inParent(run), mayFollow: (earlier) => countOf(earlier, ...complications) === 0 };
}

/** @param childrenMin - with fewer children since the last wait, the step would equal another one */
function awaiting(
  childrenMin: number,
  wait: (ids: string[], waitFor: (id: string) => Promise<unknown>) => Promise<unknown>,
): Step<World> {
  return {
    ...inParent(({ queues, unawaited, signal }) =>
      wait(unawaited.splice(0), (id) => queues.own.waitFor(id, { signal })),
    ),
    mayFollow(earlier) {
      const recent = earlier.slice(earlier.map((step) => awaits.includes(step)).lastIndexOf(true) + 1);
      return recent.includes("add-many") || countOf(recent, ...adds) >= childrenMin;
    },
  };
}

async function addChild(world: World, forMs: number): Promise<void> {
  world.unawaited.push(await add(world, world.queues.own, { forMs, isChild: true }, { keepResultMs: 600_000 }));
}

async function add({ jobs }: World, queue: Queue, kind: Pick<Job, "forMs" | "isChild">, options = {}): Promise<string> {
  const job: Job = { ...kind, runs: 0 };
  return queue.add(`${jobs.push(job) - 1}`, options);
}
