/** An application as it is written for Redis. It runs unchanged on each backend, and takes commands from its parent. */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type ConnectionOptions, type Job, Queue, QueueEvents, Worker } from "bullmq";

/** What a process opens when it starts. */
export interface Role {
  /** Names the folder of the process's CPU profile. */
  readonly name: string;
  readonly queues: number;
  /** The objects for each queue. */
  readonly opens: readonly ("Queue" | "Worker" | "QueueEvents")[];
  /** How many completed jobs a queue keeps. Default: all. */
  readonly retainedJobs?: number;
}

/** What the parent can ask for. */
export type Commands = typeof commands;

/** The jobs of one `addBulk` or `getJobs` in a large queue. */
const pageJobs = 1_000;
/** The pause between timed calls, so that each finds the backend at rest. */
const pauseMs = 8;
const resultTimeoutMs = 120_000;

const role: Role = JSON.parse(process.argv[2]!);
const connection: ConnectionOptions = JSON.parse(process.env.BENCH_CONNECTION!);
const queueOptions = {
  connection,
  ...(role.retainedJobs !== undefined && { defaultJobOptions: { removeOnComplete: role.retainedJobs } }),
};
const processor = async (job: Job): Promise<number> => job.data.n;
const namesFor = (kind: Role["opens"][number]): string[] =>
  role.opens.includes(kind) ? Array.from({ length: role.queues }, (_, index) => `work-${index}`) : [];

const queues = namesFor("Queue").map((name) => new Queue(name, queueOptions));
const workers = namesFor("Worker").map((name) => new Worker(name, processor, { connection }));
const listeners = namesFor("QueueEvents").map((name) => new QueueEvents(name, { connection }));
let unworkedQueue: Queue | undefined;

const commands = {
  /** The duration of each `add` to a queue that has no worker. */
  async addsMs(calls: number): Promise<number[]> {
    unworkedQueue ??= new Queue("unworked", queueOptions);
    return timeEach(calls, () => unworkedQueue!.add("job", { n: 1 }));
  },
  /** The time from each `add` to its result. */
  resultsMs: (calls: number): Promise<number[]> => timeEach(calls, () => runOneJob(0)),
  /** From one `addBulk` until the result of its last job. */
  async jobsPerSecond(jobs: number): Promise<number> {
    const startAt = performance.now();
    const added = await queues[0]!.addBulk(jobsFrom(0, jobs));
    await added.at(-1)!.waitUntilFinished(listeners[0]!, resultTimeoutMs);
    return (1_000 * jobs) / (performance.now() - startAt);
  },
  async runOneJobPerQueue(): Promise<void> {
    await Promise.all(queues.map((_, index) => runOneJob(index)));
  },
  async fill(jobs: number): Promise<void> {
    for (let first = 0; first < jobs; first += pageJobs)
      await queues[0]!.addBulk(jobsFrom(first, Math.min(pageJobs, jobs - first)));
  },
  /** Checks that the pages have the jobs of `fill`, in order. */
  async list(jobs: number): Promise<void> {
    let listed = 0;
    for (let first = 0; first < jobs; first += pageJobs) {
      for (const job of await queues[0]!.getJobs("waiting", first, first + pageJobs - 1, true))
        check("the number of a listed job", job.data.n, listed++);
    }
    check("the count of listed jobs", listed, jobs);
  },
  /** Starts a worker, and resolves when it has completed that many jobs. */
  async work(jobs: number, concurrency: number): Promise<void> {
    if (jobs === 0) return;
    const worker = new Worker(queues[0]!.name, processor, { connection, concurrency });
    workers.push(worker);
    let completed = 0;
    await new Promise<void>((resolve, reject) => {
      worker.on("completed", () => ++completed === jobs && resolve());
      worker.on("failed", (_job, error) => reject(error));
    });
    check("the count of unfinished jobs", await queues[0]!.getJobCountByTypes("waiting", "active"), 0);
  },
  /** Adds a job to a queue that must have only that many completed ones. */
  async addAndCount(completedJobs: number): Promise<void> {
    await queues[0]!.add("job", { n: 1 });
    const { waiting, completed } = await queues[0]!.getJobCounts("waiting", "completed");
    check("the count of waiting jobs", waiting, 1);
    check("the count of completed jobs", completed, completedJobs);
  },
  removeWaitingJobs: (): Promise<void> => queues[0]!.drain(),
  memory: async (): Promise<{ residentBytes: number; peakBytes: number }> => ({
    residentBytes: process.memoryUsage.rss(),
    // `maxRSS` of `resourceUsage` would include the parent's memory from before the `exec`.
    peakBytes: 1_024 * Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1]),
  }),
};

function jobsFrom(first: number, count: number): { name: string; data: { n: number } }[] {
  return Array.from({ length: count }, (_, index) => ({ name: "job", data: { n: first + index } }));
}

async function runOneJob(index: number): Promise<void> {
  const job = await queues[index]!.add("job", { n: index });
  check("a job's result", await job.waitUntilFinished(listeners[index]!, resultTimeoutMs), index);
}

async function timeEach(calls: number, call: () => Promise<unknown>): Promise<number[]> {
  const durationsMs: number[] = [];
  while (durationsMs.length < calls) {
    const startAt = performance.now();
    await call();
    durationsMs.push(performance.now() - startAt);
    await sleep(pauseMs);
  }
  return durationsMs;
}

function check(what: string, actual: unknown, expected: number): void {
  if (actual !== expected) throw new Error(`${what} is ${actual} instead of ${expected}`);
}

await Promise.all([...queues, ...workers, ...listeners].map((object) => object.waitUntilReady()));
// A command that rejects ends the process, which the parent reports.
process.on("message", async ({ command, args }: { command: keyof Commands; args: unknown[] }) => {
  process.send!({ result: await Reflect.apply(commands[command], undefined, args) });
});
process.once("disconnect", async () => {
  await Promise.all(workers.map((worker) => worker.close()));
  await Promise.all([...listeners, ...queues, unworkedQueue].map((object) => object?.close()));
});
process.send!({});
