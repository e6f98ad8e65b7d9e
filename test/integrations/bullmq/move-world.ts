/** Queues on Hearsay, a real Redis and a real PostgreSQL, for the tests of `moveQueue`. */
import { tmpdir } from "node:os";
import { createPostgresBackend, createRedisBackend } from "bullmq";
import { expect } from "vitest";
import { findPostgres, startPostgres } from "../../../bench/systems/servers.ts";
import { moveQueue } from "../../../src/integrations/bullmq/index.ts";
import { atFileEnd } from "../../support/cleanup.ts";
import { hasRedisServer, isInstalled, startRedisServer } from "../redis/redis-server.ts";
import { alone, bullOn, bullPeers } from "./world.ts";

const programs = findPostgres(undefined);
export const hasServers = hasRedisServer && isInstalled("postgresql", `${programs}/postgres`, "--version");
export const factories = { Redis: createRedisBackend, PostgreSQL: createPostgresBackend };
export const kinds = ["Hearsay", "Redis", "PostgreSQL"];
export const connections = {};
export const day = 86_400_000;
export const nothing = {
  waiting: 0,
  prioritized: 0,
  delayed: 0,
  active: 0,
  "waiting-children": 0,
  completed: 0,
  failed: 0,
  schedulers: 0,
};
let queues = 0;

/** Starts both servers for one test file. */
export async function startServers(): Promise<void> {
  if (!hasServers) return;
  const postgres = await startPostgres(tmpdir(), programs);
  atFileEnd(postgres.stop);
  connections.PostgreSQL = postgres.connection;
  connections.Redis = { host: "127.0.0.1", port: (await startRedisServer()).port };
}

/** A new queue on one backend. `take` starts its next job. */
export async function open(kind: string) {
  const bull = kind === "Hearsay" ? (await bullPeers(alone))[0] : bullOn(factories[kind], connections[kind]);
  const queue = bull.queue(`mail${++queues}`);
  await queue.waitUntilReady();
  let manual: ReturnType<typeof bull.worker>;
  return Object.assign(queue, {
    again: () => bull.queue(queue.name),
    work: (processor, options = {}) => bull.worker(processor, options, queue.name),
    end: () => Promise.all([manual?.close(true), queue.close()]),
    take() {
      manual ??= bull.worker(null, { lockDuration: day }, queue.name);
      return manual.getNextJob("token", { block: false });
    },
  });
}

export const listed = (queue) => queue.getJobs(["waiting", "prioritized", "delayed"], 0, -1, true);
export const dataOf = async (queue) => (await listed(queue)).map(({ data }) => data);
export const numbers = (count: number) => Array.from({ length: count }, (_, index) => index);
export const addNumbers = (queue, count: number) =>
  queue.addBulk(numbers(count).map((data) => ({ name: "job", data })));
export const dueBefore = async (queue, at: number) => (await queue.getBackend().getCounts(["delayed"], at))[0];

/** Completes the jobs that are due. @returns their data */
export async function runAll(queue) {
  const all = [];
  for (let job = await queue.take(); job; job = await queue.take()) {
    all.push(job.data);
    await job.moveToCompleted(1, "token", false);
  }
  return all;
}

/** The queue as a move sees it. `intercept` gets the name of each method that it calls, and a function that calls it. */
export function intercepted(queue, intercept) {
  const backend = new Proxy(queue.getBackend(), {
    get: (real, name: string) =>
      typeof real[name] !== "function" || name === "toKey"
        ? real[name]
        : (...args) => intercept(name, () => real[name](...args)),
  });
  return Object.assign(Object.create(queue), { getBackend: () => backend });
}

/** A move whose process crashes at its first call of `method` on `queue`, before or after that has taken effect. */
export async function crashMove(source, target, queue, method: string, takesEffect = true): Promise<void> {
  let hasCrashed = false;
  const [from, to] = [source, target].map((one) =>
    intercepted(one, async (name, call) => {
      if (hasCrashed) throw new Error("crashed");
      hasCrashed = one === queue && name === method;
      if (!hasCrashed) return call();
      if (takesEffect) await call();
      throw new Error("crashed");
    }),
  );
  await expect(moveQueue(from, to), method).rejects.toThrow("crashed");
}
