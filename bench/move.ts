/** Measures `moveQueue`: one queue goes from Redis to Hearsay, on to PostgreSQL, and back the same way. */
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { resolve } from "node:path";
import { type BackendFactory, createPostgresBackend, createRedisBackend, Queue } from "bullmq";
import { createBackendFactory, moveQueue } from "../src/bullmq/index.js";
import { createPeer } from "../src/index.js";
import { columns } from "./figures.js";
import { BenchError } from "./harness/workspace.js";
import { threeDigits } from "./statistics.js";
import { findPostgres, startPostgres, startRedis } from "./systems/servers.js";

/** Options of the benchmark. */
export interface MoveBenchOptions {
  readonly jobs: number;
  readonly postgres?: string;
  readonly dir: string;
  readonly progress: (line: string) => void;
}

/** One move. `cpuSeconds` covers this process, which includes Hearsay's replica but not the servers. */
export interface MoveFigure {
  readonly move: string;
  readonly jobs: number;
  readonly seconds: number;
  readonly cpuSeconds: number;
}

const route = ["Redis", "Hearsay", "PostgreSQL", "Hearsay", "Redis"] as const;
const pageJobs = 1_000;
const text = "x".repeat(175);

/** A tenth of the jobs is delayed, and another tenth has a priority. */
function optionsOf(index: number): { delay: number; priority: number } {
  return { delay: index % 10 === 0 ? 86_400_000 + index : 0, priority: index % 10 === 1 ? 1 + (index % 7) : 0 };
}

/** @throws BenchError without PostgreSQL, or if a job is lost or changed */
export async function benchMove({ jobs, postgres, dir, progress }: MoveBenchOptions): Promise<MoveFigure[]> {
  const programs = findPostgres(postgres);
  if (programs === undefined) throw new BenchError("PostgreSQL was not found: install it, or pass --postgres");
  const dataDir = mkdtempSync(resolve(dir, "hearsay-bench-move-"));
  const endings: (() => unknown)[] = [() => rmSync(dataDir, { recursive: true })];
  function open({ connection, stop }: { connection: object; stop(): unknown }, factory: unknown): Queue {
    const queue = new Queue("mail", { connection }, factory as BackendFactory<never>);
    endings.push(stop, () => queue.close());
    return queue;
  }
  try {
    const peer = await createPeer({ dataDir, network: randomUUID(), listen: { host: "127.0.0.1" } });
    // The queue has no worker on purpose.
    peer.on("queue-trouble", () => {});
    const queues = {
      Hearsay: open({ connection: {}, stop: () => peer.close() }, createBackendFactory(peer)),
      PostgreSQL: open(await startPostgres(dir, programs), createPostgresBackend),
      // Last, because creating the database blocks this process, and could time out a connection.
      Redis: open(await startRedis(dir, "everysec"), createRedisBackend),
    };
    await fill(queues.Redis, jobs);
    const figures: MoveFigure[] = [];
    for (const [index, to] of route.slice(1).entries()) {
      const move = `${route[index]} to ${to}`;
      progress(move);
      const [startedAt, cpuBefore] = [performance.now(), process.cpuUsage()];
      const { moved } = await moveQueue(queues[route[index]!], queues[to]);
      const { user, system } = process.cpuUsage(cpuBefore);
      if (moved.jobs !== jobs) throw new BenchError(`${move} has moved ${moved.jobs} of ${jobs} jobs`);
      const seconds = threeDigits((performance.now() - startedAt) / 1_000);
      figures.push({ move, jobs, seconds, cpuSeconds: threeDigits((user + system) / 1e6) });
    }
    await verify(queues.Redis, jobs);
    return figures;
  } finally {
    for (const end of endings.reverse()) await end();
  }
}

/** Formats the figures as a table. */
export function moveTable(figures: readonly MoveFigure[]): string {
  const rows = figures.map(({ move, jobs, seconds, cpuSeconds }) => [move, jobs, seconds, cpuSeconds].map(String));
  return columns(["move", "jobs", "seconds", "CPU seconds"], rows);
}

async function fill(queue: Queue, jobs: number): Promise<void> {
  for (let start = 0; start < jobs; start += pageJobs) {
    const indexes = Array.from({ length: Math.min(pageJobs, jobs - start) }, (_, offset) => start + offset);
    await queue.addBulk(indexes.map((index) => ({ name: "send", data: { index, text }, opts: optionsOf(index) })));
  }
}

async function verify(queue: Queue, jobs: number): Promise<void> {
  const intact = new Set<number>();
  for (let start = 0; start < jobs; start += pageJobs)
    for (const { data, delay, priority } of await queue.getJobs(undefined, start, start + pageJobs - 1)) {
      const wanted = optionsOf(data.index);
      if (data.text === text && delay === wanted.delay && priority === wanted.priority) intact.add(data.index);
    }
  const count = await queue.count();
  if (intact.size !== jobs || count !== jobs)
    throw new BenchError(`${count} of ${jobs} jobs have come back, and ${intact.size} are unchanged`);
}
